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
	// maxFrame bounds a message, in bytes. WebRTC's packets have about 1,200.
	maxFrame = 1600
	// streamTimeout bounds the wait for a connection's allocation, and each write.
	streamTimeout = 10 * time.Second

	stunHeader    = 20
	channelHeader = 4
)

var errLargeFrame = errors.New("the TURN message is too large")

// ServeTCP answers TURN on a connection until that or ctx ends, and closes it.
func (s *Server) ServeTCP(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from := conn.RemoteAddr().String()
	framed := &stream{Conn: conn, reader: bufio.NewReader(conn), end: cancel}
	s.mu.Lock()
	arrivals := s.arrivals
	if arrivals == nil {
		s.mu.Unlock()
		return net.ErrClosed
	}
	s.streams[from] = framed
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.streams, from)
	}()
	_ = conn.SetReadDeadline(time.Now().Add(streamTimeout))
	if err := arrivals.Deliver(ctx, framed); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// setDeadline says when the TCP connection from an address ends, if there is one.
func (s *Server) setDeadline(from net.Addr, deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn := s.streams[from.String()]; conn != nil && from.Network() == "tcp" {
		_ = conn.SetReadDeadline(deadline)
	}
}

// stream gives the library one whole message with each Read. The library's framing recurses for
// each partial read, so a message that came byte by byte would take megabytes of stack.
type stream struct {
	net.Conn
	reader *bufio.Reader
	end    func()
}

func (c *stream) Read(buffer []byte) (int, error) {
	header, err := c.reader.Peek(channelHeader)
	if err != nil {
		return 0, err
	}
	length := int(binary.BigEndian.Uint16(header[2:]))
	size := stunHeader + length
	if header[0] >= 0x40 { // ChannelData, which is padded to four bytes (RFC 8656, section 12.5)
		size = channelHeader + (length+3)&^3
	}
	if size > len(buffer) {
		return 0, errLargeFrame
	}
	return io.ReadFull(c.reader, buffer[:size])
}

func (c *stream) Write(frame []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(streamTimeout))
	n, err := c.Conn.Write(frame)
	if err != nil { // the library would go on writing behind half a message
		c.end()
	}
	return n, err
}

func (c *stream) Close() error {
	c.end()
	return nil
}
