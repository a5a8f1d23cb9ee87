package staging

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

func pinnedPath(f *folder) string { return fmt.Sprint("/proc/self/fd/", f.file.Fd()) }

func openFolder(path string) (*os.File, error) {
	return os.OpenFile(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
}

// readLink reads a link's target and owner from one handle, so that they belong together.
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
