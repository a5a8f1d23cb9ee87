package session

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
)

// MaxLabel limits the label of a side connection, in bytes. A side connection is an extra TCP
// connection that belongs to a session, and is reset when the session ends.
const MaxLabel = 512

// Conn is a connection whose two directions can be closed separately.
type Conn interface {
	net.Conn
	CloseWrite() error
}

// ConnPair returns both ends of a new TCP connection on loopback.
func ConnPair(ctx context.Context) (Conn, Conn, error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()

	dialled, err := new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return nil, nil, err
	}

	for {
		accepted, err := l.AcceptTCP()
		if err != nil {
			return nil, nil, errors.Join(err, dialled.Close())
		}
		if accepted.RemoteAddr().String() == dialled.LocalAddr().String() {
			return dialled.(Conn), accepted, nil
		}
		_ = accepted.Close() // another program connected first
	}
}

// Conns is the set of open side connections of one session. The zero value is an empty set.
type Conns struct {
	mu    sync.Mutex
	open  map[*sideConn]struct{}
	ended bool
}

// Add keeps c in the set until it is closed. Use the returned connection instead of c.
func (s *Conns) Add(c Conn) Conn {
	side := &sideConn{Conn: c, set: s, closed: make(chan struct{})}

	s.mu.Lock()
	if s.open == nil {
		s.open = map[*sideConn]struct{}{}
	}
	s.open[side] = struct{}{}
	ended := s.ended
	s.mu.Unlock()

	if ended {
		Reset(side)
	}
	return side
}

// Len returns the number of open connections.
func (s *Conns) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}

// Reset aborts all open connections, and any that are added later.
func (s *Conns) Reset() {
	s.mu.Lock()
	open := s.open
	s.open = nil
	s.ended = true
	s.mu.Unlock()

	for side := range open {
		Reset(side)
	}
}

// sideConn is a connection that removes itself from its set when it is closed.
type sideConn struct {
	Conn
	set    *Conns
	once   sync.Once
	closed chan struct{}
}

func (c *sideConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	c.set.mu.Lock()
	delete(c.set.open, c)
	c.set.mu.Unlock()
	return c.Conn.Close()
}

// unwrapSocket returns the socket below c, which the kernel can splice. For a side connection it
// also returns a channel that is closed when the connection is.
func unwrapSocket(c io.ReadWriteCloser) (io.ReadWriteCloser, <-chan struct{}) {
	if side, ok := c.(*sideConn); ok {
		return side.Conn, side.closed
	}
	return c, nil
}

// Reset aborts c, so that its peer does not mistake the data received so far for the whole.
func Reset(c io.ReadWriteCloser) {
	socket, _ := unwrapSocket(c)
	if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	_ = c.Close()
}

// Join copies between a and b until both directions have ended, and closes both. The end of one
// direction is passed on by CloseWrite, if the destination has that method. A failure resets both.
// Join does not wait for a Read that Close cannot interrupt, such as a read of standard input.
func Join(a, b io.ReadWriteCloser) error {
	socketA, closedA := unwrapSocket(a)
	socketB, closedB := unwrapSocket(b)

	done := make(chan error, 2)
	go func() { done <- copyAndCloseWrite(socketA, socketB) }() // both end when a and b are closed
	go func() { done <- copyAndCloseWrite(socketB, socketA) }()

	for range 2 {
		err := ErrLost // remains if a side connection is closed from outside, as by the session's end
		select {
		case err = <-done:
		case <-closedA:
		case <-closedB:
		}
		if err != nil {
			Reset(a)
			Reset(b)
			return err
		}
	}

	_ = a.Close()
	_ = b.Close()
	return nil
}

func copyAndCloseWrite(to io.Writer, from io.Reader) error {
	if _, err := io.Copy(to, from); err != nil {
		return err
	}
	if half, ok := to.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // the other direction finds out whether its peer is gone
	}
	return nil
}
