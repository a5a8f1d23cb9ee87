package wire

import (
	"encoding/binary"
	"errors"
	"os"

	"warren/session/screen/wayland/internal/fdconn"
)

var errShort = errors.New("a Wayland event is shorter than its arguments")

// Event is a message from the compositor. Its methods read the arguments in order. An argument
// that is missing reads as zero, and ends the connection once the handler has returned.
type Event struct {
	Opcode uint16

	body   []byte
	socket *fdconn.Conn
	err    error
}

// Uint reads a uint, an object or a new_id.
func (e *Event) Uint() uint32 {
	if len(e.body) < 4 {
		e.err = errShort
		return 0
	}

	v := binary.NativeEndian.Uint32(e.body)
	e.body = e.body[4:]
	return v
}

// Int reads an int.
func (e *Event) Int() int { return int(int32(e.Uint())) }

// Text reads a string.
func (e *Event) Text() string {
	withNUL := int(e.Uint())
	if withNUL == 0 {
		return ""
	}
	if withNUL < 0 || alignTo4(withNUL) > len(e.body) {
		e.err = errShort
		return ""
	}

	text := string(e.body[:withNUL-1])
	e.body = e.body[alignTo4(withNUL):]
	return text
}

// File reads an fd, which the caller closes. It returns nil if no file has arrived.
func (e *Event) File() *os.File {
	f, err := e.socket.File()
	if err != nil {
		e.err = err
	}
	return f
}

func alignTo4(n int) int { return (n + 3) &^ 3 }
