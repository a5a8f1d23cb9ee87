package holder

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	maxMessage = 1 << 20
	// maxBacklog is more than a terminal's flow control lets pile up.
	maxBacklog = 4 << 20
	// lingerTime is how long Close waits for the backlog to be read.
	lingerTime = 500 * time.Millisecond
)

// Handler serves one connection. The holder keeps running as long as any call lasts, which may be
// longer than the connection. A Handler must close c, and return soon after ctx ends.
type Handler func(ctx context.Context, c *Conn)

// Conn carries length-prefixed messages between the node and the holder, the process that keeps
// terminals alive while the node restarts. One goroutine receives; any goroutine may send.
type Conn struct {
	socket   socket
	reader   *bufio.Reader
	received []byte

	mu      sync.Mutex
	backlog []byte
	flushed chan struct{} // not nil while a goroutine writes the backlog
}

// socket is the Unix socket or named pipe under a Conn.
type socket interface {
	net.Conn
	CloseWrite() error
	// writeNow writes as much as it can without waiting.
	writeNow(p []byte) int
}

func connOver(s socket) *Conn { return &Conn{socket: s, reader: bufio.NewReaderSize(s, 32<<10)} }

// Receive waits for a message, which is valid until the next call.
func (c *Conn) Receive() ([]byte, error) {
	header, err := c.reader.Peek(4)
	if err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(header)
	if n > maxMessage {
		return nil, fmt.Errorf("message of %d bytes", n)
	}

	c.received = slices.Grow(c.received[:0], 4+int(n))[:4+n]
	_, err = io.ReadFull(c.reader, c.received)
	return c.received[4:], err
}

// Send writes a message, or queues it if the socket is full. It never blocks. Receive reports a
// broken connection.
func (c *Conn) Send(message []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.backlog) > maxBacklog { // the other side has stopped reading
		_ = c.socket.Close()
		return
	}

	c.backlog = append(binary.BigEndian.AppendUint32(c.backlog, uint32(len(message))), message...)
	if c.flushed != nil { // flushBacklog is running, and will write it
		return
	}

	n := c.socket.writeNow(c.backlog)
	if n == len(c.backlog) {
		c.backlog = c.backlog[:0]
		return
	}

	c.backlog = c.backlog[n:]
	c.flushed = make(chan struct{})
	go c.flushBacklog() // Close waits for it
}

func (c *Conn) flushBacklog() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.backlog) > 0 {
		next := c.backlog
		c.backlog = nil
		c.mu.Unlock()
		if _, err := c.socket.Write(next); err != nil {
			_ = c.socket.CloseWrite() // nothing may follow half a message
		}
		c.mu.Lock()
	}

	close(c.flushed)
	c.flushed = nil
}

// Interrupt makes Receive fail instead of waiting, now and later.
func (c *Conn) Interrupt() { _ = c.socket.SetReadDeadline(time.Now()) }

// Close gives the other side up to lingerTime to read the backlog, and closes the connection.
func (c *Conn) Close() error {
	c.mu.Lock()
	flushed := c.flushed
	c.mu.Unlock()

	if flushed != nil {
		_ = c.socket.SetWriteDeadline(time.Now().Add(lingerTime))
		<-flushed
	}
	return c.socket.Close()
}
