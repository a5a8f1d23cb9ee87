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
	// The suffixes of unfinished uploads. A file that will replace another gets privateSuffix, and
	// has mode 0600 until it takes over the old file's owner and mode.
	partSuffix    = ".warren-upload"
	privateSuffix = ".warren-replace"
	// maxUploads bounds the unfinished uploads of a connection.
	maxUploads = 32
)

// upload is a file that is being written under a hidden, temporary name beside its target.
type upload struct {
	file    *sftp.File
	temp    Path
	target  Path
	replace bool        // the target may exist
	old     fs.FileInfo // the regular file that it replaces, if any
	written atomic.Int64
}

// Create begins an upload to target and returns its temporary name, for Write
// and then Commit or Abort. With replace, a file or a link to one may be there already.
func (f *FS) Create(target Path, replace bool) (Path, error) {
	old, err := f.lstat(target)
	switch {
	case errors.Is(err, fs.ErrNotExist): // nothing to replace
	case err != nil:
		return "", toFault(target, err)
	case !old.Mode().IsRegular() && !isLink(old):
		return "", notRegularError(target)
	case !replace:
		return "", toFault(target, fs.ErrExist)
	case isLink(old):
		if linked, err := requireAttributes(f.client.Stat(string(target))); err == nil && !linked.Mode().IsRegular() {
			return "", notRegularError(target)
		}
		old = nil // the link itself is replaced, so there is no owner or mode to keep
	}

	u, err := f.createTemp(target, replace, old)
	if errors.Is(err, fs.ErrNotExist) {
		return "", toFault(target.sibling(""), err) // it is the folder that is missing
	}
	if err != nil {
		return "", toFault(target, err)
	}
	if f.isTargetProtected(u) {
		f.discardUpload(u)
		return "", toFault(target, fs.ErrPermission)
	}

	f.mu.Lock()
	belowLimit := len(f.uploads) < maxUploads
	if belowLimit {
		f.uploads[u.temp] = u
	}
	f.mu.Unlock()

	if !belowLimit {
		f.discardUpload(u)
		return "", fault.New(fault.Unavailable, "too many uploads at once").Try("again in a moment").Says(fault.TooManyRequests)
	}
	return u.temp, nil
}

func (f *FS) createTemp(target Path, replace bool, old fs.FileInfo) (*upload, error) {
	suffix := partSuffix
	if old != nil {
		suffix = privateSuffix
	}
	temp := target.sibling("." + rand.Text()[:12] + suffix)
	file, err := f.open(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	return &upload{file: file, temp: temp, target: target, replace: replace, old: old}, err
}

// isTargetProtected reports whether u would replace another user's file that this user
// may not write. A rename checks only the folder's permissions.
func (f *FS) isTargetProtected(u *upload) bool {
	if u.old == nil {
		return false
	}
	if created, err := requireAttributes(u.file.Stat()); err == nil && attributesOf(created).UID == attributesOf(u.old).UID {
		return false
	}

	probe, err := f.open(u.target, os.O_WRONLY)
	if err == nil {
		_ = probe.Close()
	}
	return errors.Is(err, fs.ErrPermission)
}

// findUpload returns the upload with the given temporary name, and forgets it if remove is set.
func (f *FS) findUpload(temp Path, remove bool) (*upload, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	u := f.uploads[temp]
	if u == nil {
		return nil, fault.New(fault.NotFound, "this upload has ended").Try("upload the file again")
	}

	if remove {
		delete(f.uploads, temp)
	}
	return u, nil
}

// Write adds a part to an upload. Parts may come in any order.
func (f *FS) Write(temp Path, offset int64, part []byte) error {
	const remove = false
	u, err := f.findUpload(temp, remove)
	if err != nil {
		return err
	}

	if _, err := u.file.WriteAt(part, offset); err != nil {
		return toFault(u.target, err)
	}
	u.written.Add(int64(len(part)))
	return nil
}

// Commit checks that size bytes have arrived, and renames the upload to its target. On failure the
// upload is discarded. A replaced file keeps its permissions, and its owner if the OS user may set
// that.
func (f *FS) Commit(temp Path, size int64) error {
	const remove = true
	u, err := f.findUpload(temp, remove)
	if err != nil {
		return err
	}

	if got := u.written.Load(); got != size {
		err = fault.New(fault.Invalid, "%d of %d bytes of %q arrived", got, size, u.target.base()).Try("upload it again")
	} else if u.old != nil {
		u.inheritPermissions()
	}

	if err == nil {
		err = f.renameToTarget(u)
	}
	if err != nil {
		f.discardUpload(u)
	}
	return toFault(u.target, err)
}

// inheritPermissions copies the old file's owner and permissions to the new file, as far as the
// user and the file system allow. If the group cannot be kept, the new group gets the rights of
// others.
func (u *upload) inheritPermissions() {
	owner := attributesOf(u.old)
	mode := u.old.Mode().Perm()
	if u.file.Chown(int(owner.UID), int(owner.GID)) != nil && u.file.Chown(-1, int(owner.GID)) != nil {
		mode = mode&^0o070 | mode&0o007<<3
	}
	_ = u.file.Chmod(mode) // on failure the file stays private
}

func (f *FS) renameToTarget(u *upload) error {
	if err := u.file.Close(); err != nil {
		return err
	}
	if !u.replace {
		if err := f.checkAbsent(u.target); err != nil {
			return err
		}
	}

	return f.client.PosixRename(string(u.temp), string(u.target))
}

// Abort removes an unfinished upload.
func (f *FS) Abort(temp Path) {
	const remove = true
	if u, err := f.findUpload(temp, remove); err == nil {
		f.discardUpload(u)
	}
}

func (f *FS) discardUpload(u *upload) {
	_ = u.file.Close()
	_ = f.client.Remove(string(u.temp)) // without a connection, the hidden file stays
}
