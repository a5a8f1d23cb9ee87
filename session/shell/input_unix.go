//go:build unix

package shell

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A terminal whose input has ended is polled, often at first, and less often while its program runs
// without reading.
const (
	minEOFPoll = 10 * time.Millisecond
	maxEOFPoll = time.Second
)

// endInput tells the process that no more input follows. A pipe is simply closed. A terminal has no
// permanent end of file: Ctrl-D (VEOF) ends only one read, after a partial line it only flushes
// that line, and the next program reads on. So endInput types Ctrl-D again whenever the last one
// has been read. It returns false when the process exits, and true if the input is reopened.
func (p *process) endInput(exited, reopened <-chan struct{}) bool {
	if p.terminal == nil {
		_ = p.stdin.Close()
		return false
	}

	var lastSent lineMode
	for wait := minEOFPoll; ; wait = min(2*wait, maxEOFPoll) {
		mode, err := lineModeOf(p.terminal)
		if err != nil {
			return false // closed
		}

		// A program that reads single keys gets Ctrl-D only once, because it treats keys as
		// commands.
		if !hasUnreadInput(p.terminal) && (mode.canonical || mode != lastSent) {
			if _, err := p.terminal.Write([]byte{mode.eof}); err != nil {
				return false
			}
			lastSent = mode
			wait = minEOFPoll
		}

		select {
		case <-exited:
			return false
		case <-reopened:
			return true
		case <-time.After(wait):
		}
	}
}

// lineMode is a terminal's input mode.
type lineMode struct {
	canonical bool // input is read by lines (ICANON), not by keys
	eof       byte // the end-of-file character
}

func lineModeOf(terminal *os.File) (mode lineMode, err error) {
	raw, err := terminal.SyscallConn()
	if err != nil {
		return mode, err
	}

	var ioctlErr error
	err = raw.Control(func(fd uintptr) {
		var t *unix.Termios
		if t, ioctlErr = unix.IoctlGetTermios(int(fd), getTermios); ioctlErr == nil {
			mode = lineMode{t.Lflag&unix.ICANON != 0, t.Cc[unix.VEOF]}
		}
	})
	if err == nil {
		err = ioctlErr
	}
	return mode, err
}
