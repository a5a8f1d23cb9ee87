package shell

import (
	"os"

	"golang.org/x/sys/unix"
)

// termiosFlags is the type of the flags in unix.Termios.
type termiosFlags = uint64

const (
	getTermios = unix.TIOCGETA
	setTermios = unix.TIOCSETA
	// noCharacter switches a control character off (_POSIX_VDISABLE).
	noCharacter = 0xff
	// macOS has no flags for terminals that have only capital letters.
	lowerInput  = 0
	escapeCase  = 0
	upperOutput = 0
)

// unread is not to be had here: the end is typed again now and then.
func unread(*os.File) bool { return false }
