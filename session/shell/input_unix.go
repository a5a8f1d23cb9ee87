//go:build unix

package shell

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// How often a terminal whose input has ended is looked after: soon at first,
// and seldom where a program runs on without reading.
const (
	endSoon   = 10 * time.Millisecond
	endSeldom = time.Second
)

// endInput tells the process that no input follows. A pipe is closed and stays
// at its end. A terminal knows no such end: Ctrl-D (VEOF) ends one read, behind
// half a line it only hands that over, and the next program reads on. So it is
// typed again whenever somebody has taken the last one, until gone closes or
// input is reopened, which it reports.
func (p *process) endInput(gone, reopened <-chan struct{}) bool {
	if p.terminal == nil {
		_ = p.stdin.Close()
		return false
	}
	var before lineMode
	for wait := endSoon; ; wait = min(2*wait, endSeldom) {
		mode, err := lineModeOf(p.terminal)
		if err != nil {
			return false // closed
		}
		// A program that reads single keys is told once: it takes them for commands.
		if !unread(p.terminal) && (mode.lines || mode != before) {
			if _, err := p.terminal.Write([]byte{mode.end}); err != nil {
				return false
			}
			before = mode
			wait = endSoon
		}
		select {
		case <-gone:
			return false
		case <-reopened:
			return true
		case <-time.After(wait):
		}
	}
}

// lineMode is how a terminal takes input.
type lineMode struct {
	lines bool // by lines (ICANON), not by keys
	end   byte // what ends it
}

func lineModeOf(terminal *os.File) (mode lineMode, err error) {
	raw, err := terminal.SyscallConn()
	if err != nil {
		return mode, err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		var t *unix.Termios
		if t, failed = unix.IoctlGetTermios(int(fd), getTermios); failed == nil {
			mode = lineMode{t.Lflag&unix.ICANON != 0, t.Cc[unix.VEOF]}
		}
	})
	if err == nil {
		err = failed
	}
	return mode, err
}
