//go:build !linux && !windows

package staging

import (
	"os"
	"syscall"
)

// pinnedPath returns the folder's path. On this system, the path is not protected against renames.
func pinnedPath(f *folder) string { return f.path }

// openFolder opens a folder, and fails if path is a link.
func openFolder(path string) (*os.File, error) {
	return os.OpenFile(path, syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
}

// readLink returns a link's target and owner.
func readLink(path string) (target string, uid uint32, _ error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", 0, err
	}
	target, err = os.Readlink(path)
	return target, ownerOf(info), err
}
