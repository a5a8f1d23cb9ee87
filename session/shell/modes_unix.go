//go:build unix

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
		if t, err := unix.IoctlGetTermios(int(fd), getTermios); err == nil {
			t.Iflag |= unix.IUTF8
			setModes(t, modes)
			_ = unix.IoctlSetTermios(int(fd), setTermios, t)
		}
	})
}

// setModes applies the terminal modes of an SSH client (RFC 4254, section 8;
// RFC 8160). Speed, parity and character size mean nothing to a PTY.
func setModes(t *unix.Termios, modes map[uint32]uint32) {
	const disabled = 255
	for opcode, index := range map[uint32]int{
		1: unix.VINTR, 2: unix.VQUIT, 3: unix.VERASE, 4: unix.VKILL, 5: unix.VEOF, 6: unix.VEOL, 7: unix.VEOL2,
		8: unix.VSTART, 9: unix.VSTOP, 10: unix.VSUSP, 12: unix.VREPRINT, 13: unix.VWERASE, 14: unix.VLNEXT, 18: unix.VDISCARD,
	} {
		if value, given := modes[opcode]; value == disabled {
			t.Cc[index] = noCharacter
		} else if given {
			t.Cc[index] = uint8(value)
		}
	}

	// setFlags applies the modes with consecutive opcodes, starting at first, to bits.
	setFlags := func(field *termiosFlags, first uint32, bits ...termiosFlags) {
		for i, bit := range bits {
			if value, given := modes[first+uint32(i)]; value != 0 {
				*field |= bit
			} else if given {
				*field &^= bit
			}
		}
	}
	setFlags(&t.Iflag, 30, unix.IGNPAR, unix.PARMRK, unix.INPCK, unix.ISTRIP, unix.INLCR, unix.IGNCR, unix.ICRNL,
		lowerInput, unix.IXON, unix.IXANY, unix.IXOFF, unix.IMAXBEL, unix.IUTF8)
	setFlags(&t.Lflag, 50, unix.ISIG, unix.ICANON, escapeCase, unix.ECHO, unix.ECHOE, unix.ECHOK, unix.ECHONL,
		unix.NOFLSH, unix.TOSTOP, unix.IEXTEN, unix.ECHOCTL, unix.ECHOKE, unix.PENDIN)
	setFlags(&t.Oflag, 70, unix.OPOST, upperOutput, unix.ONLCR, unix.OCRNL, unix.ONOCR, unix.ONLRET)
}
