package staging

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Route is the folders and links that a path passes, also in the targets of its links. It tells whether
// a user has redirected the path since.
type Route struct {
	// Links are the links of all owners. Their paths pass no link.
	Links []Link
	// Steps are the paths of all folders and links.
	Steps []string
	// EndsInFile says that the path has led to a regular file, which is no step.
	EndsInFile bool

	// replaceable has the steps in folders that a user may write to.
	replaceable map[string]fs.FileInfo
	watch       moveWatch
}

// Trace follows an absolute path. On Windows it fails at a link that a user can change. The route has to
// be closed. After an error it reaches as far as the path could be followed.
func Trace(path string) (*Route, error) {
	const separator = string(filepath.Separator)
	route := &Route{replaceable: map[string]fs.FileInfo{}}
	var reached string
	var names []string
	turnTo := func(target string) {
		volume := filepath.VolumeName(target)
		if volume != "" || strings.HasPrefix(target, separator) {
			reached = volume + separator
		}
		names = append(strings.Split(target[len(volume):], separator), names...)
	}

	turnTo(path)
	for len(names) > 0 {
		next := filepath.Join(reached, names[0])
		names = names[1:]
		if next == reached {
			continue
		}
		info, err := os.Lstat(next)
		if err != nil {
			return route, err
		}
		if info.Mode().IsRegular() && len(names) == 0 {
			route.EndsInFile = true
			break
		}
		route.addStep(next, info)
		if !IsLink(next) {
			reached = next
			continue
		}

		if len(route.Links) == maxLinks {
			return route, errLoop
		}
		target, uid, err := readLink(next)
		if err != nil {
			return route, fmt.Errorf("the link %s was not followed: %w (to save what it leads to, make that a path of the plan)", next, withoutPath(err))
		}
		route.Links = append(route.Links, Link{next, uid})
		if isMountedVolume := strings.HasPrefix(target, `\\?\Volume{`); isMountedVolume && separator == `\` {
			reached = next
		} else {
			turnTo(target)
		}
	}
	return route, nil
}

func (r *Route) addStep(path string, info fs.FileInfo) {
	if slices.Contains(r.Steps, path) {
		return
	}
	r.Steps = append(r.Steps, path)

	const othersWrite = 0o022 // the group's bits are also the mask of an ACL
	parent, err := os.Lstat(filepath.Dir(path))
	if err != nil || isUser(ownerOf(parent)) || parent.Mode()&othersWrite != 0 {
		r.replaceable[path] = info
		r.watch.add(path, !info.IsDir())
	}
}

// Changed reports whether a step that a user can replace is another one now. On Linux it also notices a
// step that was moved away and put back.
func (r *Route) Changed() bool {
	for path, before := range r.replaceable {
		now, err := os.Lstat(path)
		if err != nil || !os.SameFile(before, now) || now.Mode().Type() != before.Mode().Type() {
			return true
		}
		if isNewLink := now.Mode().Type() == fs.ModeSymlink && !now.ModTime().Equal(before.ModTime()); isNewLink {
			return true
		}
	}
	return r.watch.hasFired()
}

// Close ends the watch over the steps.
func (r *Route) Close() { r.watch.close() }
