package inventory

import (
	"io/fs"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// changeTime, unlike the time of modification, is not carried over from a package.
func changeTime(info fs.FileInfo) time.Time {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(s.Ctim.Unix())
	}
	return info.ModTime()
}

// space gives bytes, and zeros where the file system does not tell.
func space(mount string) (size, free uint64) {
	var s unix.Statfs_t
	if unix.Statfs(mount, &s) != nil {
		return 0, 0
	}
	return s.Blocks * uint64(s.Frsize), s.Bavail * uint64(s.Frsize)
}
