package tilestest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"slices"

	"github.com/klauspost/compress/zstd"

	"warren/session/screen/tiles"
	"warren/session/screen/tiles/predict"
)

// Decoder paints a remote desktop's frames onto a picture, as the browser does. A frame lists
// copies, which move rectangles within the picture, and then tiles, which are rectangles of new
// pixels. Its Body holds the tiles' compressed pixels, and Raw is their size before compression.
type Decoder struct {
	// Picture is what the frames so far have painted: R G B 255.
	Picture   *image.NRGBA
	zstd      *zstd.Decoder
	predictor *predict.Decoder // nil until a frame needs it
	raw       []byte
}

// NewDecoder makes a decoder for a picture of a size, which begins black.
func NewDecoder(size image.Point) (*Decoder, error) {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(tiles.MaxRaw), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, fmt.Errorf("zstd: %w", err)
	}

	d := &Decoder{Picture: image.NewNRGBA(image.Rectangle{Max: size}), zstd: z}
	for i := 3; i < len(d.Picture.Pix); i += 4 {
		d.Picture.Pix[i] = 255
	}
	return d, nil
}

// Paint applies a frame to the picture, and returns the parsed frame. It paints nothing for a video
// frame; later lossless frames fill that region. After an error the picture is unreliable.
func (d *Decoder) Paint(b []byte) (tiles.Frame, error) {
	f, err := Parse(b, d.Picture.Rect.Max)
	if err != nil {
		return f, err
	}
	if f.IsVideo() {
		if len(f.Copies) > 0 || len(f.Tiles) != 1 || len(f.Body) < 2 {
			return f, fmt.Errorf("%d tiles of video: %w", len(f.Tiles), tiles.ErrFrame)
		}
		return f, nil
	}

	if f.Raw > 0 {
		err := d.decodePixels(f)
		if err != nil || len(d.raw) != f.Raw {
			return f, fmt.Errorf("%d bytes of pixels, want %d: %w", len(d.raw), f.Raw, errors.Join(tiles.ErrFrame, err))
		}
	}

	for _, m := range f.Copies {
		d.applyMove(m)
	}

	rest := d.raw
	for _, t := range f.Tiles {
		for y := t.Min.Y; y < t.Max.Y; y++ {
			n := 4 * t.Dx()
			copy(d.Picture.Pix[d.Picture.PixOffset(t.Min.X, y):], rest[:n])
			rest = rest[n:]
		}
	}
	return f, nil
}

// decodePixels decodes the frame's body into d.raw.
func (d *Decoder) decodePixels(f tiles.Frame) (err error) {
	d.raw = slices.Grow(d.raw[:0], f.Raw)
	if f.Codec == tiles.CodecZstd {
		d.raw, err = d.zstd.DecodeAll(f.Body, d.raw)
		return err
	}

	if d.predictor == nil {
		d.predictor = new(predict.Decoder)
	}
	d.raw, err = d.predictor.Decode(d.raw, f.Body, f.Tiles)
	return err
}

// applyMove copies inside the picture; source and destination may overlap.
func (d *Decoder) applyMove(m tiles.Move) {
	source := image.NewNRGBA(m.From)
	draw.Draw(source, m.From, d.Picture, m.From.Min, draw.Src)
	draw.Draw(d.Picture, m.Target(), source, m.From.Min, draw.Src)
}

// Close releases the decoder's resources.
func (d *Decoder) Close() { d.zstd.Close() }

// The sizes of a frame's parts, in bytes, and the limit on the area of its copies, in pictures.
const (
	headSize          = 4 + 4 + 1 + 1 + 2 + 2 + 4
	moveSize          = 12
	tileSize          = 8
	maxCopiedPictures = 4
)

// Parse parses and checks a frame for a picture of the given size. The frame's Body points into b.
func Parse(b []byte, size image.Point) (f tiles.Frame, err error) {
	if len(b) < headSize || len(b) > tiles.MaxFrame {
		return f, fmt.Errorf("%d bytes: %w", len(b), tiles.ErrFrame)
	}

	le := binary.LittleEndian
	f = tiles.Frame{Number: le.Uint32(b), Time: le.Uint32(b[4:]), Codec: b[8], Flags: b[9]}
	copies := int(le.Uint16(b[10:]))
	tileCount := int(le.Uint16(b[12:]))
	raw := le.Uint32(b[14:])
	b = b[headSize:]
	if len(b) < copies*moveSize+tileCount*tileSize || raw > tiles.MaxRaw || f.Codec > tiles.CodecPredicted {
		return f, fmt.Errorf("%d copies, %d tiles, %d bytes of pixels: %w", copies, tileCount, raw, tiles.ErrFrame)
	}
	f.Raw = int(raw)

	bounds := image.Rectangle{Max: size}
	area := 0
	for range copies {
		m := tiles.Move{From: parseRect(b), To: image.Pt(int(le.Uint16(b[8:])), int(le.Uint16(b[10:])))}
		area += m.From.Dx() * m.From.Dy()
		inBounds := m.From.In(bounds) && m.Target().In(bounds)
		if m.From.Empty() || !inBounds || area > maxCopiedPictures*size.X*size.Y {
			return f, fmt.Errorf("copy of %v to %v: %w", m.From, m.To, tiles.ErrFrame)
		}
		f.Copies = append(f.Copies, m)
		b = b[moveSize:]
	}

	area = 0
	for range tileCount {
		t := parseRect(b)
		area += t.Dx() * t.Dy()
		exceedsRaw := !f.IsVideo() && 4*area > f.Raw
		if t.Empty() || !t.In(bounds) || exceedsRaw {
			return f, fmt.Errorf("tile %v: %w", t, tiles.ErrFrame)
		}
		f.Tiles = append(f.Tiles, t)
		b = b[tileSize:]
	}

	rawMismatch := !f.IsVideo() && 4*area != f.Raw
	bodyMismatch := (f.Raw == 0) != (len(b) == 0)
	if rawMismatch || bodyMismatch {
		return f, fmt.Errorf("%d bytes of pixels for %d: %w", f.Raw, area, tiles.ErrFrame)
	}
	f.Body = b
	return f, nil
}

func parseRect(b []byte) image.Rectangle {
	le := binary.LittleEndian
	x := int(le.Uint16(b))
	y := int(le.Uint16(b[2:]))
	return image.Rect(x, y, x+int(le.Uint16(b[4:])), y+int(le.Uint16(b[6:])))
}
