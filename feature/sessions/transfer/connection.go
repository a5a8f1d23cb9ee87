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

// reasonWait is how long a broken side connection waits for its session to say why.
// A copy that somebody has ended must not be taken for an interrupted one.
const reasonWait = 5 * time.Second

// connection is a files session and the side connection that carries its data.
type connection struct {
	session client.Session
	data    session.Conn
	ended   chan struct{} // closed once reason is set
	reason  error
}

func connect(ctx context.Context, opener client.Opener, r client.SessionRequest) (*connection, error) {
	s, err := opener.OpenSession(ctx, r)
	if err != nil {
		return nil, err
	}
	c := &connection{session: s, ended: make(chan struct{})}
	live, end := context.WithCancel(ctx)
	go func() { // waited for by close
		defer end()
		defer close(c.ended)
		if _, c.reason = s.Receive(ctx); c.reason == nil || errors.Is(c.reason, io.EOF) {
			c.reason = fault.New(fault.Internal, "%s ended the session before the copy was complete", r.Device)
		}
	}()
	if c.data, err = s.Connect(live, nil); err != nil {
		defer c.close()
		return nil, whyBroken(err, c, nil)
	}
	context.AfterFunc(live, func() { c.data.Close() })
	return c, nil
}

// The following methods accept nil, which stands for this machine.

func (c *connection) stream() io.ReadWriteCloser {
	if c == nil {
		return nil
	}
	return c.data
}

func (c *connection) done() <-chan struct{} {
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

// whyBroken returns the reason of the session that ends first, or else fallback.
func whyBroken(fallback error, a, b *connection) error {
	select {
	case <-a.done():
		return a.reason
	case <-b.done():
		return b.reason
	case <-time.After(reasonWait):
		return fallback
	}
}
