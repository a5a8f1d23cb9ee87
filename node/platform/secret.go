package platform

import (
	"errors"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// WriteSecret replaces the file at path with human-readable text. The file gets mode 0600, whatever
// mode it had before. When WriteSecret returns nil, the text is on disk. Unlike WriteFile, it keeps
// no previous generation.
func WriteSecret(path string, text []byte) error {
	f, err := CreateSecret(tempName(filepath.Dir(path)))
	if err != nil {
		return explainOSError(err, "write", path)
	}

	err = disk.Commit(f, path, disk.SyncFileAndDir, func(f *os.File) error {
		_, err := f.Write(text)
		return errors.Join(err, f.Chmod(KeyMode))
	})
	if err != nil {
		return explainOSError(err, "write", path)
	}
	return nil
}

// HandOverSecret writes text to a new file that only the user of CallerUID can read. It neither
// replaces a file nor follows a link. When it returns nil, the text is on disk.
func HandOverSecret(path string, text []byte) error {
	f, err := CreateSecret(path)
	if err != nil {
		return explainOSError(err, "write", path)
	}
	giveToCaller(f)

	_, err = f.Write(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		_ = os.Remove(path)
		return explainOSError(err, "write", path)
	}
	_ = disk.SyncPath(filepath.Dir(path)) // not every file system can
	return nil
}

// RemoveAll removes a folder of state with all its contents. A missing folder is not an error.
func RemoveAll(path string) error {
	if err := disk.RetryWhileInUse(func() error { return os.RemoveAll(path) }); err != nil {
		return explainOSError(err, "remove", path)
	}
	return nil
}
