package tiles

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"

	"github.com/klauspost/compress/zstd"

	"warren/session/screen/tiles/predict"
)

const (
	// tileSize is a tile's width and height, in pixels. If a frame's budget is below smallBudget
	// bytes, tiles are only flatTileHeight high, so that one tile crosses a slow link quickly.
	tileSize       = 64
	flatTileHeight = 16
	smallBudget    = 24 << 10
	// maxRawBytes limits a frame's uncompressed pixels to what zstd compresses in a few milliseconds.
	// minRawBytes are tried however badly the last frame compressed.
	maxRawBytes = 4 << 20
	minRawBytes = 4 * tileSize * flatTileHeight
	// maxPredictedBytes is lower, because prediction is slow. The viewer then decodes one frame while
	// the next is encoded.
	maxPredictedBytes = 1 << 20
	// minRatio is the best compression that is ever expected.
	minRatio = 0.002
	// squareTileBytes is the uncompressed size of a whole tile.
	squareTileBytes = 4 * tileSize * tileSize
	// maxTiles and maxMoves bound a frame's lists.
	maxTiles = 16 << 10
	maxMoves = 16
	// zstdWindow is how far back zstd looks: a few rows of tiles. More costs every
	// viewer memory on both sides.
	zstdWindow = 512 << 10
)

// Encoder encodes the changes to a remote desktop's picture for one viewer, without loss, by
// comparing new pixels with its copy of the viewer's picture. A frame is made by Begin, any number
// of Add calls, and Finish. It holds moves (Copies), with which the viewer repeats a scroll or a
// drag from pixels that it has, and then tiles, which are small rectangles of new pixels.
type Encoder struct {
	size      image.Point
	stride    int
	previous  []byte // the picture as the viewer has it, B G R x
	zstd      *zstd.Encoder
	predictor *predict.Encoder // nil until a frame needs it
	rows      rowIndex         // for detecting scrolling
	drags     dragIndex        // for detecting dragged windows

	// The frame being built.
	budget     int // its target size, in compressed bytes
	rawLimit   int // how many uncompressed bytes are expected to fit the budget
	tileHeight int
	frame      Frame
	raw        []byte // the tiles' pixels, B G R x
	rgba       []byte // raw, converted to R G B 255
	compressed []byte // rgba, compressed
	out        []byte // the encoded frame
	tileEnds   []int  // where each tile's pixels end in raw

	ratio        float64 // the expected ratio of compressed to raw bytes
	completeSent bool    // the viewer has been told that its picture equals the display
}

// NewEncoder returns an encoder for a picture of the given size, which begins black. Its first
// frame has the number last+1.
func NewEncoder(size image.Point, last uint32) (*Encoder, error) {
	if err := checkSize(size); err != nil {
		return nil, err
	}

	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(zstdWindow), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
	if err != nil {
		return nil, fmt.Errorf("zstd: %w", err)
	}

	return &Encoder{
		size: size, stride: 4 * size.X, previous: make([]byte, 4*size.X*size.Y), zstd: z, ratio: 1,
		rows: newRowIndex(), drags: dragIndex{votes: map[image.Point]int{}}, frame: Frame{Number: last},
	}, nil
}

func checkSize(size image.Point) error {
	sidesOK := min(size.X, size.Y) >= 1 && max(size.X, size.Y) <= MaxSide
	if !sidesOK || size.X*size.Y > MaxPixels {
		return fmt.Errorf("a picture of %d by %d pixels: %w", size.X, size.Y, ErrFrame)
	}
	return nil
}

// Begin begins a frame that may take about budget bytes. codec is CodecZstd or CodecPredicted.
func (e *Encoder) Begin(budget int, codec byte) {
	e.budget = budget
	e.rawLimit = int(min(max(float64(budget)/e.ratio, minRawBytes), maxRawBytes))
	if codec == CodecPredicted {
		e.rawLimit = min(e.rawLimit, maxPredictedBytes)
	}

	// Prediction starts anew at a tile's edge, so it keeps square tiles while several of them fit.
	keepsSquares := codec == CodecPredicted && e.rawLimit >= 4*squareTileBytes
	e.tileHeight = tileSize
	if budget < smallBudget && !keepsSquares {
		e.tileHeight = flatTileHeight
	}

	e.frame.Codec = codec
	e.frame.Copies = e.frame.Copies[:0]
	e.frame.Tiles = e.frame.Tiles[:0]
	e.raw = e.raw[:0]
	e.tileEnds = e.tileEnds[:0]
}

// Number returns the number of the last frame.
func (e *Encoder) Number() uint32 { return e.frame.Number }

// Full reports whether the frame has no room for more pixels.
func (e *Encoder) Full() bool { return len(e.raw) >= e.rawLimit || len(e.frame.Tiles) >= maxTiles }

