package inventory

import (
	"io/fs"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// changeTime returns a file's ctime. Unlike the modification time, it is not copied from the
// package that installed the file.
func changeTime(info fs.FileInfo) time.Time {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(s.Ctim.Unix())
	}
	return info.ModTime()
}

// diskSpace returns a file system's total and available bytes, or zeros if they cannot be read.
func diskSpace(mount string) (size, free uint64) {
	var s unix.Statfs_t
	if unix.Statfs(mount, &s) != nil {
		return 0, 0
	}
	return s.Blocks * uint64(s.Frsize), s.Bavail * uint64(s.Frsize)
}
