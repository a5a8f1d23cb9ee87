package update

import (
	"cmp"
	"os"

	"warren/internal/disk"
)

// sizeOf is 0 for a file that is not there.
func sizeOf(name string) int64 {
	info, err := os.Stat(name)
	if err != nil {
		return 0
	}
	return info.Size()
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// remove takes files that are not there for removed.
func remove(names ...string) error {
	for _, name := range names {
		if err := os.Remove(name); err != nil && exists(name) {
			return err
		}
	}
	return nil
}

func appendTo(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return cmp.Or(err, f.Close())
}

// recordLocked reports whether another process has a lock of fcntl(2) on a file.
func recordLocked(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	_, held := disk.RecordLockHolder(f)
	return held
}
