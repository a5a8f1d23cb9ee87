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

// hasUnreadInput reports whether a terminal has input that no program has read yet. On macOS,
// FIONREAD counts that input at either end of the PTY.
func hasUnreadInput(terminal *os.File) (hasInput bool) {
	const fionread = 0x4004667f // sys/filio.h
	raw, err := terminal.SyscallConn()
	if err != nil {
		return false
	}

	_ = raw.Control(func(fd uintptr) {
		n, err := unix.IoctlGetInt(int(fd), fionread)
		hasInput = err == nil && n > 0
	})
	return hasInput
}
