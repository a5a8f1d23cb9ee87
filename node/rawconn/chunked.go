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

// chunked gives a connection whose directions cannot end separately, a named pipe of
// Windows, that ability. Each write goes behind its length, and a length of zero is
// the end. Both sides have to use it.
type chunked struct {
	net.Conn

	reading sync.Mutex
	header  []byte // as much of it as a deadline has let through
	left    uint32 // of the chunk being read
	ended   bool

	writing sync.Mutex
	chunk   []byte
	broken  error // nothing may follow the end, or half a chunk
}

func (c *chunked) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	for c.left == 0 {
		if c.ended {
			return 0, io.EOF
		}
		var rest [chunkHeader]byte
		n, err := c.Conn.Read(rest[len(c.header):])
		if c.header = append(c.header, rest[len(c.header):][:n]...); len(c.header) == chunkHeader {
			c.left = binary.BigEndian.Uint32(c.header)
			c.header = c.header[:0]
			c.ended = c.left == 0
		} else if err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Read(p[:min(len(p), int(min(c.left, maxChunk)))])
	if c.left -= uint32(n); c.left > 0 && errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (c *chunked) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for n < len(p) {
		data := p[n:min(n+maxChunk, len(p))]
		if err := c.send(data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

func (c *chunked) CloseWrite() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	err := c.send(nil)
	c.broken = io.ErrClosedPipe
	return err
}

func (c *chunked) send(data []byte) error {
	if c.broken == nil {
		c.chunk = append(binary.BigEndian.AppendUint32(c.chunk[:0], uint32(len(data))), data...)
		_, c.broken = c.Conn.Write(c.chunk)
	}
	return c.broken
}
