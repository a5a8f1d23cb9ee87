package transfer

import (
	"context"
	"errors"
	"io"
	"time"

	"warren/node/client"
	"warren/node/fault"
	"warren/session"
)

// endReasonWait is how long to wait for a session's end reason after its side connection has
// broken. The reason matters, because a copy that a person has ended must not be resumed like an
// interrupted one.
const endReasonWait = 5 * time.Second

// connection is a files session and the side connection that carries its data. A nil *connection
// stands for this machine, and its methods may be called.
type connection struct {
	session   client.Session
	data      session.Conn
	ended     chan struct{} // closed once endReason is set
	endReason error
}

func openConnection(ctx context.Context, opener client.Opener, r client.SessionRequest) (*connection, error) {
	s, err := opener.OpenSession(ctx, r)
	if err != nil {
		return nil, err
	}

	c := &connection{session: s, ended: make(chan struct{})}
	sessionCtx, end := context.WithCancel(ctx)
	go func() { // ends with the session; close waits for it
		defer end()
		defer close(c.ended)
		// Receive is used only to learn of the session's end. A message or a clean end comes too
		// early for the copy.
		if _, c.endReason = s.Receive(ctx); c.endReason == nil || errors.Is(c.endReason, io.EOF) {
			c.endReason = fault.New(fault.Internal, "%s ended the session before the copy was complete", r.Device)
		}
	}()

	if c.data, err = s.Connect(sessionCtx, nil); err != nil {
		defer c.close()
		return nil, firstEndReason(err, c, nil)
	}
	context.AfterFunc(sessionCtx, func() { c.data.Close() })
	return c, nil
}

func (c *connection) dataStream() io.ReadWriteCloser {
	if c == nil {
		return nil
	}
	return c.data
}

func (c *connection) endedChan() <-chan struct{} {
	if c == nil {
		return nil
	}
	return c.ended
}

func (c *connection) close() {
	if c != nil {
		c.session.Close()
		<-c.ended
	}
}

// firstEndReason returns the end reason of the session that ends first. It returns fallback if
// neither ends within endReasonWait.
func firstEndReason(fallback error, a, b *connection) error {
	select {
	case <-a.endedChan():
		return a.endReason
	case <-b.endedChan():
		return b.endReason
	case <-time.After(endReasonWait):
		return fallback
	}
}
