package platform

import (
	"errors"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// WriteSecret replaces the file at path by text for a person to read, with
// mode 0600 whatever a file of that name had before. When it returns nil the
// text is on disk; no generation before is kept.
func WriteSecret(path string, text []byte) error {
	f, err := CreateSecret(tempName(filepath.Dir(path)))
	if err != nil {
		return explain(err, "write", path)
	}
	err = disk.Commit(f, path, disk.SyncFileAndDir, func(f *os.File) error {
		_, err := f.Write(text)
		return errors.Join(err, f.Chmod(KeyMode))
	})
	if err != nil {
		return explain(err, "write", path)
	}
	return nil
}

// RemoveAll removes a folder of state and all in it; one that is not there is
// no error.
func RemoveAll(path string) error {
	if err := disk.Patiently(func() error { return os.RemoveAll(path) }); err != nil {
		return explain(err, "remove", path)
	}
	return nil
}
