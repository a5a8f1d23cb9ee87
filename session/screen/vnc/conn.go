package vnc

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"image"
	"io"
	"net"
	"time"

	"warren/internal/safetext"
	"warren/session/screen"
	"warren/session/screen/words"
)

const (
	// readTimeout is how long a server may be silent while more bytes are expected. Some servers
	// ask their user before they accept a connection.
	readTimeout  = 30 * time.Second
	writeTimeout = 5 * time.Second
	// maxString limits a desktop's name and the reason for a refusal, in bytes.
	maxString = 4 << 10
)

// Messages to the server (RFC 6143 section 7.5).
const (
	setPixelFormat byte = 0
	setEncodings   byte = 2
	updateRequest  byte = 3
	keyEvent       byte = 4
	pointerEvent   byte = 5
	clientCutText  byte = 6
	setDesktopSize byte = 251
)

// conn reads and writes the data types of RFB, the VNC protocol. One goroutine reads, and any may
// send. err keeps the first failure, after which all reads return zeros.
type conn struct {
	raw net.Conn
	in  *bufio.Reader
	err error
}

func newConn(raw net.Conn) *conn { return &conn{raw: raw, in: bufio.NewReaderSize(raw, 64<<10)} }

// recordError stores err, which may be nil, unless an earlier error is stored.
func (c *conn) recordError(err error) {
	if c.err == nil {
		c.err = err
	}
}

// failProtocol fails the connection for something that RFB does not allow.
func (c *conn) failProtocol(format string, args ...any) {
	c.recordError(screen.Denied(words.VNCProtocol.Say(fmt.Sprintf(format, args...))))
}

// asGone turns an I/O error into a screen.ErrGone. It returns nil for nil.
func asGone(err error) error {
	if err == nil {
		return nil
	}
	// err is not wrapped, because a session takes io.EOF for the viewer's orderly end.
	return fmt.Errorf("%w: %s", screen.ErrGone, err.Error())
}

// awaitMessage waits for the next message, without a timeout.
func (c *conn) awaitMessage() {
	_ = c.raw.SetReadDeadline(time.Time{})
	_, err := c.in.Peek(1)
	c.recordError(asGone(err))
}

func (c *conn) readFull(b []byte) []byte {
	if c.err == nil {
		if c.in.Buffered() < len(b) {
			_ = c.raw.SetReadDeadline(time.Now().Add(readTimeout))
		}
		_, err := io.ReadFull(c.in, b)
		c.recordError(asGone(err))
	}

	if c.err != nil {
		clear(b)
	}
	return b
}

func (c *conn) readBytes(n int) []byte { return c.readFull(make([]byte, n)) }
func (c *conn) readUint8() int         { return int(c.readBytes(1)[0]) }
func (c *conn) readUint16() int        { return int(binary.BigEndian.Uint16(c.readBytes(2))) }
func (c *conn) readUint32() uint32     { return binary.BigEndian.Uint32(c.readBytes(4)) }
func (c *conn) readPoint() image.Point { return image.Pt(c.readUint16(), c.readUint16()) }

func (c *conn) skip(n int) {
	for b := make([]byte, min(n, 4<<10)); n > 0 && c.err == nil; n -= len(b) {
		c.readFull(b[:min(n, len(b))])
	}
}

// readString reads a length-prefixed string, and drops its unprintable characters.
func (c *conn) readString() string {
	n := c.readUint32()
	if n > maxString {
		c.failProtocol("a text of %d bytes", n)
		return ""
	}

	return safetext.Printable(string(c.readBytes(int(n))), -1)
}

// send writes one message of fixed-size values and slices of them.
func (c *conn) send(fields ...any) error {
	_ = c.raw.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := c.raw.Write(encodeFields(fields...))
	if err != nil {
		_ = c.raw.Close() // a partial message may have been sent
	}
	return asGone(err)
}

func encodeFields(fields ...any) (out []byte) {
	for _, f := range fields {
		if p, ok := f.(image.Point); ok {
			f = []uint16{uint16(p.X), uint16(p.Y)}
		}
		out, _ = binary.Append(out, binary.BigEndian, f) // fails for other types only
	}
	return out
}
