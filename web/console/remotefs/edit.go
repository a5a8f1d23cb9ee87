package remotefs

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"

	"github.com/pkg/sftp"

	"warren/node/fault"
)

// MaxEdit is the size, in bytes, of the largest file that the console's editor loads and saves.
const MaxEdit = 1 << 20

// tooLargeError has a hint (Try), and a code by which the page translates it (Says).
func tooLargeError(p Path) error {
	return fault.New(fault.Invalid, "%q is larger than %d MiB", p.base(), MaxEdit>>20).Try("download it").
		Says(fault.FileTooLarge, p.base(), strconv.Itoa(MaxEdit>>20))
}

// Load reads a small file. The version is a hash of the content, because SFTP's modification times
// are in whole seconds and would miss a quick change.
func (f *FS) Load(p Path) (content []byte, version string, err error) {
	_, info, err := f.resolveFile(p)
	if err != nil {
		return nil, "", toFault(p, err)
	}
	if info.Size() > MaxEdit {
		return nil, "", tooLargeError(p)
	}

	file, err := f.open(p, os.O_RDONLY)
	if err != nil {
		return nil, "", toFault(p, err)
	}
	defer file.Close()

	content = make([]byte, MaxEdit+1)
	n, err := fillBuffer(file, content, 0, info.Size())
	if err != nil {
		return nil, "", toFault(p, err)
	}
	if n > MaxEdit {
		return nil, "", tooLargeError(p)
	}
	return content[:n], fmt.Sprintf("%x", sha256.Sum256(content[:n])), nil
}

// resolveFile follows links from p to a regular file.
func (f *FS) resolveFile(p Path) (Path, fs.FileInfo, error) {
	target, info, err := f.followLinks(p)
	if err == nil && !info.Mode().IsRegular() {
		err = notRegularError(p)
	}
	return target, info, err
}

// followLinks resolves all symbolic links in p, and returns the target with its attributes.
func (f *FS) followLinks(p Path) (Path, fs.FileInfo, error) {
	target, err := f.client.RealPath(string(p))
	if err != nil {
		return "", nil, err
	}
	info, err := f.lstat(Path(target))
	return Path(target), info, err
}

// Save replaces the content of the file that Load read, and keeps its owner and
// mode. It fails if the file no longer has that version, unless version is empty.
func (f *FS) Save(p Path, content []byte, version string) error {
	if len(content) > MaxEdit {
		return tooLargeError(p)
	}

	if version != "" {
		_, current, err := f.Load(p)
		if err != nil {
			return err
		}
		if current != version {
			return changedError(p)
		}
	}

	target, old, err := f.resolveFile(p)
	if err != nil {
		return toFault(p, err)
	}
	file, err := f.open(target, os.O_WRONLY) // a rename alone would replace a read-only file
	if err != nil {
		return toFault(p, err)
	}

	if err = f.replaceAtomically(target, old, content); errors.Is(err, fs.ErrPermission) {
		err = overwriteInPlace(file, old.Size(), content)
	}
	return toFault(p, cmp.Or(err, file.Close()))
}

// replaceAtomically writes content to a temporary file with old's owner and mode, and renames it to
// target.
func (f *FS) replaceAtomically(target Path, old fs.FileInfo, content []byte) (err error) {
	const replace = true
	u, err := f.createTemp(target, replace, old)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			f.discardUpload(u)
		}
	}()

	owner := attributesOf(old)
	if err := u.file.Chown(int(owner.UID), int(owner.GID)); err != nil {
		return err
	}
	if _, err := u.file.WriteAt(content, 0); err != nil {
		return err
	}
	if err := u.file.Chmod(old.Mode()); err != nil {
		return err
	}
	return f.renameToTarget(u)
}

// overwriteInPlace is the fallback for a user who may write the file but not its folder, or who
// does not own the file. It extends the file first, so that a full disk leaves the old content
// intact.
func overwriteInPlace(file *sftp.File, oldSize int64, content []byte) error {
	size := int64(len(content))
	shared := min(max(oldSize, 0), size)
	if _, err := file.WriteAt(content[shared:], shared); err != nil {
		_ = file.Truncate(oldSize) // the write's error is the more useful one
		return err
	}

	if _, err := file.WriteAt(content[:shared], 0); err != nil {
		return err
	}
	return file.Truncate(size)
}
