package codec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"io"
	"strings"
	"time"
)

// The codec helper is a sandboxed child process that encodes video from a picture in shared memory.
// The messages on its pipes are little-endian, in the layouts of sandbox/main.c.
const (
	magic              = 0x31764377
	startSize          = 20
	responseHeaderSize = 16
	maxReason          = 256
)

// The kinds of response.
const (
	kindReady  = 'R' // the helper has started
	kindPacket = 'P' // the body is an encoded picture
	kindFailed = 'F' // the body is an error message
)

// confinement is the flags of a ready response, which say what confines the helper.
type confinement uint8

const (
	confinedBySeccomp confinement = 1 << iota
	confinedByLandlock
	confinedByUser // it does not run as root
)

// errMalformed reports a response that a working helper never sends.
var errMalformed = errors.New("the codec helper answered what makes no sense")

// response is one message from the helper.
type response struct {
	kind     byte
	flags    byte          // the confinement for kindReady; 1 marks a key frame for kindPacket
	quarters int           // the encoded size, in quarters of the width and height
	convert  time.Duration // spent on converting the colours
	encode   time.Duration // spent on encoding
	body     []byte
}

// startMessage returns the first message, which configures the helper.
func startMessage(o Options) []byte {
	size := o.codedSize()
	b := make([]byte, 0, startSize)
	b = binary.LittleEndian.AppendUint32(b, magic)
	b = append(b, byte(o.Codec), byte(o.Threads), 0, 0)
	for _, v := range []int{size.X, size.Y, o.Kbit} {
		b = binary.LittleEndian.AppendUint32(b, uint32(v))
	}
	return b
}

// encodeMessage returns the command to read the changed areas and encode the picture. at is the
// picture's timestamp, and key forces a key frame.
func encodeMessage(at time.Duration, key bool, changed []image.Rectangle) []byte {
	b := make([]byte, 0, 8+8*len(changed))
	b = append(b, 'E', 0)
	if key {
		b[1] = 1
	}

	b = binary.LittleEndian.AppendUint16(b, uint16(len(changed)))
	b = binary.LittleEndian.AppendUint32(b, uint32(at.Milliseconds()))
	for _, r := range changed {
		for _, v := range []int{r.Min.X, r.Min.Y, r.Dx(), r.Dy()} {
			b = binary.LittleEndian.AppendUint16(b, uint16(v))
		}
	}
	return b
}

// rateMessage returns the command to change the bit rate, in kbit/s.
func rateMessage(kbit int) []byte {
	return binary.LittleEndian.AppendUint32([]byte{'B', 0, 0, 0}, uint32(kbit))
}

// readResponse reads one response of at most limit bytes. It allocates for the bytes that arrive,
// not for the announced size.
func readResponse(from io.Reader, limit int) (response, error) {
	var head [responseHeaderSize]byte
	if _, err := io.ReadFull(from, head[:]); err != nil {
		return response{}, err
	}

	resp := response{
		kind: head[0], flags: head[1], quarters: int(binary.LittleEndian.Uint16(head[2:])),
		convert: time.Duration(binary.LittleEndian.Uint32(head[8:])) * time.Microsecond,
		encode:  time.Duration(binary.LittleEndian.Uint32(head[12:])) * time.Microsecond,
	}

	size := int64(binary.LittleEndian.Uint32(head[4:]))
	var maxSize int64
	switch resp.kind {
	case kindReady:
		maxSize = 0
	case kindPacket:
		maxSize = int64(limit)
	case kindFailed:
		maxSize = maxReason
	default:
		return response{}, errMalformed
	}

	badQuarters := resp.quarters > 4 || (resp.kind != kindPacket && resp.quarters > 0)
	badFlags := resp.kind == kindPacket && resp.flags > 1
	if size > maxSize || badQuarters || badFlags {
		return response{}, errMalformed
	}

	var body bytes.Buffer
	if n, err := io.CopyN(&body, from, size); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return response{}, fmt.Errorf("%d of %d bytes: %w", n, size, err)
	}
	resp.body = body.Bytes()
	return resp, nil
}

// failureReason returns a failed helper's message, reduced to printable ASCII.
func (resp response) failureReason() string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, string(resp.body))
}
