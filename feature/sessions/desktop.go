package sessions

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/host"
	"warren/session"
	"warren/session/screen"
)

// lastWords is how long a viewer whose session has ended may take what was on
// the way to it.
const lastWords = time.Second

// errViewerGone ends a desktop whose page was closed.
var errViewerGone = errors.New("the page was closed")

// Desktop is the technician's end of a session with a screen, for the local
// caller of ctx: it copies between the session and the viewer until either
// ends. A slow viewer makes the device wait.
func (ss *Sessions) Desktop(ctx context.Context, open host.DesktopOpen, viewer host.Viewer) error {
	to, err := ss.destination(ctx, open.Device, open.Verb)
	if err != nil {
		return err
	}
	payload, err := screen.Payload(open.Screen)
	if err != nil {
		return fault.New(fault.Invalid, "the request is not valid: %w", err)
	}
	ctx, own, err := ss.begin(ctx, to, client.SessionRequest{Verb: open.Verb, Reason: open.Reason, Payload: payload, Transport: session.WebRTC})
	if err != nil {
		return err
	}
	defer own.close()

	defer leaveWith(ctx, viewer)()
	var out oneViewer
	if err := out.do(func() error { return viewer.Opened(own.ID().String(), own.path) }); err != nil {
		return err
	}
	defer out.end()
	defer own.end(nil) // first of all: who is still in the viewer has to leave it
	moved := func(path *warrenv1.Path) error {
		return out.do(func() error { return viewer.Moved(path) })
	}
	input := func() error {
		for {
			message, err := viewer.Receive()
			if err != nil {
				return errViewerGone
			}
			if err := own.Stream().Send(ctx, message); err != nil {
				return nil // the other direction says how the session ended
			}
		}
	}
	own.beside(ctx, moved, input)
	for {
		message, err := own.Stream().Receive(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return endedBy(ctx, err)
		}
		if err := out.do(func() error { return viewer.Send(message) }); err != nil {
			if ctx.Err() != nil {
				return endedBy(ctx, err)
			}
			return err
		}
	}
}

// leaveWith makes a viewer leave soon after ctx: one that reads nothing does not
// outlive its right. What it gives undoes that.
func leaveWith(ctx context.Context, viewer host.Viewer) (undo func()) {
	over := make(chan struct{})
	go func() { // ends with undo at the latest
		select {
		case <-over:
			return
		case <-ctx.Done():
		}
		select {
		case <-over:
		case <-time.After(lastWords):
			viewer.Leave()
		}
	}()
	return func() { close(over) }
}

// oneViewer lets one at a time write to a viewer, and nobody once the session's
// handler has returned.
type oneViewer struct {
	mu    sync.Mutex
	ended bool
}

func (o *oneViewer) do(write func() error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended {
		return errViewerGone
	}
	return write()
}

func (o *oneViewer) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended = true
}
