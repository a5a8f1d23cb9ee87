package inventory

import (
	"io/fs"
	"time"

	"golang.org/x/sys/unix"
)

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }

// space gives bytes, and zeros where the file system does not tell.
func space(mount string) (size, free uint64) {
	var s unix.Statfs_t
	if unix.Statfs(mount, &s) != nil {
		return 0, 0
	}
	return s.Blocks * uint64(s.Bsize), s.Bavail * uint64(s.Bsize)
}
