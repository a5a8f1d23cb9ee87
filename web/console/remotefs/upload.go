package remotefs

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/pkg/sftp"

	"warren/node/fault"
)

const (
	// Names of unfinished files. One that will replace another is private until it
	// has that one's owner and mode.
	partSuffix    = ".warren-upload"
	privateSuffix = ".warren-replace"
	// maxUploads bounds the unfinished uploads of a connection.
	maxUploads = 32
)

type upload struct {
	file         *sftp.File
	temp, target Path
	replace      bool
	old          fs.FileInfo // the regular file that it replaces, if any
	written      atomic.Int64
}

// Create begins an upload to target and returns its temporary name, for Write
// and then Commit or Abort. With replace, a file or a link to one may be there already.
func (f *FS) Create(target Path, replace bool) (Path, error) {
	old, err := f.lstat(target)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return "", explain(target, err)
	case !old.Mode().IsRegular() && !isLink(old):
		return "", notRegular(target)
	case !replace:
		return "", explain(target, fs.ErrExist)
	case isLink(old):
		if linked, err := checked(f.client.Stat(string(target))); err == nil && !linked.Mode().IsRegular() {
			return "", notRegular(target)
		}
		old = nil
	}
	u, err := f.create(target, replace, old)
	if errors.Is(err, fs.ErrNotExist) {
		return "", explain(target.sibling(""), err)
	}
	if err != nil {
		return "", explain(target, err)
	}
	if f.protected(u) {
		f.discard(u)
		return "", explain(target, fs.ErrPermission)
	}
	f.mu.Lock()
	room := len(f.uploads) < maxUploads
	if room {
		f.uploads[u.temp] = u
	}
	f.mu.Unlock()
	if !room {
		f.discard(u)
		return "", fault.New(fault.Unavailable, "too many uploads at once").Try("again in a moment").Says(fault.TooManyRequests)
	}
	return u.temp, nil
}

func (f *FS) create(target Path, replace bool, old fs.FileInfo) (*upload, error) {
	suffix := partSuffix
	if old != nil {
		suffix = privateSuffix
	}
	temp := target.sibling("." + rand.Text()[:12] + suffix)
	file, err := f.open(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	return &upload{file: file, temp: temp, target: target, replace: replace, old: old}, err
}

// protected reports whether u would replace another user's file that this user
// may not write. A rename checks only the folder's permissions.
func (f *FS) protected(u *upload) bool {
	if u.old == nil {
		return false
	}
	if own, err := checked(u.file.Stat()); err == nil && attributes(own).UID == attributes(u.old).UID {
		return false
	}
	probe, err := f.open(u.target, os.O_WRONLY)
	if err == nil {
		_ = probe.Close()
	}
	return errors.Is(err, fs.ErrPermission)
}

// find returns an upload, for the last time if last is set.
func (f *FS) find(temp Path, last bool) (*upload, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	u := f.uploads[temp]
	if u == nil {
		return nil, fault.New(fault.NotFound, "this upload has ended").Try("upload the file again")
	}
	if last {
		delete(f.uploads, temp)
	}
	return u, nil
}

// Write adds a part to an upload. Parts may come in any order.
func (f *FS) Write(temp Path, offset int64, part []byte) error {
	u, err := f.find(temp, false)
	if err != nil {
		return err
	}
	if _, err := u.file.WriteAt(part, offset); err != nil {
		return explain(u.target, err)
	}
	u.written.Add(int64(len(part)))
	return nil
}

// Commit gives an upload of size bytes its name. If it fails, the upload is gone.
// A replaced file's permissions stay, and its owner where the OS user may set it.
func (f *FS) Commit(temp Path, size int64) error {
	u, err := f.find(temp, true)
	if err != nil {
		return err
	}
	if got := u.written.Load(); got != size {
		err = fault.New(fault.Invalid, "%d of %d bytes of %q arrived", got, size, u.target.base()).Try("upload it again")
	} else if u.old != nil {
		u.inherit()
	}
	if err == nil {
		err = f.publish(u)
	}
	if err != nil {
		f.discard(u)
	}
	return explain(u.target, err)
}

// inherit gives the new file as much of the old one's owner and permissions as
// the user and the file system allow. Another group does not get the old one's rights.
func (u *upload) inherit() {
	owner := attributes(u.old)
	mode := u.old.Mode().Perm()
	if u.file.Chown(int(owner.UID), int(owner.GID)) != nil && u.file.Chown(-1, int(owner.GID)) != nil {
		mode = mode&^0o070 | mode&0o007<<3
	}
	_ = u.file.Chmod(mode) // it stays private otherwise
}

func (f *FS) publish(u *upload) error {
	if err := u.file.Close(); err != nil {
		return err
	}
	if !u.replace {
		if err := f.vacant(u.target); err != nil {
			return err
		}
	}
	return f.client.PosixRename(string(u.temp), string(u.target))
}

// Abort removes an unfinished upload.
func (f *FS) Abort(temp Path) {
	if u, err := f.find(temp, true); err == nil {
		f.discard(u)
	}
}

func (f *FS) discard(u *upload) {
	_ = u.file.Close()
	_ = f.client.Remove(string(u.temp)) // without a connection, the hidden file stays
}
