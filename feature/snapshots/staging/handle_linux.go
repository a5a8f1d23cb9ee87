package staging

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// pinnedPath returns a path that leads to the open folder even if the folder is renamed.
func pinnedPath(f *folder) string { return fmt.Sprint("/proc/self/fd/", f.file.Fd()) }

// openFolder opens a folder, and fails if path is a link.
func openFolder(path string) (*os.File, error) {
	return os.OpenFile(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
}

// readLink returns a link's target and owner. It reads both through one handle, so that they belong
// to the same link even if the link is replaced meanwhile.
func readLink(path string) (target string, uid uint32, _ error) {
	link, err := os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return "", 0, err
	}
	defer link.Close()
	info, err := link.Stat()
	if err != nil {
		return "", 0, err
	}

	buffer := make([]byte, unix.PathMax)
	length, err := unix.Readlinkat(int(link.Fd()), "", buffer)
	return string(buffer[:max(0, length)]), ownerOf(info), err
}
