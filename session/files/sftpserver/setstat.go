package sftpserver

import (
	"io/fs"
	"os"
	"time"
)

// settable is an open file or a path whose attributes an SFTP client can set.
type settable interface {
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
	Chmod(mode fs.FileMode) error
	Chown(uid, gid int) error
	Chtimes(accessed, modified time.Time) error
}

// byPath implements settable for a path.
type byPath string

func (p byPath) Stat() (fs.FileInfo, error)   { return os.Stat(string(p)) }
func (p byPath) Truncate(size int64) error    { return os.Truncate(string(p), size) }
func (p byPath) Chmod(mode fs.FileMode) error { return os.Chmod(string(p), mode) }
func (p byPath) Chown(uid, gid int) error     { return os.Chown(string(p), uid, gid) }
func (p byPath) Chtimes(a, m time.Time) error { return os.Chtimes(string(p), a, m) }

// setAttributes sets as many attributes as it can, and returns the last error, as OpenSSH does.
func setAttributes(target settable, a attributes) (lastErr error) {
	keepError := func(err error) {
		if err != nil {
			lastErr = err
		}
	}

	if a.has(hasSize) {
		keepError(target.Truncate(int64(a.size)))
	}
	if a.has(hasMode) {
		mode := a.permissionsOr(0)
		if a.mode&modeSetgid != 0 {
			if info, err := target.Stat(); err == nil && info.IsDir() {
				mode |= fs.ModeSetgid
			}
		}
		keepError(target.Chmod(mode))
	}
	if a.has(hasTimes) {
		keepError(target.Chtimes(time.Unix(int64(a.accessed), 0), time.Unix(int64(a.modified), 0)))
	}
	if a.has(hasOwner) {
		keepError(target.Chown(int(a.uid), int(a.gid)))
	}
	return lastErr
}
