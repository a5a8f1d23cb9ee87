package shell

import (
	"os"

	"golang.org/x/sys/unix"
)

// termiosFlags is the type of the flags in unix.Termios.
type termiosFlags = uint32

const (
	getTermios = unix.TCGETS
	setTermios = unix.TCSETS
	// noCharacter switches a control character off (_POSIX_VDISABLE).
	noCharacter = 0
	// These flags are for terminals that have only capital letters.
	lowerInput  = unix.IUCLC
	escapeCase  = unix.XCASE
	upperOutput = unix.OLCUC
)

// hasUnreadInput reports whether a terminal has input that no program has read yet. It polls the
// PTY's slave, which it opens through the master.
func hasUnreadInput(terminal *os.File) (hasInput bool) {
	raw, err := terminal.SyscallConn()
	if err != nil {
		return false
	}

	_ = raw.Control(func(fd uintptr) {
		const flags = unix.O_RDONLY | unix.O_NOCTTY | unix.O_NONBLOCK | unix.O_CLOEXEC
		slave, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.TIOCGPTPEER, flags)
		if errno != 0 {
			return
		}
		defer func() { _ = unix.Close(int(slave)) }()

		ready := []unix.PollFd{{Fd: int32(slave), Events: unix.POLLIN}}
		n, err := unix.Poll(ready, 0)
		hasInput = err == nil && n > 0
	})
	return hasInput
}
