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

// viewerGracePeriod is how long a viewer may still read pending messages after its session has
// ended.
const viewerGracePeriod = time.Second

// errViewerGone ends a desktop whose page was closed.
var errViewerGone = errors.New("the page was closed")

// Desktop opens a desktop session for the local caller in ctx, and copies between the session and
// the viewer until either ends. A slow viewer makes the device wait.
func (ss *Sessions) Desktop(ctx context.Context, open host.DesktopOpen, viewer host.Viewer) error {
	to, err := ss.resolveDestination(ctx, open.Device, open.Verb)
	if err != nil {
		return err
	}
	payload, err := screen.Payload(open.Screen)
	if err != nil {
		return fault.New(fault.Invalid, "the request is not valid: %w", err)
	}

	ctx, sess, err := ss.openOutgoing(ctx, to, client.SessionRequest{Verb: open.Verb, Reason: open.Reason, Payload: payload, Transport: session.WebRTC})
	if err != nil {
		return err
	}
	defer sess.close()

	defer disconnectViewerAfter(ctx, viewer)()
	var writes writeGuard
	if err := writes.runWrite(func() error { return viewer.Opened(sess.ID().String(), sess.initialPath) }); err != nil {
		return err
	}
	defer writes.close()
	// Deferred last so that it runs before writes.close. A write that is blocked in the viewer
	// holds the guard's lock until the session has ended.
	defer sess.end(nil)

	reportPath := func(path *warrenv1.Path) error {
		return writes.runWrite(func() error { return viewer.Moved(path) })
	}
	copyInput := func() error {
		for {
			message, err := viewer.Receive()
			if err != nil {
				return errViewerGone
			}
			if err := sess.Stream().Send(ctx, message); err != nil {
				return nil // the loop below reports how the session ended
			}
		}
	}
	sess.startTasks(ctx, reportPath, copyInput)

	for {
		message, err := sess.Stream().Receive(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return sessionEndFault(ctx, err)
		}
		if err := writes.runWrite(func() error { return viewer.Send(message) }); err != nil {
			if ctx.Err() != nil {
				return sessionEndFault(ctx, err)
			}
			return err
		}
	}
}

// disconnectViewerAfter disconnects the viewer viewerGracePeriod after ctx has ended, so that a
// viewer that reads nothing cannot outlive its right to the session. Calling cancel prevents the
// disconnection.
func disconnectViewerAfter(ctx context.Context, viewer host.Viewer) (cancel func()) {
	cancelled := make(chan struct{})
	go func() { // ends when cancel is called, at the latest
		select {
		case <-cancelled:
			return
		case <-ctx.Done():
		}

		select {
		case <-cancelled:
		case <-time.After(viewerGracePeriod):
			viewer.Leave()
		}
	}()
	return func() { close(cancelled) }
}

// writeGuard serialises the writes to a viewer, and refuses them once the session's handler has
// returned.
type writeGuard struct {
	mu    sync.Mutex
	ended bool
}

func (g *writeGuard) runWrite(write func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended {
		return errViewerGone
	}
	return write()
}

func (g *writeGuard) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ended = true
}
