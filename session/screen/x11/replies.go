//go:build linux

package x11

import (
	"encoding/binary"
	"fmt"
	"image"

	"github.com/jezek/xgb/xproto"
)

// For three replies, the X client library xgb allocates memory by a 32-bit count, or a product,
// before it checks how many bytes have arrived. A malicious server could crash the process that
// way, so this file parses these replies itself and checks their length first.

// Sizes within replies, in bytes, and the requests' opcodes.
const (
	replyHeaderSize   = 32
	randrGetMonitors  = 42
	fixesCursorImage  = 4
	coreGetProperty   = 20
	monitorSize       = 24
	maxMonitorOutputs = 1 << 10
)

// roundTrip sends a request and returns its reply, which has at least minSize bytes.
func (l *link) roundTrip(request []byte, minSize int) ([]byte, error) {
	const checked, expectsReply = true, true
	cookie := l.NewCookie(checked, expectsReply)
	l.NewRequest(request, cookie)
	reply, err := cookie.Reply()
	if err == nil && len(reply) < minSize {
		err = fmt.Errorf("a reply of %d bytes: %w", len(reply), errServer)
	}
	return reply, err
}

// majorOpcode returns the opcode of an open extension.
func (l *link) majorOpcode(extension string) byte {
	l.ExtLock.RLock()
	defer l.ExtLock.RUnlock()
	return l.Extensions[extension]
}

// monitor is a monitor as RandR reports it.
type monitor struct {
	name    xproto.Atom
	primary bool
	bounds  image.Rectangle
}

// getMonitors asks RandR for the active monitors.
func (l *link) getMonitors() ([]monitor, error) {
	request := make([]byte, 12)
	request[0] = l.majorOpcode(extRandR)
	request[1] = randrGetMonitors
	binary.LittleEndian.PutUint16(request[2:], 3) // the length, in 4-byte words
	binary.LittleEndian.PutUint32(request[4:], uint32(l.screen.Root))
	request[8] = 1 // only active monitors

	reply, err := l.roundTrip(request, replyHeaderSize)
	if err != nil {
		return nil, err
	}
	return parseMonitors(reply)
}

func parseMonitors(reply []byte) (out []monitor, err error) {
	count := binary.LittleEndian.Uint32(reply[12:])
	rest := reply[replyHeaderSize:]
	for range count {
		if len(rest) < monitorSize {
			return nil, fmt.Errorf("%d monitors in %d bytes: %w", count, len(reply), errServer)
		}
		outputs := int(binary.LittleEndian.Uint16(rest[6:]))
		if outputs > maxMonitorOutputs || len(rest) < monitorSize+4*outputs {
			return nil, fmt.Errorf("a monitor of %d outputs: %w", outputs, errServer)
		}

		uint16At := func(at int) uint16 { return binary.LittleEndian.Uint16(rest[at:]) }
		out = append(out, monitor{
			name: xproto.Atom(binary.LittleEndian.Uint32(rest)), primary: rest[4] == 1,
			bounds: toRectangle(int16(uint16At(8)), int16(uint16At(10)), uint16At(12), uint16At(14)),
		})
		rest = rest[monitorSize+4*outputs:]
	}
	return out, nil
}

// property is the value of a window property.
type property struct {
	kind      xproto.Atom
	format    byte // bits per element
	value     []byte
	truncated bool // the value is longer than the requested limit
}

// takeProperty reads up to limit bytes of a property and deletes it.
func (l *link) takeProperty(window xproto.Window, name xproto.Atom, limit uint32) (property, error) {
	return l.getProperty(window, name, limit, 1)
}

// readProperty reads up to limit bytes of a property without deleting it.
func (l *link) readProperty(window xproto.Window, name xproto.Atom, limit uint32) (property, error) {
	return l.getProperty(window, name, limit, 0)
}

func (l *link) getProperty(window xproto.Window, name xproto.Atom, limit uint32, deletes byte) (property, error) {
	request := make([]byte, 24)
	request[0] = coreGetProperty
	request[1] = deletes
	binary.LittleEndian.PutUint16(request[2:], 6)
	binary.LittleEndian.PutUint32(request[4:], uint32(window))
	binary.LittleEndian.PutUint32(request[8:], uint32(name))
	binary.LittleEndian.PutUint32(request[12:], xproto.GetPropertyTypeAny)
	binary.LittleEndian.PutUint32(request[20:], limit/4)

	reply, err := l.roundTrip(request, replyHeaderSize)
	if err != nil {
		return property{}, err
	}
	return parseProperty(reply)
}

func parseProperty(reply []byte) (property, error) {
	length := uint64(binary.LittleEndian.Uint32(reply[16:])) * uint64(reply[1]/8)
	if length > uint64(len(reply)-replyHeaderSize) {
		return property{}, fmt.Errorf("a property of %d bytes in %d: %w", length, len(reply), errServer)
	}

	return property{
		kind: xproto.Atom(binary.LittleEndian.Uint32(reply[8:])), format: reply[1], value: reply[replyHeaderSize : replyHeaderSize+length],
		truncated: binary.LittleEndian.Uint32(reply[12:]) > 0,
	}, nil
}

// cursorImage is the pointer's shape, in premultiplied ARGB.
type cursorImage struct {
	serial    uint32
	size, hot image.Point
	argb      []uint32
}

// getCursor asks XFixes for the pointer's shape.
func (l *link) getCursor() (cursorImage, error) {
	request := make([]byte, 4)
	request[0] = l.majorOpcode(extFixes)
	request[1] = fixesCursorImage
	binary.LittleEndian.PutUint16(request[2:], 1)

	reply, err := l.roundTrip(request, replyHeaderSize)
	if err != nil {
		return cursorImage{}, err
	}
	return parseCursor(reply)
}

func parseCursor(reply []byte) (cursorImage, error) {
	uint16At := func(at int) int { return int(binary.LittleEndian.Uint16(reply[at:])) }
	c := cursorImage{
		serial: binary.LittleEndian.Uint32(reply[20:]),
		size:   image.Pt(uint16At(12), uint16At(14)), hot: image.Pt(uint16At(16), uint16At(18)),
	}

	pixels := reply[replyHeaderSize:]
	if 4*c.size.X*c.size.Y > len(pixels) {
		return cursorImage{}, fmt.Errorf("a cursor of %v in %d bytes: %w", c.size, len(reply), errServer)
	}
	for at := range c.size.X * c.size.Y {
		c.argb = append(c.argb, binary.LittleEndian.Uint32(pixels[4*at:]))
	}
	return c, nil
}
