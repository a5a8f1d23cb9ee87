package update

import (
	"cmp"
	"os"

	"warren/internal/disk"
)

// fileSize returns the size of a file in bytes, or 0 if the file does not exist.
func fileSize(name string) int64 {
	info, err := os.Stat(name)
	if err != nil {
		return 0
	}
	return info.Size()
}

func fileExists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// removeFiles removes the named files. A file that does not exist is not an error.
func removeFiles(names ...string) error {
	for _, name := range names {
		if err := os.Remove(name); err != nil && fileExists(name) {
			return err
		}
	}
	return nil
}

func appendToFile(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return cmp.Or(err, f.Close())
}

// isRecordLocked reports whether another process holds an fcntl(2) lock on a file.
func isRecordLocked(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	_, held := disk.RecordLockHolder(f)
	return held
}
