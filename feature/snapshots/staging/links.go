package staging

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Link is a symbolic link and its owner.
type Link struct {
	Path string
	UID  uint32
}

// LinkAt returns the link at a path. name is what it is called in errors.
func LinkAt(path, name string) (Link, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return Link{}, err
	}
	return Link{Path: name, UID: ownerOf(info)}, nil
}

// IsUsers reports whether the link belongs neither to root nor to this node's user.
func (l Link) IsUsers() bool { return l.UID != 0 && int(l.UID) != os.Geteuid() }

func (l Link) errDenied(place string) error {
	return fmt.Errorf("the link %s belongs to user %d, who may not write to %s", l.Path, l.UID, place)
}

// UsersLinks returns the users' links that an absolute path passes, wherever they are in it and in the
// targets of other links. On Windows it fails at a link that a user can change.
func UsersLinks(path string) (links []Link, _ error) {
	const separator = string(filepath.Separator)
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
	for passed := 0; len(names) > 0; {
		next := filepath.Join(reached, names[0])
		names = names[1:]
		if !IsLink(next) || next == reached {
			reached = next
			continue
		}

		passed++
		if passed > maxLinks {
			return nil, errLoop
		}
		target, uid, err := readLink(next)
		if err != nil {
			return nil, fmt.Errorf("the link %s was not followed: %w", next, withoutPath(err))
		}
		if link := (Link{next, uid}); link.IsUsers() {
			links = append(links, link)
		}
		if isMountedVolume := strings.HasPrefix(target, `\\?\Volume{`); isMountedVolume && separator == `\` {
			reached = next
		} else {
			turnTo(target)
		}
	}
	return links, nil
}

var errLoop = errors.New("the links form a loop")
