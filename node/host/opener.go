package host

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

// Opener opens sessions from the technician's end, for the web console. Each method acts for the
// local caller in its context.
type Opener interface {
	client.Opener
	// Shell and Desktop copy between a session and a page until either ends.
	Shell(ctx context.Context, program Program) error
	Desktop(ctx context.Context, open DesktopOpen, viewer Viewer) error
	// DefaultUser returns the OS user for a session that names none.
	DefaultUser(ctx context.Context, device, verb string) (string, error)
	// Live lists the sessions that this node has opened or serves.
	Live() []*warrenv1.Session
}

// Program is the client of a shell session: a program on the local socket, or a web page on a
// WebSocket. One goroutine calls Receive, and one goroutine at a time calls Send.
type Program interface {
	// Receive waits for the next input; the first is a ShellOpen. An error means
	// that the program is gone.
	Receive() (*warrenv1.ShellInput, error)
	Send(out *warrenv1.ShellOutput) error
}

// DesktopOpen is the request with which a viewer opens a desktop session.
type DesktopOpen struct {
	// Device is a device's name, ID or address, or an adopted host.
	Device string
	// Verb is "view" or "control".
	Verb string
	// Screen selects what to show on the device.
	Screen *warrenv1.ScreenRequest
	// Reason is shown to the user who is asked for consent, and is written to the device's log.
	Reason string
}

// Viewer is the client of a desktop session: a web page on a WebSocket. One goroutine calls
// Receive, and one goroutine at a time calls the other methods. Package session/screen defines the
// messages, which are opaque here.
type Viewer interface {
	// Receive waits for the next message for the device. An error means that the
	// viewer is gone.
	Receive() ([]byte, error)
	// Opened reports the session's ID and network path once it is open.
	Opened(id string, path *warrenv1.Path) error
	// Moved reports that the session has taken another network path.
	Moved(path *warrenv1.Path) error
	// Send delivers a message from the device. The viewer takes ownership of the slice.
	Send(message []byte) error
	// Leave makes the viewer's blocking calls fail, now and in future. It may be called at any
	// time.
	Leave()
}
