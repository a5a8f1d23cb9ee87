package shell

import (
	"os"

	"golang.org/x/sys/unix"
)

// prepareTerminal makes erasing in line mode erase whole UTF-8 characters, and
// sets the modes that were asked for.
func prepareTerminal(slave *os.File, modes map[uint32]uint32) {
	raw, err := slave.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		if t, err := unix.IoctlGetTermios(int(fd), unix.TCGETS); err == nil {
			t.Iflag |= unix.IUTF8
			setModes(t, modes)
			_ = unix.IoctlSetTermios(int(fd), unix.TCSETS, t)
		}
	})
}

const getTermios = unix.TCGETS

// unread tells that what was typed last waits for somebody to read it.
func unread(terminal *os.File) (waits bool) {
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
		ready := []unix.PollFd{{Fd: int32(slave), Events: unix.POLLIN}} //nolint:gosec // a descriptor
		n, err := unix.Poll(ready, 0)
		waits = err == nil && n > 0
	})
	return waits
}
