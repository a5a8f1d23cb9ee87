//go:build !linux && !windows

package staging

import (
	"os"
	"syscall"
)

func pinnedPath(f *folder) string { return f.path }

func openFolder(path string) (*os.File, error) {
	return os.OpenFile(path, syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
}

func readLink(path string) (target string, uid uint32, _ error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", 0, err
	}
	target, err = os.Readlink(path)
	return target, ownerOf(info), err
}
