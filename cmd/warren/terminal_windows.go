package main

import (
	"context"
	"io"
	"os"
	"syscall"
	"time"
	"unicode/utf16"

	"golang.org/x/sys/windows"
	"golang.org/x/term"
)

// sizeEvery is how often the window is measured. Its events are in the console's
// input, where reading keys discards them.
const sizeEvery = 200 * time.Millisecond

// notifyResize tells ch when this terminal's size has changed, until ctx ends.
func (a *app) notifyResize(ctx context.Context, ch chan<- os.Signal) {
	go func() { // ends with ctx
		var before [2]int
		for tick := time.Tick(sizeEvery); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
			if columns, rows, err := a.size(); err == nil && before != [2]int{columns, rows} {
				select {
				case ch <- syscall.Signal(0):
					before = [2]int{columns, rows}
				default:
				}
			}
		}
	}()
}

// screen opens the console's output, wherever standard output leads.
func screen() (*os.File, error) { return os.OpenFile("CONOUT$", os.O_RDWR, 0) }

func (*app) size() (columns, rows int, _ error) {
	out, err := screen()
	if err != nil {
		return 0, 0, err
	}
	defer out.Close()
	return term.GetSize(int(out.Fd()))
}

// makeRaw passes keys and output on unchanged, until restore. Keys come as escape
// sequences, and a line feed no longer returns the cursor.
func makeRaw(in *os.File) (restore func(), _ error) {
	out, err := screen()
	if err != nil {
		return nil, err
	}
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		out.Close()
		return nil, err
	}
	const raw = windows.ENABLE_PROCESSED_OUTPUT | windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING | windows.DISABLE_NEWLINE_AUTO_RETURN
	var mode uint32
	set := windows.GetConsoleMode(windows.Handle(out.Fd()), &mode) == nil && windows.SetConsoleMode(windows.Handle(out.Fd()), mode|raw) == nil
	return func() {
		if set {
			_ = windows.SetConsoleMode(windows.Handle(out.Fd()), mode)
		}
		out.Close()
		_ = term.Restore(int(in.Fd()), state)
	}, nil
}

// keys is what is typed at a raw terminal. Package os would take Ctrl-Z for its end.
func keys(in *os.File) io.Reader {
	return &consoleKeys{read: func(units []uint16) (n uint32, err error) {
		err = windows.ReadConsole(windows.Handle(in.Fd()), &units[0], uint32(len(units)), &n, nil)
		return n, err
	}}
}

// consoleKeys turns a console's UTF-16 into UTF-8.
type consoleKeys struct {
	read   func(units []uint16) (uint32, error)
	units  [2048]uint16
	kept   uint32 // the first half of a pair, in units
	unread []byte
}

func (c *consoleKeys) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		n, err := c.read(c.units[c.kept:])
		if err != nil {
			return 0, err
		}
		n += c.kept
		c.kept = 0
		if n > 0 && c.units[n-1]&0xFC00 == 0xD800 {
			n--
			c.kept = 1
		}
		c.unread = []byte(string(utf16.Decode(c.units[:n])))
		if c.kept > 0 {
			c.units[0] = c.units[n]
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
