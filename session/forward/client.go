package forward

import (
	"context"
	"errors"
	"io"
	"math"
	"net/netip"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

const (
	// version is the first byte of each message on the stream.
	version = 1
	// responseTimeout bounds each wait for the other side, which may be dialling.
	responseTimeout = 2 * dialTimeout
	// maxSideConnections limits the connections that the other side can ask for. The margin is for
	// connections that have ended on that side but not yet on this one.
	maxSideConnections = MaxConnections + 64
	// maxHandshakes paces a burst of connections. A thousand handshakes at once get
	// in each other's way until some time out.
	maxHandshakes = 32
)

// ErrProtocol means that the device violated the forwarding protocol.
var ErrProtocol = errors.New("the device sent an invalid message")

// Session is the technician's end of a session that can open side connections, which are extra TCP
// connections. Each carries one forwarded connection.
type Session interface {
	session.Stream
	Connect(ctx context.Context, label []byte) (session.Conn, error)
}

// Client is the technician's half of one port forward. For a local forward (like ssh -L), Dial
// makes the device connect. For a remote forward (like ssh -R), the device listens and Serve takes
// its connections. Dial may be called concurrently, alongside one call of Wait or Serve.
type Client struct {
	session    Session
	port       uint16
	handshakes chan struct{} // a semaphore
}

// Start waits until the device has accepted r, the request with which s was opened. A refusal is a
// Failure.
func Start(ctx context.Context, s Session, r Request) (*Client, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()

	c := &Client{session: s, port: r.Address.Port, handshakes: make(chan struct{}, maxHandshakes)}
	var reply warrenv1.ForwardReply
	switch err := c.receiveMessage(ctx, &reply); {
	case err != nil:
		return nil, err
	case reply.GetFailure() > math.MaxUint8 || reply.GetPort() > math.MaxUint16:
		return nil, ErrProtocol
	case reply.GetFailure() != 0:
		return nil, Failure(reply.GetFailure())
	case c.port == 0: // the device has chosen the port
		c.port = uint16(reply.GetPort())
	}
	return c, nil
}

func (c *Client) receiveMessage(ctx context.Context, into proto.Message) error {
	message, err := c.session.Receive(ctx)
	if err != nil {
		return err
	}
	if len(message) == 0 || message[0] != version || proto.Unmarshal(message[1:], into) != nil {
		return ErrProtocol
	}
	return nil
}

func (c *Client) openSideConn(ctx context.Context, label []byte) (session.Conn, error) {
	select {
	case c.handshakes <- struct{}{}:
		defer func() { <-c.handshakes }()
		return c.session.Connect(ctx, label)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Port returns the port on which the device listens.
func (c *Client) Port() uint16 { return c.port }

// Dial connects to a destination through the device. ctx limits only the connecting. If the device
// could not connect, the error is a Failure.
func (c *Client) Dial(ctx context.Context, to Address) (session.Conn, error) {
	if !to.ValidTarget() {
		return nil, UnknownHost
	}

	ctx, cancel := context.WithTimeoutCause(ctx, responseTimeout, TimedOut)
	defer cancel()
	side, err := c.openSideConn(ctx, []byte(to.String()))
	if err != nil {
		return nil, err
	}

	// The device first sends one byte: 0, or a Failure.
	stop := context.AfterFunc(ctx, func() { _ = side.Close() })
	var status [1]byte
	switch _, err = io.ReadFull(side, status[:]); {
	case !stop(): // ctx has ended, and closed the connection
		err = context.Cause(ctx)
	case err != nil:
		err = session.ErrLost
	case status[0] == 0:
		return side, nil
	default:
		err = Failure(status[0])
	}

	_ = side.Close()
	return nil, err
}

// Wait blocks until a session that is used for Dial has ended, and returns the reason.
func (c *Client) Wait(ctx context.Context) error {
	if _, err := c.session.Receive(ctx); err != nil {
		return err
	}
	return ErrProtocol // the device sends no messages in such a session
}

// Serve passes each connection of the device's listener to handle, in its own goroutine, until the
// session has ended, and returns the reason. A handler's ctx ends with the session, and its
// connection is closed when it returns. from is the device's unverified claim.
func (c *Client) Serve(ctx context.Context, handle func(ctx context.Context, side session.Conn, from netip.AddrPort)) error {
	ctx, cancel := context.WithCancel(ctx)
	var handlers errgroup.Group
	handlers.SetLimit(maxSideConnections)
	defer func() {
		cancel()
		_ = handlers.Wait() // none fails
	}()

	for {
		var incoming warrenv1.ForwardIncoming
		if err := c.receiveMessage(ctx, &incoming); err != nil {
			return err
		}
		from, err := netip.ParseAddrPort(incoming.GetFrom())
		if err != nil {
			return ErrProtocol
		}
		from = netip.AddrPortFrom(from.Addr().WithZone(""), from.Port()) // a zone is free text

		// At the limit the connection is ignored, and the device resets it.
		handlers.TryGo(func() error {
			if side, err := c.openSideConn(ctx, incoming.GetLabel()); err == nil {
				defer side.Close()
				defer context.AfterFunc(ctx, func() { session.Reset(side) })()
				handle(ctx, side, from)
			}
			return nil
		})
	}
}