// Add compares the grabbed pixels of r, B G R x row by row, with the picture, and adds the
// differences to the frame. It returns the areas that did not fit, which the caller must grab and
// add again later.
func (e *Encoder) Add(r image.Rectangle, pixels []byte) (unsent []image.Rectangle) {
	// The viewer applies moves before tiles, so look for moves only while there is no tile yet.
	if len(e.frame.Tiles) == 0 && len(e.frame.Copies) < maxMoves {
		before := len(e.frame.Copies)
		e.findMoves(r, pixels)
		if len(e.frame.Copies) == before {
			e.findDrag(r, pixels)
		}
	}

	// Cut r into bands of one tile's height, and each band's changed rows into tiles.
	stride := 4 * r.Dx()
	for y := r.Min.Y; y < r.Max.Y; {
		next := min((y/e.tileHeight+1)*e.tileHeight, r.Max.Y)
		band := image.Rect(r.Min.X, y, r.Max.X, next)
		y = next

		top, bottom := e.changedRows(band, pixels[(band.Min.Y-r.Min.Y)*stride:])
		if top == bottom {
			continue
		}
		if e.Full() {
			unsent = append(unsent, image.Rect(band.Min.X, top, band.Max.X, bottom))
			continue
		}

		for x := band.Min.X; x < band.Max.X; {
			next := min((x/tileSize+1)*tileSize, band.Max.X)
			t := e.trimTile(image.Rect(x, top, next, bottom), r, pixels)
			x = next
			switch {
			case t.Empty(): // nothing has changed here
			case e.Full():
				unsent = append(unsent, t)
			default:
				e.addTile(t, r, pixels)
			}
		}
	}
	return unsent
}

// changedRows returns the range [top, bottom) from a band's first changed row to its last.
func (e *Encoder) changedRows(band image.Rectangle, pixels []byte) (top, bottom int) {
	n := 4 * band.Dx()
	for y := band.Min.Y; y < band.Max.Y; y++ {
		at := y*e.stride + 4*band.Min.X
		if bytes.Equal(e.previous[at:at+n], pixels[:n]) {
			pixels = pixels[n:]
			continue
		}
		pixels = pixels[n:]
		if bottom == 0 {
			top = y
		}
		bottom = y + 1
	}

	if bottom == 0 {
		return 0, 0
	}
	return top, bottom
}

// trimTile returns the bounds of the changed pixels in tile t. pixels holds r. The fourth byte of a
// pixel is ignored, because display servers leave arbitrary values there.
func (e *Encoder) trimTile(t, r image.Rectangle, pixels []byte) image.Rectangle {
	out := image.Rectangle{}
	left := t.Max.X
	right := t.Min.X
	for y := t.Min.Y; y < t.Max.Y; y++ {
		oldAt := y*e.stride + 4*t.Min.X
		newAt := 4 * ((y-r.Min.Y)*r.Dx() + t.Min.X - r.Min.X)
		oldRow, newRow := e.previous[oldAt:oldAt+4*t.Dx()], pixels[newAt:newAt+4*t.Dx()]
		if bytes.Equal(oldRow, newRow) {
			continue
		}

		// Find the row's first and last changed pixels, as far as they can widen the bounds.
		first := 0
		for first < t.Dx() && samePixel(oldRow, newRow, first) {
			first++
		}
		if first == t.Dx() {
			continue
		}
		last := t.Dx() - 1
		for last > max(first, right-t.Min.X-1) && samePixel(oldRow, newRow, last) {
			last--
		}

		left = min(left, t.Min.X+first)
		right = max(right, t.Min.X+last+1)
		if out.Max.Y == 0 {
			out.Min.Y = y
		}
		out.Max.Y = y + 1
	}

	out.Min.X, out.Max.X = left, right
	return out
}

// samePixel reports whether pixel x has the same colour in both rows. An old pixel with unknownMark
// has been painted over by video, and never matches.
func samePixel(oldRow, newRow []byte, x int) bool {
	le := binary.LittleEndian
	return (le.Uint32(oldRow[4*x:])^le.Uint32(newRow[4*x:]))&0xffffff == 0 && oldRow[4*x+3] != unknownMark
}

// addTile puts a tile into the frame.
func (e *Encoder) addTile(t, r image.Rectangle, pixels []byte) {
	for y := t.Min.Y; y < t.Max.Y; y++ {
		newAt := 4 * ((y-r.Min.Y)*r.Dx() + t.Min.X - r.Min.X)
		e.raw = append(e.raw, pixels[newAt:newAt+4*t.Dx()]...)
	}
	e.frame.Tiles = append(e.frame.Tiles, t)
	e.tileEnds = append(e.tileEnds, len(e.raw))
}

