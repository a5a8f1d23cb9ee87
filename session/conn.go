package session

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
)

// MaxLabel bounds the label of a side connection, in bytes.
const MaxLabel = 512

// Conn is a connection whose two directions end separately.
type Conn interface {
	net.Conn
	CloseWrite() error
}

// ConnPair gives both ends of a new TCP connection on loopback.
func ConnPair(ctx context.Context) (Conn, Conn, error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	near, err := new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	for {
		far, err := l.AcceptTCP()
		if err != nil {
			return nil, nil, errors.Join(err, near.Close())
		}
		if far.RemoteAddr().String() == near.LocalAddr().String() {
			return near.(Conn), far, nil
		}
		_ = far.Close() // another program was quicker
	}
}

// Conns are the open side connections of one session. The zero value is empty.
type Conns struct {
	mu    sync.Mutex
	open  map[*sideConn]struct{}
	ended bool
}

// Add makes c one of them until it is closed. Use what it returns in c's place.
func (s *Conns) Add(c Conn) Conn {
	side := &sideConn{Conn: c, of: s, closed: make(chan struct{})}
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

// Len is how many are open.
func (s *Conns) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}

// Reset breaks off all of them, and any that are added later.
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

type sideConn struct {
	Conn
	of     *Conns
	once   sync.Once
	closed chan struct{}
}

func (c *sideConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	c.of.mu.Lock()
	delete(c.of.open, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// bare is the socket below c, which the kernel can splice, and for a side
// connection a channel that is closed with it.
func bare(c io.ReadWriteCloser) (io.ReadWriteCloser, <-chan struct{}) {
	if side, ok := c.(*sideConn); ok {
		return side.Conn, side.closed
	}
	return c, nil
}

// Reset closes c so that its peer does not take what it has got for all.
func Reset(c io.ReadWriteCloser) {
	socket, _ := bare(c)
	if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	_ = c.Close()
}

// Join copies between a and b until both directions have ended, and closes both.
// The end of one direction is passed on by CloseWrite, where there is one. A
// failure resets both, and Join does not wait for a Read that Close cannot
// interrupt, as of standard input.
func Join(a, b io.ReadWriteCloser) error {
	socketA, closedA := bare(a)
	socketB, closedB := bare(b)
	done := make(chan error, 2)
	go func() { done <- pour(socketA, socketB) }() // both end when a and b are closed
	go func() { done <- pour(socketB, socketA) }()
	for range 2 {
		err := ErrLost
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
	_, _ = a.Close(), b.Close()
	return nil
}

func pour(to io.Writer, from io.Reader) error {
	if _, err := io.Copy(to, from); err != nil {
		return err
	}
	if half, ok := to.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // the other direction finds out whether its peer is gone
	}
	return nil
}
