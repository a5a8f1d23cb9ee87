//go:build !windows

package staging

import (
	"errors"
	"io/fs"
	"os"
)

// permissions holds a folder's owner, group, mode and ACLs.
type permissions struct {
	uid, gid uint32
	mode     fs.FileMode
	// acls are the values of accessACL and defaultACL.
	acls [2]string
}

func readPermissions(path string) (permissions, error) {
	info, err := os.Stat(path)
	if err != nil {
		return permissions{}, err
	}

	perms := permissions{mode: info.Mode(), acls: [2]string{string(readAttribute(path, accessACL)), string(readAttribute(path, defaultACL))}}
	if os.Geteuid() == 0 { // a node without root restores all files as its own
		perms.uid = ownerOf(info)
		perms.gid = groupOf(info)
	}
	return perms, nil
}

func (p permissions) writeTo(path string) error {
	if os.Geteuid() == 0 {
		if err := os.Chown(path, int(p.uid), int(p.gid)); err != nil {
			return err
		}
	}
	return errors.Join(
		writeAttribute(path, accessACL, []byte(p.acls[0])), writeAttribute(path, defaultACL, []byte(p.acls[1])), os.Chmod(path, p.mode))
}

// isMoreOpenThan reports whether p's mode gives the group or others a right that saved does not.
func (p permissions) isMoreOpenThan(saved permissions) bool { return p.mode&^saved.mode&0o077 != 0 }

// applyTo gives the permissions to the folder at path, but keeps the folder writable for its owner.
// Calling finish sets the exact mode.
func (p permissions) applyTo(path string) (finish func(), _ error) {
	const ownerRights = 0o700
	writable := p
	writable.mode |= ownerRights
	// The function finish ignores Chmod's error, since Chmod has just worked on this folder.
	return func() { _ = os.Chmod(path, p.mode) }, writable.writeTo(path)
}
