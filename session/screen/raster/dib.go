package raster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"image/png"
)

const (
	// MaxCopied limits the pixels of an image on the clipboard to those of an 8K screen.
	MaxCopied = 7680 * 4320
	// headerSize is the size of a BITMAPINFOHEADER, and bitFields is BI_BITFIELDS. usualMasks are
	// the colour masks of pixels whose bytes are blue, green and red.
	headerSize = 40
	bitFields  = 3
	usualMasks = "\x00\x00\xff\x00\x00\xff\x00\x00\xff\x00\x00\x00"
)

// ErrTooLarge means that an image has more than MaxCopied pixels.
var ErrTooLarge = errors.New("the picture has too many pixels")

// PNG converts a packed device-independent bitmap, the image format of the Windows clipboard, to a
// PNG. The bitmap must have 24 or 32 bits per pixel.
func PNG(dib []byte) ([]byte, error) {
	if len(dib) < headerSize {
		return nil, errors.New("a bitmap without a header")
	}

	le := binary.LittleEndian
	offset := int(le.Uint32(dib))
	w := int(int32(le.Uint32(dib[4:])))
	h := int(int32(le.Uint32(dib[8:])))
	depth := int(le.Uint16(dib[14:]))
	compression := le.Uint32(dib[16:])
	palette := int(le.Uint32(dib[32:]))
	topDown := h < 0
	h = max(h, -h)

	masked := compression == bitFields && depth == 32 && bytes.HasPrefix(dib[headerSize:], []byte(usualMasks))
	validSizes := offset >= headerSize && w >= 1 && h >= 1
	supportedDepth := depth == 24 || depth == 32
	uncompressed := compression == 0 || masked
	switch {
	case !validSizes || !supportedDepth || !uncompressed:
		return nil, fmt.Errorf("a bitmap of %d by %d pixels, %d bits each, with compression %d", w, h, depth, compression)
	case w > MaxCopied/h:
		return nil, ErrTooLarge
	case masked && offset == headerSize: // the masks follow this header; newer headers include them
		offset += len(usualMasks)
	}

	offset += 4 * palette
	stride := (w*depth/8 + 3) &^ 3
	if offset+stride*h > len(dib) {
		return nil, errors.New("a bitmap that is cut short")
	}

	picture := image.NewRGBA(image.Rect(0, 0, w, h))
	for y := range h {
		from := dib[offset+y*stride:]
		to := picture.Pix[(h-1-y)*picture.Stride:]
		if topDown {
			to = picture.Pix[y*picture.Stride:]
		}
		for x := range w {
			p := from[x*depth/8:]
			to[4*x] = p[2]
			to[4*x+1] = p[1]
			to[4*x+2] = p[0]
			to[4*x+3] = 255
		}
	}

	var out bytes.Buffer
	err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&out, picture)
	return out.Bytes(), err
}

// DIB converts a PNG to a packed device-independent bitmap. Transparent pixels become white.
func DIB(encoded []byte) ([]byte, error) {
	size, err := png.DecodeConfig(bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	w := size.Width
	h := size.Height
	if w*h > MaxCopied {
		return nil, ErrTooLarge
	}

	decoded, err := png.Decode(bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	picture := image.NewRGBA(decoded.Bounds())
	draw.Draw(picture, picture.Rect, image.White, image.Point{}, draw.Src)
	draw.Draw(picture, picture.Rect, decoded, image.Point{}, draw.Over)

	// The header's fields: size, width, height, 32 bits in 1 plane, no compression, and the bytes
	// of pixels. Rows follow from the bottom up.
	out := make([]byte, headerSize, headerSize+4*w*h)
	for i, field := range []int{headerSize, w, h, 32<<16 | 1, 0, 4 * w * h} {
		binary.LittleEndian.PutUint32(out[4*i:], uint32(field))
	}
	for y := h - 1; y >= 0; y-- {
		for row := picture.Pix[y*picture.Stride:][:4*w]; len(row) > 0; row = row[4:] {
			out = append(out, row[2], row[1], row[0], 255)
		}
	}
	return out, nil
}
