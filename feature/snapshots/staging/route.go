package staging

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Route records the folders and links on the way to a path, including those in the targets of
// links. It detects whether a user has redirected the path since it was traced.
type Route struct {
	// Links lists the links on the way, whoever owns them. Their own paths contain no links.
	Links []Link
	// Steps lists the paths of all folders and links on the way.
	Steps []string
	// EndsInFile is true if the path has led to a regular file. That file is not in Steps.
	EndsInFile bool

	// replaceable holds the steps whose parent folder an ordinary user may write to, as they were
	// when traced.
	replaceable map[string]fs.FileInfo
	watch       moveWatch
}

// Trace follows an absolute path, and records its Route. On Windows it fails at a link that a user
// can change. The caller has to close the Route even after an error; the Route then covers as much
// of the path as could be followed.
func Trace(path string) (*Route, error) {
	const separator = string(filepath.Separator)
	route := &Route{replaceable: map[string]fs.FileInfo{}}

	// current is the folder reached so far, with links resolved.
	var current string
	// remaining holds the path components that are still to be followed.
	var remaining []string
	// pushPath puts target's components before the remaining ones. An absolute target starts again
	// at its root.
	pushPath := func(target string) {
		volume := filepath.VolumeName(target)
		if volume != "" || strings.HasPrefix(target, separator) {
			current = volume + separator
		}
		remaining = append(strings.Split(target[len(volume):], separator), remaining...)
	}

	pushPath(path)
	for len(remaining) > 0 {
		next := filepath.Join(current, remaining[0])
		remaining = remaining[1:]
		// An empty component or "." leads nowhere new.
		if next == current {
			continue
		}
		info, err := os.Lstat(next)
		if err != nil {
			return route, err
		}

		if info.Mode().IsRegular() && len(remaining) == 0 {
			route.EndsInFile = true
			break
		}

		route.addStep(next, info)
		if !IsLink(next) {
			current = next
			continue
		}

		if len(route.Links) == maxLinks {
			return route, errLinkLoop
		}
		target, uid, err := readLink(next)
		if err != nil {
			return route, fmt.Errorf("the link %s was not followed: %w (to save what it leads to, make that a path of the plan)", next, withoutPath(err))
		}
		route.Links = append(route.Links, Link{next, uid})

		// Windows presents a mounted volume as a link. Its target is a volume ID, so the path
		// continues through the mount point.
		if isMountedVolume := strings.HasPrefix(target, `\\?\Volume{`); isMountedVolume && separator == `\` {
			current = next
		} else {
			pushPath(target)
		}
	}
	return route, nil
}

// addStep records a folder or link on the way, and watches it if an ordinary user could replace it.
func (r *Route) addStep(path string, info fs.FileInfo) {
	if slices.Contains(r.Steps, path) {
		return
	}
	r.Steps = append(r.Steps, path)

	const groupOrOtherWrite = 0o022 // the group's bits are also the mask of an ACL
	parent, err := os.Lstat(filepath.Dir(path))
	if err != nil || isOrdinaryUser(ownerOf(parent)) || parent.Mode()&groupOrOtherWrite != 0 {
		r.replaceable[path] = info
		r.watch.addPath(path, !info.IsDir())
	}
}

// HasChanged reports whether any step that a user can replace has been replaced since Trace. On
// Linux it also notices a step that was moved away and put back.
func (r *Route) HasChanged() bool {
	for path, before := range r.replaceable {
		now, err := os.Lstat(path)
		if err != nil || !os.SameFile(before, now) || now.Mode().Type() != before.Mode().Type() {
			return true
		}
		// A new link may reuse the old link's inode, so the modification times are compared too.
		if isNewLink := now.Mode().Type() == fs.ModeSymlink && !now.ModTime().Equal(before.ModTime()); isNewLink {
			return true
		}
	}
	return r.watch.hasFired()
}

// Close stops watching the steps.
func (r *Route) Close() { r.watch.close() }
