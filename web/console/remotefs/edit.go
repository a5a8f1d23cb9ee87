package remotefs

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"

	"github.com/pkg/sftp"

	"warren/node/fault"
	"warren/session/files/sftpserver"
)

// MaxEdit is the size, in bytes, of the largest file that the console's editor loads and saves.
const MaxEdit = 1 << 20

// tooLargeError has a hint (Try), and a code by which the page translates it (Says).
func tooLargeError(p Path) error {
	return fault.New(fault.Invalid, "%q is larger than %d MiB", p.base(), MaxEdit>>20).Try("download it").
		Says(fault.FileTooLarge, p.base(), strconv.Itoa(MaxEdit>>20))
}

// Text is a file as the editor has loaded it.
type Text struct {
	Content []byte `json:"content"`
	// Version is a hash of the content, because SFTP's modification times are in whole seconds and
	// would miss a quick change.
	Version string `json:"version"`
	Access  Access `json:"access"`
}

// Access is a file's owner, group and permissions.
type Access struct {
	UID  uint32      `json:"uid"`
	GID  uint32      `json:"gid"`
	Mode fs.FileMode `json:"mode"`
	// MayHaveACL says that the mode alone could let more people in than the file does.
	MayHaveACL bool `json:"mayHaveAcl"`
}

// Load reads a small file.
func (f *FS) Load(p Path) (Text, error) {
	_, info, err := f.resolveFile(p)
	if err != nil {
		return Text{}, toFault(p, err)
	}
	if info.Size() > MaxEdit {
		return Text{}, tooLargeError(p)
	}

	file, err := f.open(p, os.O_RDONLY)
	if err != nil {
		return Text{}, toFault(p, err)
	}
	defer file.Close()

	content := make([]byte, MaxEdit+1)
	n, err := fillBuffer(file, content, 0, info.Size())
	if err != nil {
		return Text{}, toFault(p, err)
	}
	if n > MaxEdit {
		return Text{}, tooLargeError(p)
	}

	owner := attributesOf(info)
	access := Access{UID: owner.UID, GID: owner.GID, Mode: info.Mode().Perm(), MayHaveACL: f.mayHaveACL(file)}
	return Text{content[:n], fmt.Sprintf("%x", sha256.Sum256(content[:n])), access}, nil
}

// mayHaveACL is also true on a device whose server does not tell.
func (f *FS) mayHaveACL(file *sftp.File) bool {
	info, err := requireAttributes(file.Stat())
	if err != nil || !f.conn.canReplace.Load() {
		return true
	}
	return slices.ContainsFunc(attributesOf(info).Extended, func(e sftp.StatExtended) bool { return e.ExtType == sftpserver.ACLAttribute })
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

// Save replaces the content of the file that Load read, and keeps its owner, mode, ACL and
// attributes. It fails if the file no longer has that version, unless version is empty.
func (f *FS) Save(p Path, content []byte, version string) error {
	if len(content) > MaxEdit {
		return tooLargeError(p)
	}

	if version != "" {
		current, err := f.Load(p)
		if err != nil {
			return err
		}
		if current.Version != version {
			return changedError(p)
		}
	}

	target, old, err := f.resolveFile(p)
	if err != nil {
		return toFault(p, err)
	}

	// Without a temporary file, as in a folder that the user may not write, overwrite in place.
	const isPrivate = true
	u := &upload{target: target, replace: true, old: old}
	if !f.conn.canReplace.Load() || f.createTemp(u, isPrivate) != nil {
		return toFault(p, f.overwrite(target, bytes.NewReader(content), int64(len(content))))
	}
	if f.isTargetProtected(u) {
		f.discardUpload(u)
		return toFault(p, fs.ErrPermission)
	}
	return toFault(p, f.writeAndPublish(u, content))
}

// Recreate saves a file that is no longer there, with the access that it had, or for its owner
// alone where a mode cannot express that. It fails if the name is in use again.
func (f *FS) Recreate(p Path, content []byte, access Access) error {
	if len(content) > MaxEdit {
		return tooLargeError(p)
	}

	const isPrivate = true
	target, err := f.client.RealPath(string(p)) // p may be a link to the missing file
	u := &upload{target: Path(target)}
	if err == nil {
		err = f.createTemp(u, isPrivate)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return toFault(p.sibling(""), err) // it is the folder that is missing
	}
	if err != nil {
		return toFault(p, err)
	}

	// The group's bits would also open the file to all who are in an ACL that it has inherited.
	mode := access.Mode.Perm()
	if access.MayHaveACL || f.mayHaveACL(u.file) {
		mode &= 0o700
	}
	// If the group cannot be kept, everybody else gets only what both the group and others had.
	if u.file.Chown(int(access.UID), int(access.GID)) != nil && u.file.Chown(-1, int(access.GID)) != nil {
		common := mode >> 3 & mode & 0o007
		mode = mode&0o700 | common<<3 | common
	}
	_ = u.file.Chmod(mode) // on failure the file stays private
	return toFault(p, f.writeAndPublish(u, content))
}

func (f *FS) writeAndPublish(u *upload, content []byte) error {
	_, err := u.file.WriteAt(content, 0)
	if err == nil {
		err = f.publish(u)
	}
	if err != nil {
		f.discardUpload(u)
	}
	return err
}
