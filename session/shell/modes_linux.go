package shell

import "golang.org/x/sys/unix"

// setModes applies the terminal modes of an SSH client (RFC 4254, section 8;
// RFC 8160). Speed, parity and character size mean nothing to a PTY.
func setModes(t *unix.Termios, modes map[uint32]uint32) {
	const disabled = 255
	for opcode, index := range map[uint32]int{
		1: unix.VINTR, 2: unix.VQUIT, 3: unix.VERASE, 4: unix.VKILL, 5: unix.VEOF, 6: unix.VEOL, 7: unix.VEOL2,
		8: unix.VSTART, 9: unix.VSTOP, 10: unix.VSUSP, 12: unix.VREPRINT, 13: unix.VWERASE, 14: unix.VLNEXT, 18: unix.VDISCARD,
	} {
		if value, given := modes[opcode]; value == disabled {
			t.Cc[index] = 0
		} else if given {
			t.Cc[index] = uint8(value)
		}
	}
	flags := func(field *uint32, first uint32, bits ...uint32) {
		for i, bit := range bits {
			if value, given := modes[first+uint32(i)]; value != 0 {
				*field |= bit
			} else if given {
				*field &^= bit
			}
		}
	}
	flags(&t.Iflag, 30, unix.IGNPAR, unix.PARMRK, unix.INPCK, unix.ISTRIP, unix.INLCR, unix.IGNCR, unix.ICRNL,
		unix.IUCLC, unix.IXON, unix.IXANY, unix.IXOFF, unix.IMAXBEL, unix.IUTF8)
	flags(&t.Lflag, 50, unix.ISIG, unix.ICANON, unix.XCASE, unix.ECHO, unix.ECHOE, unix.ECHOK, unix.ECHONL,
		unix.NOFLSH, unix.TOSTOP, unix.IEXTEN, unix.ECHOCTL, unix.ECHOKE, unix.PENDIN)
	flags(&t.Oflag, 70, unix.OPOST, unix.OLCUC, unix.ONLCR, unix.OCRNL, unix.ONOCR, unix.ONLRET)
}
