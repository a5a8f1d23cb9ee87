package compositor

import (
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/godbus/dbus/v5"

	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/raster"
	"warren/session/screen/wayland/pipewire"
	"warren/session/screen/words"
)

var errMonitorsChanged = errors.New("the monitors have changed")

// Options say which Wayland desktop a remote technician's session wants, and for what.
type Options struct {
	// Socket is the path of the compositor's socket, in its user's runtime folder.
	Socket string
	// Size is the size of the monitor that GNOME creates if it has none. Zero selects a default.
	Size image.Point
	// Control adds a keyboard and a pointer.
	Control bool
	// Wake allows opening a sleeping screen. GNOME is woken at once, and wlroots once Control is set.
	Wake bool
	// CopyOut reports what is copied on the desktop to Sink.Copied.
	CopyOut bool
	// Window is the ID of a window that KWin shows in place of a monitor. It is for tests, since
	// KWin streams a monitor only from a graphics card.
	Window string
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

// Sink receives a desktop's frames, cursor and clipboard. Its methods are called from several
// goroutines, but only one Paint at a time for each monitor. Monitors are identified by their
// index.
type Sink interface {
	// Paint receives a monitor's whole picture, whose pixels are valid until it returns. Only
	// pixels within changed can differ from the last picture, though many of them may not.
	Paint(monitor int, picture raster.Picture, changed image.Rectangle)
	// Pointer and Cursor are not called if the pointer is drawn into the picture.
	Pointer(monitor int, at image.Point)
	Cursor(c screen.Cursor)
	// Copied receives the content that a program has put on the clipboard.
	Copied(c copies.Content)
	// Note receives a message for the technician.
	Note(s words.Sentence)
}

// Desktop is a connection to a compositor. The input methods need Options.Control and a first
// frame. They are called from one goroutine, and each returns once the compositor has accepted the
// input.
type Desktop interface {
	// Name returns the desktop's name, such as "GNOME" or "sway".
	Name() string
	Monitors() []Monitor
	// Limits returns messages about what this desktop cannot do.
	Limits() []words.Sentence
	// Run captures until ctx ends, the monitors change or something fails. It never returns nil.
	// screen.ErrStopped means that the person at the desktop has ended the capture.
	Run(ctx context.Context) error
	// Strike applies strokes in order. A stroke is the press or the release of one keysym.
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
	c, err := dial(ctx, o, sink)
	if err != nil {
		return nil, 0, err
	}

	// KDE and wlroots are recognised by their Wayland interfaces. Anything else is tried as GNOME,
	// which is driven over D-Bus.
	var d Desktop
	switch {
	case c.hasInterface(plasmaInterface):
		d, err = connectKWin(ctx, c, o)
	case c.hasInterface(screencopyInterface):
		d, err = connectWlroots(ctx, c, o)
	default:
		c.conn.Close()
		d, err = connectMutter(ctx, c.pid, o, sink)
	}
	return d, c.pid, err
}

// programOf names the program of a process.
func programOf(pid int32) string {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(name))
}

// variableOf reads a variable from a process's environment. It returns "" if the environment is
// unreadable, for example because the process has capabilities.
func variableOf(pid int32, name string) string {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	for variable := range strings.SplitSeq(string(environment), "\x00") {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

// userFolder returns the folder that a compositor's variable names, or else its usual place in the
// home folder.
func userFolder(pid int32, variable, inHome string) (string, error) {
	if folder := variableOf(pid, variable); folder != "" {
		return folder, nil
	}
	if home := variableOf(pid, "HOME"); home != "" {
		return filepath.Join(home, inHome), nil
	}

	owner, err := user.LookupId(fmt.Sprint(os.Geteuid()))
	if err != nil {
		return "", err
	}
	return filepath.Join(owner.HomeDir, inHome), nil
}

// sessionBus returns the address of the compositor's session bus.
func sessionBus(pid int32, o Options) string {
	first, _, _ := strings.Cut(variableOf(pid, "DBUS_SESSION_BUS_ADDRESS"), ";")
	if strings.HasPrefix(first, "unix:") {
		return first
	}
	return "unix:path=" + dbus.EscapeBusAddressValue(filepath.Join(filepath.Dir(o.Socket), "bus"))
}

func (o Options) pipewireSocket() string { return filepath.Join(filepath.Dir(o.Socket), "pipewire-0") }

// capturePipeWire passes the frames of a monitor that a PipeWire node streams to sink.
func capturePipeWire(ctx context.Context, o Options, node uint32, monitor int, size image.Point, sink Sink) error {
	return pipewire.Capture(ctx, o.pipewireSocket(), node, size, pipewire.Sink{
		Picture: func(p raster.Picture) { sink.Paint(monitor, p, image.Rectangle{Max: p.Size}) },
		Pointer: func(at image.Point) { sink.Pointer(monitor, at) },
		Cursor:  sink.Cursor,
	})
}

// unavailableError says that the desktop cannot be shown, with a message for the technician.
func unavailableError(s words.Sentence) error { return &screen.Unavailable{Said: s} }

// trySend drops the value if the channel is full.
func trySend[T any](to chan<- T, value T) {
	select {
	case to <- value:
	default:
	}
}
