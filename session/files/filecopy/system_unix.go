//go:build linux || darwin

package filecopy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"warren/session/files/acl"
)

const (
	// hasModes says that a mode decides who may read and run a file.
	hasModes = true
	noFollow = unix.O_NOFOLLOW
	// noBlock guards against a pipe in a file's place, and saves package os four
	// fcntl calls for each file.
	noBlock = unix.O_NONBLOCK | unix.O_NOCTTY
)

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

func isSparse(info fs.FileInfo) bool { return statOf(info).Blocks*512 < info.Size() }

func isOwnedByUser(info fs.FileInfo) bool { return int(statOf(info).Uid) == os.Geteuid() }

func hasOneLink(info fs.FileInfo) bool { return statOf(info).Nlink == 1 }

func isPrivate(_ *os.File, info fs.FileInfo) bool { return isOwnedByUser(info) && hasOneLink(info) }

// These functions adapt to Windows. On Unix, paths, modes and errors need no conversion, and no
// other program can block access to a file.

func sourcePath(path string) (string, error)   { return path, nil }
func targetPath(path string) (string, error)   { return path, nil }
func linkTarget(target string) (string, error) { return target, nil }
func modeOf(info fs.FileInfo) fs.FileMode      { return info.Mode() }
func portableError(err error) error            { return err }
func retryWhileInUse(f func() error) error     { return f() }

// linkedTo returns the file that a link points to. It returns nil for a dangling link, and for an
// entry that is not a link.
func linkedTo(dir folder, name string, info fs.FileInfo) (linked fs.FileInfo) {
	if isLink(info) {
		linked, _ = os.Stat(systemPath(dir, name))
	}
	return linked
}

// classesShutOut takes a link, and the file that will take its place. It returns all bits of the group and
// of others, for each that may have somebody who could not read the link's target.
func classesShutOut(link entry, replacement *os.File) (bits fs.FileMode) {
	const all = 0o077
	linked := linkedTo(link.dir, link.name, link.info)
	if linked == nil {
		return 0
	}
	path, pathErr := resolvedPath(systemPath(link.dir, link.name))
	linkFolder, folderErr := resolvedPath(systemPath(link.dir, "."))
	created, statErr := replacement.Stat()
	if errors.Join(pathErr, folderErr, statErr) != nil || mayHaveACL(path) {
		return all
	}

	// The folders that are also above the link shut the same people out as before.
	for dir := filepath.Dir(path); dir != "/" && !strings.HasPrefix(linkFolder+"/", dir+"/"); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode()&0o011 != 0o011 || mayHaveACL(dir) {
			return all
		}
	}

	if linked.Mode()&0o040 == 0 {
		bits |= 0o070
	}
	if linked.Mode()&0o004 == 0 {
		bits |= 0o007
	}
	if hasOtherGroup := statOf(linked).Gid != statOf(created).Gid; bits != 0 && (hasOtherGroup || acl.Present(replacement)) {
		return all
	}
	return bits
}

// resolvedPath returns an absolute path without links.
func resolvedPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		workingFolder, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = workingFolder + "/" + path // Join would drop .. too early
	}
	return filepath.EvalSymlinks(path)
}

func mayHaveACL(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|noBlock, 0)
	if err != nil {
		return true
	}
	defer f.Close()
	return acl.Present(f)
}

func (p *partialFile) renameTo(final string) error { return p.dir.Rename(p.name, final) }

func setTime(dir folder, name string, _ *os.File, modified time.Time) error {
	return dir.Chtimes(name, time.Time{}, modified)
}

// setLinkTime sets the time of a link itself, if the file system supports that.
func setLinkTime(dir folder, name string, modified time.Time) {
	f, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	if err != nil {
		return
	}
	defer f.Close()

	t := unix.NsecToTimespec(modified.UnixNano())
	_ = unix.UtimesNanoAt(int(f.Fd()), name, []unix.Timespec{t, t}, unix.AT_SYMLINK_NOFOLLOW)
}

// checkWriteErrors reports the write errors that appear only on closing, as with NFS. It
// closes a duplicate, so f keeps its lock.
func checkWriteErrors(f *os.File) error {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}
