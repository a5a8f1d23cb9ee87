package screen

import (
	"context"
	"errors"
	"image"
	"net/netip"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/words"
)

// This file defines what a remote desktop session needs from a window system. A Backend opens a
// Display, which is a Source of pixels and has a Seat: its keyboard, pointer and clipboard. The
// viewer is the browser page of the remote technician, and a words.Sentence is a translatable
// message for that page.

// The errors of display backends that callers branch on.
var (
	// ErrGone means that the display has ended or does not answer any more.
	ErrGone = errors.New("the display is gone")
	// ErrChanged means that the display's size or monitors have changed. Call Layout again.
	ErrChanged = errors.New("the display has changed")
	// ErrUnable is wrapped by the error of an operation that the display does not support.
	ErrUnable = errors.New("not possible on this display")
)

// Unable returns an ErrUnable with a message for the technician.
func Unable(s words.Sentence) error { return unableError{s} }

type unableError struct{ message words.Sentence }

func (u unableError) Error() string { return u.message.String() }
func (unableError) Unwrap() error   { return ErrUnable }

// SentenceOf returns the technician's message for an ErrUnable.
func SentenceOf(err error) words.Sentence {
	var u unableError
	if errors.As(err, &u) {
		return u.message
	}
	return words.Other.Say(err.Error())
}

// Unavailable is the error for a display that cannot be shown.
type Unavailable struct {
	// Said tells the technician why, and what to do.
	Said words.Sentence
	// Displays lists the displays that exist instead of the requested one.
	Displays []Named
	// Exists means that there is a desktop, so a virtual display must not replace it unasked.
	Exists bool
}

// Error implements error.
func (u *Unavailable) Error() string { return u.Said.String() }

// Denied returns an error that ends a session with the message s, and says that repeating the same
// request is useless.
func Denied(s words.Sentence) error { return &endError{message: s} }

// Want describes the display that a session asks a Backend to open.
type Want struct {
	// Display is the display's name. If it is empty, the machine chooses.
	Display string
	// Virtual allows creating a virtual display if there is no display.
	Virtual bool
	// Size is the viewer's size, or zero if that is unknown.
	Size image.Point
	// Host is nil for this machine's own displays. Otherwise it is another computer in this
	// machine's LAN, whose VNC server is shown.
	Host *session.Host
	// From is the mesh address of the technician's machine.
	From netip.Addr
	// Consent means that the person at the display has to agree first. A backend that
	// cannot ask that person must refuse in Open.
	Consent bool
	// NoticeOptional means that the grant allows a session without the notice. Otherwise a backend
	// that can show none must refuse in Open, unless it knows that nobody sits at the display.
	NoticeOptional bool
	// Password asks the technician for the host's password, and may take minutes. wrong
	// says that the last one was refused.
	Password func(ctx context.Context, wrong bool) (string, error)
	// Wake allows waking a screen that is asleep. It is set for a session with control, and holds
	// until the first Layout.
	Wake bool
}

// Backend opens the displays of one window system.
type Backend interface {
	// Open connects to a display for one session; a Display is never shared. If there is no
	// display, the error is an *Unavailable. Once ctx ends, all calls on the Display return
	// ErrGone, but Close is still called.
	Open(ctx context.Context, want Want) (Display, error)
}

// Display is a connection to one display.
type Display interface {
	Source
	// Seat opens the display's keyboard and pointer. If input is impossible, the error wraps
	// ErrUnable and says why.
	Seat(ctx context.Context, o SeatOptions) (Seat, error)
	// Close is called once, after the last of all other calls has returned.
	Close() error
}

// Source provides a display's picture. Except for Woken, its methods are called by one goroutine at
// a time, and may block until the display responds. Any error other than ErrChanged and ErrUnable
// means that the display has ended; usually it is ErrGone or ErrStopped.
type Source interface {
	// Name returns the display's name, such as ":0".
	Name() string
	// Owner returns the OS user who owns the display, or "" if unknown. It never changes.
	Owner() string
	// Layout returns the current layout. It discards earlier damage, so the caller must grab the
	// whole display again.
	Layout() (Layout, error)
	// Displays returns the machine's displays if they have changed since they were last reported.
	// Once this display is gone, it returns the remaining ones.
	Displays() (all []Named, changed bool)
	// Woken returns a channel that receives a value when Damage, Cursor, Layout or Displays may
	// have an update, and when the display is gone. The channel is never closed.
	Woken() <-chan struct{}
	// Damage returns the areas that may have been repainted since the last call, in display
	// coordinates.
	Damage() ([]image.Rectangle, error)
	// Grab returns the current pixels of a rectangle of at most MaxGrab pixels, row by row. A pixel
	// has 4 bytes: blue, green, red and one unused. The slice is valid until the next call.
	Grab(r image.Rectangle) ([]byte, error)
	// Cursor returns the pointer's shape if it has changed since the last call.
	Cursor() (c Cursor, changed bool, err error)
	// Pointer returns the pointer's position, in display coordinates.
	Pointer() (image.Point, error)
	// Resize fits the display to a size, as near as it can.
	Resize(size image.Point) error
}

// MaxGrab is the most pixels that one Grab returns.
const MaxGrab = 1 << 21

// MaxMonitors bounds the monitors of a display.
const MaxMonitors = 64

// Layout is a display's size and monitors.
type Layout struct {
	Size     image.Point
	Monitors []Monitor
	// Displays lists all of the machine's displays, including this one.
	Displays []Named
	// Limits explain what is not possible on this display, and why.
	Limits []words.Sentence
	// Virtual is true for a display that warren has started for its viewers.
	Virtual bool
}

// Named identifies a display that a session can request.
type Named struct {
	Name  string // such as ":0"
	Owner string // the OS user who owns the display, or empty if unknown
}

// Monitor is a part of a display.
type Monitor struct {
	Name    string
	Bounds  image.Rectangle
	Primary bool
}

// Cursor is the pointer's shape.
type Cursor struct {
	// ID is the same for the same shape.
	ID   uint32
	Size image.Point
	Hot  image.Point // the hotspot
	// RGBA is not premultiplied, row by row.
	RGBA []byte
}

// SeatOptions connect a Seat to its session.
type SeatOptions struct {
	// Request holds the session's clipboard rights, and its access to the audit log.
	Request session.Request
	// Emit sends the viewer an event, such as the display's new clipboard content. It may block
	// while the viewer does not read, and returns an error once the session has ended.
	Emit func(*warrenv1.ScreenEvent) error
	// Say queues a note for the viewer, and does not block. It may be nil.
	Say func(words.Sentence)
}

// Seat applies one technician's input to a display. The session calls it from one goroutine, and
// calls Close last. A call may block for as long as the display needs.
type Seat interface {
	// Clipboard reports whether the clipboard is passed from the viewer to the display (in), and
	// from the display to the viewer (out).
	Clipboard() (in, out bool)
	// Look sets the region of the display that the viewer sees. The viewer's pointer positions are
	// relative to the region's corner.
	Look(region image.Rectangle)
	// Take applies one input: key, text, pointer, wheel, clipboard, release or special. An error
	// that wraps ErrUnable is sent to the viewer as a note. Any other error ends the session, and
	// wraps session.ErrInvalid if it is the viewer's fault.
	Take(ctx context.Context, in *warrenv1.ScreenInput) error
	// Close releases all keys and buttons that this seat holds down, and stops its background work.
	Close() error
}
