package tiles

import (
	"encoding/binary"
	"errors"
	"image"
)

// ErrFrame is wrapped by every error that rejects a frame.
var ErrFrame = errors.New("frame not acceptable")

// Codecs of a frame. CodecZstd and CodecPredicted hold tiles, and the others video.
const (
	CodecZstd      = 0
	CodecVP9       = 1
	CodecAV1       = 2
	CodecPredicted = 3
)

// Complete is the flag of a frame after which the picture is whole and
// without loss.
const Complete = 1

// Move copies a rectangle of the picture to another position, as after scrolling.
type Move struct {
	From image.Rectangle
	To   image.Point // the destination's upper left corner
}

// Frame is one update of the viewer's picture: rectangles to copy, and then tiles to paint.
type Frame struct {
	// Number counts up by 1, from 1 on.
	Number uint32
	// Time is when the pixels were grabbed, in ms since the session's start.
	Time   uint32
	Codec  byte
	Flags  byte
	Copies []Move
	Tiles  []image.Rectangle
	// Raw is the decompressed size of Body, in bytes.
	Raw  int
	Body []byte
}

// IsVideo reports whether the frame holds a video codec's packet instead of lossless tiles.
func (f Frame) IsVideo() bool { return f.Codec == CodecVP9 || f.Codec == CodecAV1 }

// Target returns the destination rectangle.
func (m Move) Target() image.Rectangle { return m.From.Sub(m.From.Min).Add(m.To) }

// appendHeader appends the wire form of everything except the body.
func (f Frame) appendHeader(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint32(b, f.Number)
	b = le.AppendUint32(b, f.Time)
	b = append(b, f.Codec, f.Flags)
	b = le.AppendUint16(b, uint16(len(f.Copies))) // bounded by the encoder
	b = le.AppendUint16(b, uint16(len(f.Tiles)))  // bounded by the encoder
	b = le.AppendUint32(b, uint32(f.Raw))         // bounded by the encoder

	for _, m := range f.Copies {
		b = appendBox(b, m.From)
		b = appendPoint(b, m.To.X, m.To.Y)
	}
	for _, t := range f.Tiles {
		b = appendBox(b, t)
	}
	return b
}

func appendBox(b []byte, r image.Rectangle) []byte {
	return appendPoint(appendPoint(b, r.Min.X, r.Min.Y), r.Dx(), r.Dy())
}

func appendPoint(b []byte, x, y int) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(x))
	return binary.LittleEndian.AppendUint16(b, uint16(y))
}
