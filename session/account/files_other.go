//go:build unix && !linux

package account

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// keepFiles makes sure that no child inherits a file of the node's.
func keepFiles() {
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
