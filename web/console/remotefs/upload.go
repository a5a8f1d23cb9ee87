package remotefs

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/pkg/sftp"

	"warren/internal/disk"
	"warren/node/fault"
	"warren/session/files/sftpserver"
)

const (
	// partSuffix ends the name of an unfinished upload, unless that is private until it is complete,
	// and ends in sftpserver.PrivateSuffix.
	partSuffix = ".warren-upload"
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
	u := &upload{target: target, replace: replace}
	isPrivate, err := f.examineTarget(u)
	if err != nil {
		return "", toFault(target, err)
	}

	err = f.createTemp(u, isPrivate)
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

// examineTarget checks that u may take its target's name, and sets u.old. The upload has to be
// private if it replaces a file, or a link to one that not everybody may read.
func (f *FS) examineTarget(u *upload) (isPrivate bool, _ error) {
	old, err := f.lstat(u.target)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case isLink(old): // handled below
	case !old.Mode().IsRegular():
		return false, notRegularError(u.target)
	case !u.replace:
		return false, fs.ErrExist
	default:
		u.old = old
		return true, nil
	}

	linked, err := requireAttributes(f.client.Stat(string(u.target)))
	if err == nil && !linked.Mode().IsRegular() {
		return false, notRegularError(u.target)
	}
	if !u.replace {
		to, _ := f.client.ReadLink(string(u.target))
		return false, linkExistsError(u.target, Path(cmp.Or(to, "?")))
	}
	return err == nil && linked.Mode()&0o044 != 0o044, nil
}

// createTemp sets u.temp and u.file.
func (f *FS) createTemp(u *upload, isPrivate bool) (err error) {
	suffix := partSuffix
	if isPrivate {
		suffix = sftpserver.PrivateSuffix
	}

	u.temp = u.target.sibling("." + rand.Text()[:12] + suffix)
	u.file, err = f.open(u.temp, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	return err
}

// isTargetProtected reports whether u would replace a file that this user may not write. A rename
// checks only the folder's permissions.
func (f *FS) isTargetProtected(u *upload) bool {
	if u.old == nil {
		return false
	}
	created, err := requireAttributes(u.file.Stat())
	if isOwn := err == nil && attributesOf(created).UID == attributesOf(u.old).UID; isOwn && u.old.Mode()&0o200 != 0 {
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

// Commit checks that size bytes have arrived, and puts the upload in its target's place. On failure
// the upload is discarded.
func (f *FS) Commit(temp Path, size int64) error {
	const remove = true
	u, err := f.findUpload(temp, remove)
	if err != nil {
		return err
	}

	if got := u.written.Load(); got != size {
		err = fault.New(fault.Invalid, "%d of %d bytes of %q arrived", got, size, u.target.base()).Try("upload it again")
	} else {
		err = f.publish(u)
	}
	if err != nil {
		f.discardUpload(u)
	}
	return toFault(u.target, err)
}

// publish puts a complete upload in its target's place.
func (f *FS) publish(u *upload) error {
	if !u.replace {
		if err := f.checkAbsent(u.target); err != nil {
			return err
		}
	}

	switch {
	case f.conn.canReplace.Load(): // the device closes the file
		return f.client.PosixRename(string(u.temp), string(u.target))
	case u.old != nil: // a plain rename would lose the old file's ACL
		defer f.discardUpload(u)
		return f.overwrite(u.target, u.file, u.written.Load())
	}

	if err := u.file.Close(); err != nil {
		return err
	}
	return f.client.PosixRename(string(u.temp), string(u.target))
}

// overwrite writes content over the file at p, in place.
func (f *FS) overwrite(p Path, content io.ReaderAt, size int64) error {
	file, err := f.open(p, os.O_WRONLY)
	if err != nil {
		return err
	}
	return cmp.Or(disk.Overwrite(file, content, size), file.Close())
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
