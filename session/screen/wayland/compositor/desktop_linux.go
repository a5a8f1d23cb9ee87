package compositor

import (
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"strings"

	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/raster"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

var errMonitorsChanged = errors.New("the monitors have changed")

// Options say which desktop is wanted, and for what.
type Options struct {
	// Socket is the path of the compositor's socket, in its user's runtime folder.
	Socket string
	// Size is that of the monitor that GNOME creates if it has none. Zero is a default.
	Size image.Point
	// Control adds a keyboard and a pointer. CopyOut reports what is copied on the desktop.
	Control, CopyOut bool
}

// Monitor is one screen of a desktop.
type Monitor struct {
	Name string
	// Size is in pixels, as a person sees the monitor.
	Size image.Point
	// Place is in the compositor's coordinates, which scaling makes coarser than pixels.
	Place   image.Rectangle
	Primary bool
}

// Sink takes what a desktop shows. Its methods are called from several goroutines, but one call
// of Paint at a time for each monitor. Monitors are named by their index.
type Sink interface {
	// Paint gets a monitor's whole picture, whose pixels are valid until it returns. It gets no
	// damage, since Mutter reports none or all, and wlroots one box around all.
	Paint(monitor int, picture raster.Picture)
	// Pointer and Cursor are not called where the pointer is part of the picture.
	Pointer(monitor int, at image.Point)
	Cursor(c screen.Cursor)
	// Copied gets what a program has copied.
	Copied(c copies.Content)
	// Note is for the technician.
	Note(s words.Sentence)
}

// Desktop is a connection to a compositor. Input needs Options.Control and a first picture. It is
// given from one goroutine, and each call returns once the compositor has taken it.
type Desktop interface {
	// Name is the desktop's, such as "GNOME" or "sway".
	Name() string
	Monitors() []Monitor
	// Limits says what is not possible here.
	Limits() []words.Sentence
	// Run captures until ctx ends, the monitors change or something fails. It never returns nil.
	// screen.ErrStopped means that the person at the desktop has ended the capture.
	Run(ctx context.Context) error
	// Strike presses and releases keysyms, as keys.Symbolic gives them.
	Strike(ctx context.Context, strokes []keys.Stroke) error
	// Move puts the pointer on a pixel of a monitor.
	Move(ctx context.Context, monitor int, at image.Point) error
	// Click presses or releases a button, by its code in Linux's input events.
	Click(ctx context.Context, button uint32, down bool) error
	// Scroll turns the wheel by one notch. step is 1 for down or right, and -1 for up or left.
	Scroll(ctx context.Context, axis Axis, step int) error
	// Offer puts something on the clipboard.
	Offer(ctx context.Context, c copies.Content) error
	// Close releases all keys. It is called after Run has returned.
	Close()
}

// Axis is a direction of scrolling, numbered as both Wayland and Mutter do.
type Axis uint32

// The axes.
const (
	Vertical Axis = iota
	Horizontal
)

// Connect connects to a desktop, and returns it with its compositor's process ID. The error is
// screen.ErrGone if no compositor listens, or a *screen.Unavailable if its desktop cannot be shown.
func Connect(ctx context.Context, o Options, sink Sink) (Desktop, int32, error) {
	changed := make(chan struct{}, 1)
	conn, err := wire.Dial(ctx, o.Socket, func(g wire.Global) {
		if g.Interface == outputInterface {
			raise(changed)
		}
	})
	if err != nil {
		return nil, 0, errors.Join(screen.ErrGone, err)
	}
	pid, err := conn.PID()
	if err != nil {
		conn.Close()
		return nil, 0, errors.Join(screen.ErrGone, err)
	}
	if len(conn.Globals(screencopyInterface)) > 0 {
		d, err := connectWlroots(ctx, conn, programOf(pid), changed, o, sink)
		return d, pid, err
	}
	conn.Close()
	d, err := connectMutter(ctx, pid, o, sink)
	return d, pid, err
}

// programOf names the program of a process.
func programOf(pid int32) string {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(name))
}

func (o Options) runtimeFolder() string { return filepath.Dir(o.Socket) }

func unavailable(s words.Sentence) error { return &screen.Unavailable{Said: s} }

func raise(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
