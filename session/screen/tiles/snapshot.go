package tiles

import (
	"encoding/binary"
	"image"
	"iter"
)

// Snapshot yields frames that paint the viewer's whole picture, with videoRegion left black. Each
// frame is valid until the next. The frames are not sent to the viewer, and have no numbers.
func (e *Encoder) Snapshot(videoRegion image.Rectangle) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		le := binary.LittleEndian
		rows := max(1, zstdWindow/e.stride)
		pixels := make([]byte, rows*e.stride)
		var frame []byte

		for top := 0; top < e.size.Y; top += rows {
			band := image.Rect(0, top, e.size.X, min(top+rows, e.size.Y))
			seen := e.previous[band.Min.Y*e.stride : band.Max.Y*e.stride]
			for i := 0; i < len(seen); i += 4 {
				le.PutUint32(pixels[i:], toRGBA(le.Uint32(seen[i:])))
			}

			black := videoRegion.Intersect(band)
			for y := black.Min.Y; y < black.Max.Y; y++ {
				for x := black.Min.X; x < black.Max.X; x++ {
					le.PutUint32(pixels[(y-top)*e.stride+4*x:], toRGBA(0))
				}
			}

			frame = Frame{Tiles: []image.Rectangle{band}, Raw: len(seen)}.appendHeader(frame[:0])
			frame = e.zstd.EncodeAll(pixels[:len(seen)], frame)
			if !yield(frame) {
				return
			}
		}
	}
}

// StandaloneFrame returns the last frame in a form that can be decoded without the
// predicted frames before it. The result is valid until the next frame is made.
func (e *Encoder) StandaloneFrame() []byte {
	if e.frame.Codec != CodecPredicted {
		return e.out
	}

	f := e.frame
	f.Codec = CodecZstd
	e.compressed = f.appendHeader(e.compressed[:0])
	e.compressed = e.zstd.EncodeAll(e.rgba[:f.Raw], e.compressed)
	return e.compressed
}

// Pixels returns how many pixels the last frame moves, and how many it paints.
func (e *Encoder) Pixels() (moved, painted int) {
	for _, m := range e.frame.Copies {
		moved += m.From.Dx() * m.From.Dy()
	}
	for _, t := range e.frame.Tiles {
		painted += t.Dx() * t.Dy()
	}
	return moved, painted
}
