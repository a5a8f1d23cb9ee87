package turnserver

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"
)

const (
	// maxFrame is the size of the largest message, in bytes. WebRTC's packets have about 1,200
	// bytes.
	maxFrame = 1600
	// streamTimeout bounds each write to a TCP connection, and the time until a new connection must
	// have made an allocation.
	streamTimeout = 10 * time.Second

	stunHeaderSize    = 20
	channelHeaderSize = 4
)

var errLargeFrame = errors.New("the TURN message is too large")

// ServeTCP answers TURN on conn until the connection or ctx ends, and then closes conn.
func (s *Server) ServeTCP(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	remoteAddr := conn.RemoteAddr().String()
	framed := &stream{Conn: conn, reader: bufio.NewReader(conn), cancel: cancel}
	s.mu.Lock()
	listener := s.listener
	if listener == nil {
		s.mu.Unlock()
		return net.ErrClosed
	}
	s.streams[remoteAddr] = framed
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.streams, remoteAddr)
	}()

	_ = conn.SetReadDeadline(time.Now().Add(streamTimeout))
	if err := listener.Deliver(ctx, framed); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// setStreamDeadline sets the read deadline of the TCP connection from an address, if there is such
// a connection.
func (s *Server) setStreamDeadline(from net.Addr, deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn := s.streams[from.String()]; conn != nil && from.Network() == "tcp" {
		_ = conn.SetReadDeadline(deadline)
	}
}

// stream wraps a TCP connection so that each Read returns one whole message. The TURN library's own
// framing recurses for each partial read, so a message that arrived byte by byte would take
// megabytes of stack.
type stream struct {
	net.Conn
	reader *bufio.Reader
	// cancel makes ServeTCP close the connection.
	cancel func()
}

func (c *stream) Read(buffer []byte) (int, error) {
	header, err := c.reader.Peek(channelHeaderSize)
	if err != nil {
		return 0, err
	}

	// Both kinds of message, STUN and ChannelData, give the length of their body in the third and
	// fourth bytes.
	length := int(binary.BigEndian.Uint16(header[2:]))
	size := stunHeaderSize + length
	if header[0] >= 0x40 { // ChannelData, which is padded to four bytes (RFC 8656, section 12.5)
		size = channelHeaderSize + (length+3)&^3
	}

	if size > len(buffer) {
		return 0, errLargeFrame
	}
	return io.ReadFull(c.reader, buffer[:size])
}

func (c *stream) Write(frame []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(streamTimeout))
	n, err := c.Conn.Write(frame)
	// End the connection after a failed write. The library would otherwise keep writing after half
	// a message.
	if err != nil {
		c.cancel()
	}
	return n, err
}

func (c *stream) Close() error {
	c.cancel()
	return nil
}