// convertPixels fills e.rgba with e.raw in the wire format, R G B 255.
func (e *Encoder) convertPixels() {
	le := binary.LittleEndian
	e.rgba = append(e.rgba[:0], e.raw...)
	for out := e.rgba; len(out) >= 4; out = out[4:] {
		le.PutUint32(out, toRGBA(le.Uint32(out)))
	}
}

// toRGBA turns a little-endian pixel B G R X into R G B 255.
func toRGBA(p uint32) uint32 { return p&0xff00 | p>>16&0xff | p&0xff<<16 | 0xff000000 }

// Finish compresses the frame and returns it. The frame is valid until the next Finish, and is nil
// if the viewer would learn nothing from it. unsent lists the tiles that were dropped because the
// pixels compressed worse than expected. complete says that all changes of the display were added.
// time is in milliseconds.
func (e *Encoder) Finish(time uint32, complete bool) (frame []byte, unsent []image.Rectangle, err error) {
	f := &e.frame
	isEmpty := len(f.Tiles) == 0 && len(f.Copies) == 0
	newlyComplete := complete && !e.completeSent
	if isEmpty && !newlyComplete {
		return nil, nil, nil
	}

	e.compressed = e.compressed[:0]
	switch {
	case len(e.raw) == 0:
		f.Codec = CodecZstd
	case f.Codec == CodecPredicted:
		unsent = e.predictTiles()
	default:
		unsent = e.compressTiles()
	}

	f.Number++
	f.Time = time
	f.Flags = 0
	f.Raw = len(e.raw)
	e.completeSent = complete && len(unsent) == 0
	if e.completeSent {
		f.Flags = Complete
	}

	e.out = f.appendHeader(e.out[:0])
	e.out = append(e.out, e.compressed...)
	if len(e.out) > MaxFrame {
		return nil, nil, fmt.Errorf("%d bytes: %w", len(e.out), ErrFrame)
	}

	// Paint the tiles into the copy of the viewer's picture.
	rest := e.raw
	for _, t := range f.Tiles {
		for y := t.Min.Y; y < t.Max.Y; y++ {
			at := y*e.stride + 4*t.Min.X
			copy(e.previous[at:], rest[:4*t.Dx()])
			rest = rest[4*t.Dx():]
		}
	}
	return e.out, unsent, nil
}

// compressTiles compresses the pixels. While the result is far above the budget it drops tiles from
// the end, and it returns the dropped tiles.
func (e *Encoder) compressTiles() (dropped []image.Rectangle) {
	e.convertPixels()
	for {
		e.compressed = e.zstd.EncodeAll(e.rgba[:len(e.raw)], e.compressed[:0])
		ratio := e.measureRatio()

		n := len(e.frame.Tiles)
		if len(e.compressed) <= e.budget+e.budget/4 || n == 1 {
			return dropped
		}

		room := float64(e.budget) / ratio
		for n > 1 && float64(e.tileEnds[n-1]) > room {
			n--
		}
		dropped = append(dropped, e.dropTilesFrom(n)...)
	}
}

// predictTiles encodes tiles by prediction until the budget is spent, and drops and returns the rest.
func (e *Encoder) predictTiles() (dropped []image.Rectangle) {
	if e.predictor == nil {
		e.predictor = new(predict.Encoder)
	}
	e.convertPixels()

	e.predictor.Begin(e.compressed)
	start := 0
	for i, end := range e.tileEnds {
		e.predictor.AddTile(e.rgba[start:end], e.frame.Tiles[i].Dx())
		start = end
		if e.predictor.Len() >= e.budget {
			dropped = e.dropTilesFrom(i + 1)
			break
		}
	}
	e.compressed = e.predictor.Finish()

	e.measureRatio()
	return dropped
}

// dropTilesFrom keeps the frame's first n tiles, at least one, and returns the others.
func (e *Encoder) dropTilesFrom(n int) []image.Rectangle {
	dropped := e.frame.Tiles[n:]
	e.frame.Tiles = e.frame.Tiles[:n]
	e.tileEnds = e.tileEnds[:n]
	e.raw = e.raw[:e.tileEnds[n-1]]
	return dropped
}

// measureRatio returns the frame's ratio of compressed to raw bytes, and updates the expected ratio.
// With zstd the expectation improves only gradually, because a frame above its budget is compressed
// twice. Prediction stops at the budget, so it takes the last ratio.
func (e *Encoder) measureRatio() float64 {
	ratio := float64(len(e.compressed)) / float64(len(e.raw))
	if ratio > e.ratio || e.frame.Codec == CodecPredicted {
		e.ratio = max(ratio, minRatio)
	} else {
		e.ratio = max((e.ratio+ratio)/2, minRatio)
	}
	return ratio
}

// Close releases the encoder's resources.
func (e *Encoder) Close() { _ = e.zstd.Close() }
