//go:build !windows

package staging

import (
	"errors"
	"io/fs"
	"os"
)

// permissions say who may use a folder.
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

	read := permissions{mode: info.Mode(), acls: [2]string{string(readAttribute(path, accessACL)), string(readAttribute(path, defaultACL))}}
	if os.Geteuid() == 0 { // any other user restores all files as their own
		read.uid = ownerOf(info)
		read.gid = groupOf(info)
	}
	return read, nil
}

func (p permissions) applyTo(path string) error {
	if os.Geteuid() == 0 {
		if err := os.Chown(path, int(p.uid), int(p.gid)); err != nil {
			return err
		}
	}
	return errors.Join(
		writeAttribute(path, accessACL, []byte(p.acls[0])), writeAttribute(path, defaultACL, []byte(p.acls[1])), os.Chmod(path, p.mode))
}

// isMoreOpenThan reports whether the group or others may do more than with saved.
func (p permissions) isMoreOpenThan(saved permissions) bool { return p.mode&^saved.mode&0o077 != 0 }

// apply leaves the folder writable until finish is called.
func (p permissions) apply(path string) (finish func(), _ error) {
	const ownerRights = 0o700
	writable := p
	writable.mode |= ownerRights
	return func() { _ = os.Chmod(path, p.mode) }, writable.applyTo(path) // Chmod has worked a moment before
}
