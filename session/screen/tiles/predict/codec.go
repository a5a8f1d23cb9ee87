package predict

import (
	"errors"
	"fmt"
	"image"
	"slices"
)

// MaxWidth is the width of the widest tile, in pixels.
const MaxWidth = 64

// Encoder encodes frames, each by Begin, any number of AddTile calls, and Finish. The zero value is
// ready for use.
type Encoder struct{ model model }

// Begin begins a frame, which overwrites buffer.
func (e *Encoder) Begin(buffer []byte) {
	e.model.coder = rangeCoder{width: fullRange, bytes: buffer[:0]}
}

// AddTile encodes a tile's pixels, R G B 255 row by row. width is between 1 and MaxWidth.
func (e *Encoder) AddTile(pixels []byte, width int) { e.model.codeTile(pixels, width) }

// Len returns how many bytes the frame would have if it ended now.
func (e *Encoder) Len() int { return len(e.model.coder.bytes) + codeBytes }

// Finish returns the encoded frame.
func (e *Encoder) Finish() []byte {
	e.model.coder.shiftCode()
	return e.model.coder.bytes
}

// Decoder decodes the frames of one Encoder. The zero value is ready for use.
type Decoder struct{ model model }

// Decode appends the pixels of a frame with the given tiles to pixels. The caller bounds the tiles'
// area, and none may be empty. After an error the Decoder's later results are meaningless.
func (d *Decoder) Decode(pixels, frame []byte, tiles []image.Rectangle) ([]byte, error) {
	coder := &d.model.coder
	*coder = rangeCoder{isDecoder: true, bytes: frame}
	coder.shiftCode()

	for _, t := range tiles {
		if t.Dx() > MaxWidth {
			return nil, fmt.Errorf("a tile that is %d pixels wide", t.Dx())
		}

		start := len(pixels)
		size := 4 * t.Dx() * t.Dy()
		pixels = slices.Grow(pixels, size)[:start+size]
		d.model.codeTile(pixels[start:], t.Dx())
	}

	if coder.read != len(frame) {
		return nil, errors.New("the frame does not end with its last pixel")
	}
	return pixels, nil
}
