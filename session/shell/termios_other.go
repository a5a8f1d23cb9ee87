//go:build unix && !linux

package shell

import (
	"os"

	"golang.org/x/sys/unix"
)

// prepareTerminal leaves the system's settings.
func prepareTerminal(*os.File, map[uint32]uint32) {}

const getTermios = unix.TIOCGETA

// unread is not to be had here: the end is typed again now and then.
func unread(*os.File) bool { return false }
