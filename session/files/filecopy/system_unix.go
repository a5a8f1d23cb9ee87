//go:build linux || darwin

package filecopy

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	noFollow = unix.O_NOFOLLOW
	// noBlock guards against a pipe in a file's place, and saves package os four
	// fcntl calls for each file.
	noBlock = unix.O_NONBLOCK | unix.O_NOCTTY
)

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

func isSparse(info fs.FileInfo) bool { return statOf(info).Blocks*512 < info.Size() }

func isOwn(info fs.FileInfo) bool { return int(statOf(info).Uid) == os.Geteuid() }

func hasOneName(info fs.FileInfo) bool { return statOf(info).Nlink == 1 }

// nextData skips the hole at offset, if there is one.
func nextData(f *os.File, offset int64) int64 {
	next, err := f.Seek(offset, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO):
		return math.MaxInt64
	case err != nil:
		return offset
	}
	return next
}

// tryLock locks f until it is closed. A file system without locks always agrees.
func tryLock(f *os.File) bool {
	return !errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// keepOwner gives f the owner of the file it replaces, or else its group, if allowed.
func keepOwner(f *os.File, old fs.FileInfo) {
	if st := statOf(old); f.Chown(int(st.Uid), int(st.Gid)) != nil {
		_ = f.Chown(-1, int(st.Gid))
	}
}

// setLinkTime dates a link itself, where the file system can.
func setLinkTime(dir folder, name string, modified time.Time) {
	f, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	if err != nil {
		return
	}
	defer f.Close()
	t := unix.NsecToTimespec(modified.UnixNano())
	_ = unix.UtimesNanoAt(int(f.Fd()), name, []unix.Timespec{t, t}, unix.AT_SYMLINK_NOFOLLOW)
}

// flush reports the write errors that appear only on closing, as with NFS. It
// closes a duplicate, so f keeps its lock.
func flush(f *os.File) error {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}
