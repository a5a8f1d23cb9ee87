package inventory

import (
	"io/fs"
	"time"

	"golang.org/x/sys/unix"
)

// changeTime returns the modification time. Only the Linux version returns the ctime.
func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }

// diskSpace returns a file system's total and available bytes, or zeros if they cannot be read.
func diskSpace(mount string) (size, free uint64) {
	var s unix.Statfs_t
	if unix.Statfs(mount, &s) != nil {
		return 0, 0
	}
	return s.Blocks * uint64(s.Bsize), s.Bavail * uint64(s.Bsize)
}
