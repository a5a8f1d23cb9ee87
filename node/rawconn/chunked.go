package rawconn

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
)

const (
	chunkHeader = 4
	maxChunk    = 256 << 10
)

// chunkedConn adds CloseWrite to a connection that cannot be half-closed, such as a Windows named
// pipe. Each write is prefixed with its length, and a length of zero marks the end. Both sides have
// to use it.
type chunkedConn struct {
	net.Conn

	readMu    sync.Mutex
	header    []byte // the part of a header that was read before a deadline interrupted
	remaining uint32 // unread bytes of the current chunk
	ended     bool

	writeMu  sync.Mutex
	chunk    []byte
	writeErr error // sticky, since nothing may follow the end or a partial chunk
}

func (c *chunkedConn) Read(p []byte) (int, error) {
	c.readMu.Lock()
	defer c.readMu.Unlock()

	for c.remaining == 0 {
		if c.ended {
			return 0, io.EOF
		}

		var rest [chunkHeader]byte
		n, err := c.Conn.Read(rest[len(c.header):])
		c.header = append(c.header, rest[len(c.header):][:n]...)
		if len(c.header) == chunkHeader {
			c.remaining = binary.BigEndian.Uint32(c.header)
			c.header = c.header[:0]
			c.ended = c.remaining == 0
		} else if err != nil {
			return 0, err
		}
	}

	n, err := c.Conn.Read(p[:min(len(p), int(min(c.remaining, maxChunk)))])
	c.remaining -= uint32(n)
	if c.remaining > 0 && errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (c *chunkedConn) Write(p []byte) (n int, err error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()

	for n < len(p) {
		data := p[n:min(n+maxChunk, len(p))]
		if err := c.writeChunk(data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

func (c *chunkedConn) CloseWrite() error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	err := c.writeChunk(nil)
	c.writeErr = io.ErrClosedPipe
	return err
}

func (c *chunkedConn) writeChunk(data []byte) error {
	if c.writeErr == nil {
		c.chunk = append(binary.BigEndian.AppendUint32(c.chunk[:0], uint32(len(data))), data...)
		_, c.writeErr = c.Conn.Write(c.chunk)
	}
	return c.writeErr
}
