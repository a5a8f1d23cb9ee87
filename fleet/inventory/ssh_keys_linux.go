package inventory

import (
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// openUsersFile opens a path that a user controls. A link may lead to a pipe, a device or a file in
// /proc, and opening or reading those can block or have side effects. So it first inspects the
// target through an O_PATH handle, and then opens that same file. Anything but a non-empty regular
// file counts as missing.
func openUsersFile(path string) (*os.File, error) {
	handle, err := os.OpenFile(path, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer handle.Close()

	info, err := handle.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() == 0 {
		return nil, fs.ErrNotExist
	}
	return os.OpenFile(fmt.Sprint("/proc/self/fd/", handle.Fd()), os.O_RDONLY|unix.O_NONBLOCK, 0)
}
