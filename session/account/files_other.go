//go:build unix && !linux

package account

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// markFilesCloseOnExec keeps children from inheriting the node's open files.
func markFilesCloseOnExec() {
	dir, err := os.Open("/dev/fd")
	if err != nil {
		return
	}
	defer dir.Close()

	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		if fd, err := strconv.Atoi(name); err == nil && fd > 2 {
			unix.CloseOnExec(fd)
		}
	}
}
