package host

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

// Opener is the technician's end of sessions, for the console. Each method acts for the
// local caller of its context.
type Opener interface {
	client.Opener
	// Shell and Desktop copy between a session and a page until either ends.
	Shell(ctx context.Context, program Program) error
	Desktop(ctx context.Context, open DesktopOpen, viewer Viewer) error
	// DefaultUser is the user for a session that names none.
	DefaultUser(ctx context.Context, device, verb string) (string, error)
	// Live lists the sessions that this node has opened or serves.
	Live() []*warrenv1.Session
}

// Program is what a session is opened for: a program behind the local socket, a
// page behind a WebSocket. One goroutine receives, one at a time sends.
type Program interface {
	// Receive waits for the next input; the first is a ShellOpen. An error means
	// that the program is gone.
	Receive() (*warrenv1.ShellInput, error)
	Send(out *warrenv1.ShellOutput) error
}

// DesktopOpen is what a viewer begins with.
type DesktopOpen struct {
	// Device by name, id or address, or an adopted host.
	Device string
	// Verb is "view" or "control".
	Verb string
	// Screen is what to look at there.
	Screen *warrenv1.ScreenRequest
	// Reason is told to who is asked, and to the device's log.
	Reason string
}

// Viewer is what a desktop is opened for: a page behind a WebSocket. One
// goroutine receives, one at a time calls the others. Messages are those of
// package session/screen; nothing here looks into them.
type Viewer interface {
	// Receive waits for the next message for the device. An error means that the
	// viewer is gone.
	Receive() ([]byte, error)
	Opened(id string, path *warrenv1.Path) error
	// Moved tells that the session travels in another way.
	Moved(path *warrenv1.Path) error
	// Send takes a message of the device, which is the viewer's from then on.
	Send(message []byte) error
	// Leave fails what the viewer waits in, now and from then on. It is called
	// at any time.
	Leave()
}
