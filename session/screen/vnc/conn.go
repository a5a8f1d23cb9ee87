package vnc

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"image"
	"io"
	"net"
	"strings"
	"time"
	"unicode"

	"warren/session/screen"
	"warren/session/screen/words"
)

const (
	// readTimeout is how long a server may be silent when it owes more bytes. Some ask
	// their user before they accept a connection.
	readTimeout  = 30 * time.Second
	writeTimeout = 5 * time.Second
	// maxString bounds a desktop's name and the reason of a refusal, in bytes.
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

// conn reads and writes RFB's types. One goroutine reads, any may send. After the first
// failure, which err keeps, all reads give zeros.
type conn struct {
	raw net.Conn
	in  *bufio.Reader
	err error
}

func newConn(raw net.Conn) *conn { return &conn{raw: raw, in: bufio.NewReaderSize(raw, 64<<10)} }

func (c *conn) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// violation fails the connection for something that RFB does not allow.
func (c *conn) violation(format string, args ...any) {
	c.fail(screen.Denied(words.VNCProtocol.Say(fmt.Sprintf(format, args...))))
}

func gone(err error) error {
	if err == nil {
		return nil
	}
	// Not wrapped: to a session, io.EOF is the viewer's orderly end.
	return fmt.Errorf("%w: %s", screen.ErrGone, err.Error())
}

// await waits for the next message for as long as it takes.
func (c *conn) await() {
	_ = c.raw.SetReadDeadline(time.Time{})
	_, err := c.in.Peek(1)
	c.fail(gone(err))
}

func (c *conn) fill(b []byte) []byte {
	if c.err == nil {
		if c.in.Buffered() < len(b) {
			_ = c.raw.SetReadDeadline(time.Now().Add(readTimeout))
		}
		_, err := io.ReadFull(c.in, b)
		c.fail(gone(err))
	}
	if c.err != nil {
		clear(b)
	}
	return b
}

func (c *conn) bytes(n int) []byte { return c.fill(make([]byte, n)) }
func (c *conn) u8() int            { return int(c.bytes(1)[0]) }
func (c *conn) u16() int           { return int(binary.BigEndian.Uint16(c.bytes(2))) }
func (c *conn) u32() uint32        { return binary.BigEndian.Uint32(c.bytes(4)) }
func (c *conn) point() image.Point { return image.Pt(c.u16(), c.u16()) }

func (c *conn) skip(n int) {
	for b := make([]byte, min(n, 4<<10)); n > 0 && c.err == nil; n -= len(b) {
		c.fill(b[:min(n, len(b))])
	}
}

// text reads a string with its length, and keeps what can be printed.
func (c *conn) text() string {
	n := c.u32()
	if n > maxString {
		c.violation("a text of %d bytes", n)
		return ""
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, string(c.bytes(int(n))))
}

// send writes one message of fixed-size values and slices of them.
func (c *conn) send(fields ...any) error {
	_ = c.raw.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := c.raw.Write(encode(fields...))
	if err != nil {
		_ = c.raw.Close() // half a message may be out
	}
	return gone(err)
}

func encode(fields ...any) (out []byte) {
	for _, f := range fields {
		if p, ok := f.(image.Point); ok {
			f = []uint16{uint16(p.X), uint16(p.Y)}
		}
		out, _ = binary.Append(out, binary.BigEndian, f) // fails for other types only
	}
	return out
}
