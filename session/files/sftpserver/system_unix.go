//go:build linux || darwin

package sftpserver

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The flags in the reply to statvfs.
const (
	fsReadOnly = 1
	fsNoSetuid = 2
)

const noBlock = syscall.O_NONBLOCK | syscall.O_NOCTTY

// These functions have more to do on Windows. On Unix, paths and errors need no conversion, and no
// other program can block access to a file.

func toSFTPPath(local string) string          { return local }
func portableError(err error) error           { return err }
func retryWhileInUse(f func() error) error    { return f() }
func removeFile(path string) error            { return syscall.Unlink(path) }
func createSymlink(target, path string) error { return syscall.Symlink(target, path) }
func renameOver(from, to string) error        { return syscall.Rename(from, to) }

// toLocalPath puts the home folder before a relative path. It does not clean the path, because a
// final slash and a .. after a link have a meaning.
func (s *server) toLocalPath(path string) (string, error) {
	if path == "" || path[0] == '/' {
		return path, nil
	}
	return s.home + "/" + path, nil
}

func (s *server) realPath(path string) (string, error) {
	path, err := s.toLocalPath(cmp.Or(path, "."))
	if err == nil && !strings.HasPrefix(path, "/") {
		var workDir string
		workDir, err = os.Getwd()
		path = workDir + "/" + path
	}
	if err != nil {
		return "", err
	}
	return resolvePath(path)
}

// renameToNew renames, unless the new name exists. For a regular file that is atomic, because
// programs take locks this way.
func renameToNew(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}

	stat := os.Stat // as with OpenSSH, a folder or a link may replace a dead link
	if info.Mode().IsRegular() {
		if err := renameExclusive(from, to); err == nil || errors.Is(err, fs.ErrExist) {
			return err
		}
		stat = os.Lstat // the file system may not support an exclusive rename
	}

	if _, err := stat(to); err == nil {
		return syscall.EEXIST
	}
	return renameOver(from, to)
}

func attributesOf(st *unix.Stat_t) attributes {
	return attributes{
		present: hasSize | hasOwner | hasMode | hasTimes, size: uint64(st.Size), uid: st.Uid, gid: st.Gid, mode: uint32(st.Mode),
		accessed: uint32(st.Atim.Sec), modified: uint32(st.Mtim.Sec), links: uint64(st.Nlink),
	}
}

// retryOnEINTR repeats a call that a signal of Go's runtime has interrupted, as
// happens on network file systems. Package os does the same for its own calls.
func retryOnEINTR(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func statAt(dir int, path string, flags int) (attributes, error) {
	var st unix.Stat_t
	if err := retryOnEINTR(func() error { return unix.Fstatat(dir, path, &st, flags) }); err != nil {
		return attributes{}, err
	}
	return attributesOf(&st), nil
}

func (s *server) statPath(path string, follow bool) (a attributes, err error) {
	flags := unix.AT_SYMLINK_NOFOLLOW
	if follow {
		flags = 0
	}

	err = s.withLocalPath(path, func(path string) (err error) {
		a, err = statAt(unix.AT_FDCWD, path, flags)
		return err
	})
	return a, err
}

func statFile(f *os.File) (attributes, error) {
	var st unix.Stat_t
	err := retryOnEINTR(func() error { return unix.Fstat(int(f.Fd()), &st) })
	return attributesOf(&st), err
}

func (s *server) openFolder(path string) (*folder, error) {
	f := &folder{}
	return f, s.withLocalPath(path, func(path string) (err error) {
		if f.file, err = os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0); err == nil {
			f.first = statEntries(f.file, []string{".", ".."})
		}
		return err
	})
}

func readEntries(dir *os.File) ([]entry, error) {
	for {
		names, err := dir.Readdirnames(entriesPerReply)
		if entries := statEntries(dir, names); len(entries) > 0 || err != nil {
			return entries, err
		}
	}
}

// statEntries returns the named entries with their attributes. It omits only deleted entries.
func statEntries(dir *os.File, names []string) (entries []entry) {
	fd := int(dir.Fd())
	for _, name := range names {
		if a, err := statAt(fd, name, unix.AT_SYMLINK_NOFOLLOW); !errors.Is(err, fs.ErrNotExist) {
			entries = append(entries, entry{name, a})
		}
	}
	return entries
}

func (f *file) Chtimes(accessed, modified time.Time) error {
	return syscall.Futimes(int(f.Fd()), []syscall.Timeval{syscall.NsecToTimeval(accessed.UnixNano()), syscall.NsecToTimeval(modified.UnixNano())})
}

func (f *file) statFS() (fsStats, error) {
	var st unix.Statfs_t
	err := retryOnEINTR(func() error { return unix.Fstatfs(int(f.Fd()), &st) })
	return fsStatsOf(&st), err
}

func (p byPath) statFS() (fsStats, error) {
	var st unix.Statfs_t
	err := retryOnEINTR(func() error { return unix.Statfs(string(p), &st) })
	return fsStatsOf(&st), err
}

func setLinkAttributes(path string, a attributes) error {
	return setAttributes(notFollowed{byPath(path)}, a)
}

// notFollowed is a path whose last element is changed itself, even if it is a link.
type notFollowed struct{ byPath }

func (p notFollowed) Stat() (fs.FileInfo, error) { return os.Lstat(string(p.byPath)) }
func (p notFollowed) Chown(uid, gid int) error   { return os.Lchown(string(p.byPath), uid, gid) }

func (p notFollowed) Chtimes(accessed, modified time.Time) error {
	times := []unix.Timespec{unix.NsecToTimespec(accessed.UnixNano()), unix.NsecToTimespec(modified.UnixNano())}
	return unix.UtimesNanoAt(unix.AT_FDCWD, string(p.byPath), times, unix.AT_SYMLINK_NOFOLLOW)
}

// Chmod checks for a link first, because chmod always follows links on Linux before 6.6.
func (p notFollowed) Chmod(mode fs.FileMode) error {
	if info, err := p.Stat(); err == nil && info.Mode().Type() == fs.ModeSymlink {
		return unix.EOPNOTSUPP
	}
	return p.byPath.Chmod(mode)
}
