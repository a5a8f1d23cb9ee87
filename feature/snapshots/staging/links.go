package staging

import (
	"errors"
	"fmt"
	"os"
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
func (l Link) IsUsers() bool { return isUser(l.UID) }

func isUser(uid uint32) bool { return uid != 0 && int(uid) != os.Geteuid() }

func (l Link) errDenied(place string) error {
	return fmt.Errorf("the link %s belongs to user %d, who may not write to %s", l.Path, l.UID, place)
}

var errLoop = errors.New("the links form a loop")
