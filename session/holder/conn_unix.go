//go:build unix

package holder

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// greeting is the holder's first message. Its number changes when a node could
	// no longer use a holder of an earlier version.
	greeting   = "warren holder 1"
	maxMessage = 1 << 20
	// maxBacklog is more than a terminal's flow control lets pile up.
	maxBacklog = 4 << 20
	// lingerTime is how long Close waits for the backlog to be read.
	lingerTime = 500 * time.Millisecond
)

// Conn carries messages, each behind its length, between node and holder. One
// goroutine receives; any may send.
type Conn struct {
	socket   *net.UnixConn
	raw      syscall.RawConn
	reader   *bufio.Reader
	received []byte

	mu      sync.Mutex
	backlog []byte
	flushed chan struct{} // not nil while a goroutine writes the backlog
}

func newConn(socket *net.UnixConn) (*Conn, error) {
	trusted := false
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { trusted = sameUser(fd) })
	}
	if !trusted {
		return nil, errors.Join(errors.New("node and holder run as different users"), err, socket.Close())
	}
	return &Conn{socket: socket, raw: raw, reader: bufio.NewReaderSize(socket, 32<<10)}, nil
}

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

// Send writes a message, or queues it if the socket is full. A broken connection
// shows in Receive.
func (c *Conn) Send(message []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.backlog) > maxBacklog {
		_ = c.socket.Close()
		return
	}
	c.backlog = append(binary.BigEndian.AppendUint32(c.backlog, uint32(len(message))), message...)
	if c.flushed != nil {
		return
	}
	n := 0
	_ = c.raw.Control(func(fd uintptr) { n, _ = syscall.Write(int(fd), c.backlog) })
	if n == len(c.backlog) {
		c.backlog = c.backlog[:0]
		return
	}
	c.backlog, c.flushed = c.backlog[max(n, 0):], make(chan struct{})
	go c.flush() // Close waits for it
}

func (c *Conn) flush() {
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

// Close gives the other side a moment to read what is queued.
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
