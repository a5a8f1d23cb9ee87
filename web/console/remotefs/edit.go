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

// MaxEdit bounds a file that is edited, in bytes.
const MaxEdit = 1 << 20

func tooLarge(p Path) error {
	return fault.New(fault.Invalid, "%q is larger than %d MiB", p.base(), MaxEdit>>20).Try("download it").
		Says(fault.FileTooLarge, p.base(), strconv.Itoa(MaxEdit>>20))
}

// Load reads a small file. The version is a hash: SFTP's times have whole
// seconds and would miss a quick change.
func (f *FS) Load(p Path) (content []byte, version string, err error) {
	_, info, err := f.resolve(p)
	if err != nil {
		return nil, "", explain(p, err)
	}
	if info.Size() > MaxEdit {
		return nil, "", tooLarge(p)
	}
	file, err := f.open(p, os.O_RDONLY)
	if err != nil {
		return nil, "", explain(p, err)
	}
	defer file.Close()
	content = make([]byte, MaxEdit+1)
	n, err := fill(file, content, 0, info.Size())
	if err != nil {
		return nil, "", explain(p, err)
	}
	if n > MaxEdit {
		return nil, "", tooLarge(p)
	}
	return content[:n], fmt.Sprintf("%x", sha256.Sum256(content[:n])), nil
}

// resolve follows links from p to a regular file.
func (f *FS) resolve(p Path) (Path, fs.FileInfo, error) {
	target, info, err := f.follow(p)
	if err == nil && !info.Mode().IsRegular() {
		err = notRegular(p)
	}
	return target, info, err
}

// follow returns what p is after all links.
func (f *FS) follow(p Path) (Path, fs.FileInfo, error) {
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
		return tooLarge(p)
	}
	if version != "" {
		_, now, err := f.Load(p)
		if err != nil {
			return err
		}
		if now != version {
			return changed(p)
		}
	}
	target, old, err := f.resolve(p)
	if err != nil {
		return explain(p, err)
	}
	file, err := f.open(target, os.O_WRONLY) // a rename alone would replace a read-only file
	if err != nil {
		return explain(p, err)
	}
	if err = f.swap(target, old, content); errors.Is(err, fs.ErrPermission) {
		err = overwrite(file, old.Size(), content)
	}
	return explain(p, cmp.Or(err, file.Close()))
}

// swap replaces target in one step.
func (f *FS) swap(target Path, old fs.FileInfo, content []byte) (err error) {
	u, err := f.create(target, true, old)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			f.discard(u)
		}
	}()
	owner := attributes(old)
	if err := u.file.Chown(int(owner.UID), int(owner.GID)); err != nil {
		return err
	}
	if _, err := u.file.WriteAt(content, 0); err != nil {
		return err
	}
	if err := u.file.Chmod(old.Mode()); err != nil {
		return err
	}
	return f.publish(u)
}

// overwrite is for a user who may write the file, but not its folder, or who does
// not own it. The file grows first, so that a full disk leaves the old content.
func overwrite(file *sftp.File, oldSize int64, content []byte) error {
	size := int64(len(content))
	shared := min(max(oldSize, 0), size)
	if _, err := file.WriteAt(content[shared:], shared); err != nil {
		_ = file.Truncate(oldSize) // err says more
		return err
	}
	if _, err := file.WriteAt(content[:shared], 0); err != nil {
		return err
	}
	return file.Truncate(size)
}
