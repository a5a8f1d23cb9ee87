package tiles

import (
	"fmt"
	"image"
)

// unknownMark in a pixel's fourth byte means that the viewer's pixel may differ from the encoder's
// copy. If a display server happens to use the same byte, some pixels are sent twice. If it uses
// the byte everywhere, only a different colour reveals a forgotten pixel, so colourOffset is added
// to the colours too. The offset is odd, so that repeated additions do not soon restore a colour.
const (
	unknownMark  = 0x5a
	colourOffset = 0x35
)

// Forget marks the viewer's pixels in r as unknown, because video paints over them. When r is added
// again, all of it is sent.
func (e *Encoder) Forget(r image.Rectangle) {
	r = r.Intersect(image.Rectangle{Max: e.size})
	for y := r.Min.Y; y < r.Max.Y; y++ {
		row := e.previous[y*e.stride+4*r.Min.X : y*e.stride+4*r.Max.X]
		for x := 0; x < len(row); x += 4 {
			row[x] += colourOffset
			row[x+1] += colourOffset
			row[x+2] += colourOffset
			row[x+3] = unknownMark
		}
	}
	e.completeSent = false
}

// Video wraps a video codec's packet, which paints r, in a frame. The frame is valid until the next
// frame is made.
func (e *Encoder) Video(time uint32, codec byte, r image.Rectangle, key bool, packet []byte) ([]byte, error) {
	f := &e.frame
	f.Number++
	f.Time = time
	f.Codec = codec
	f.Flags = 0
	f.Copies = f.Copies[:0]
	f.Tiles = append(f.Tiles[:0], r)
	f.Raw = 1 + len(packet)
	e.out = f.appendHeader(e.out[:0])

	flags := byte(0)
	if key {
		flags = 1
	}
	e.out = append(append(e.out, flags), packet...)
	if len(e.out) > MaxFrame {
		return nil, fmt.Errorf("%d bytes: %w", len(e.out), ErrFrame)
	}
	return e.out, nil
}
