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

// LinkAt returns the link at path, with its owner. The result's Path is reportedPath, which appears
// in errors.
func LinkAt(path, reportedPath string) (Link, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return Link{}, err
	}
	return Link{Path: reportedPath, UID: ownerOf(info)}, nil
}

// IsUserOwned reports whether the link belongs to an ordinary user, whom the node must not trust.
func (l Link) IsUserOwned() bool { return isOrdinaryUser(l.UID) }

// isOrdinaryUser reports whether uid is neither root nor the user that runs this node.
func isOrdinaryUser(uid uint32) bool { return uid != 0 && int(uid) != os.Geteuid() }

func (l Link) deniedError(path string) error {
	return fmt.Errorf("the link %s belongs to user %d, who may not write to %s", l.Path, l.UID, path)
}

var errLinkLoop = errors.New("the links form a loop")
