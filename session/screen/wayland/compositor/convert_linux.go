package compositor

import (
	"bytes"
	"encoding/binary"
	"image"

	"warren/session/screen/raster"
)

// pixelFormat is a wl_shm format. Its name lists a little-endian pixel's bits from the highest.
type pixelFormat uint32

const (
	argb8888    pixelFormat = 0
	xrgb8888    pixelFormat = 1
	abgr8888    pixelFormat = 0x34324241
	xbgr8888    pixelFormat = 0x34324258
	rgb888      pixelFormat = 0x34324752
	bgr888      pixelFormat = 0x34324742
	argb2101010 pixelFormat = 0x30335241
	xrgb2101010 pixelFormat = 0x30335258
	abgr2101010 pixelFormat = 0x30334241
	xbgr2101010 pixelFormat = 0x30334258
)

// bytesPerPixel returns the size of a pixel, or 0 if the format is not supported.
func (f pixelFormat) bytesPerPixel() int {
	switch f {
	case rgb888, bgr888:
		return 3
	case argb8888, xrgb8888, abgr8888, xbgr8888, argb2101010, xrgb2101010, abgr2101010, xbgr2101010:
		return 4
	}
	return 0
}

// toBGRX converts the pixel at the start of p.
func (f pixelFormat) toBGRX(p []byte) [4]byte {
	switch f {
	case abgr8888, xbgr8888, bgr888:
		return [4]byte{p[2], p[1], p[0]}
	case argb2101010, xrgb2101010:
		v := binary.LittleEndian.Uint32(p)
		return [4]byte{byte(v >> 2), byte(v >> 12), byte(v >> 22)}
	case abgr2101010, xbgr2101010:
		v := binary.LittleEndian.Uint32(p)
		return [4]byte{byte(v >> 22), byte(v >> 12), byte(v >> 2)}
	default:
		return [4]byte{p[0], p[1], p[2]}
	}
}

// transform is a wl_output transform. The compositor mirrors the desktop if the flag is set, and
// then turns it counter-clockwise by the quarters in the two lowest bits.
type transform uint32

const mirrored transform = 4

// uprightSize returns the size of a frame after the transform is undone.
func (t transform) uprightSize(frame image.Point) image.Point {
	if t%2 == 1 {
		return image.Pt(frame.Y, frame.X)
	}
	return frame
}

// uprightPoint returns the position of a frame's pixel in an upright picture of the given size.
func (t transform) uprightPoint(at, size image.Point) image.Point {
	switch int(t % 4) {
	case 1:
		at = image.Pt(size.X-1-at.Y, at.X)
	case 2:
		at = image.Pt(size.X-1-at.X, size.Y-1-at.Y)
	case 3:
		at = image.Pt(at.Y, size.Y-1-at.X)
	}

	if t&mirrored != 0 {
		at.X = size.X - 1 - at.X
	}
	return at
}

// rawFrame is a frame as the compositor has copied it.
type rawFrame struct {
	bufferLayout
	pixels     []byte
	upsideDown bool
	transform  transform
}

// converter turns one output's frames into upright pictures with blue, green, red byte order.
type converter struct {
	picture raster.Picture
	rows    [][]byte // of the last frame, from the top
}

// convertFrame returns a frame as a picture. It converts only the rows that have changed.
func (c *converter) convertFrame(f rawFrame) raster.Picture {
	isBGRX := f.format == argb8888 || f.format == xrgb8888
	isUpright := !f.upsideDown && f.transform == 0
	if isBGRX && isUpright {
		return raster.Picture{Pix: f.pixels, Stride: f.stride, Size: f.size}
	}

	size := f.transform.uprightSize(f.size)
	if c.rows == nil {
		c.picture = raster.Picture{Pix: make([]byte, 4*size.X*size.Y), Stride: 4 * size.X, Size: size}
		c.rows = make([][]byte, f.size.Y)
	}

	pixelBytes := f.format.bytesPerPixel()
	for y := range f.size.Y {
		stored := y
		if f.upsideDown {
			stored = f.size.Y - 1 - y
		}
		row := f.pixels[stored*f.stride:][:f.size.X*pixelBytes]
		if bytes.Equal(row, c.rows[y]) {
			continue
		}

		c.rows[y] = append(c.rows[y][:0], row...)
		for x := range f.size.X {
			at := f.transform.uprightPoint(image.Pt(x, y), size)
			*(*[4]byte)(c.picture.Pix[at.Y*c.picture.Stride+4*at.X:]) = f.format.toBGRX(row[x*pixelBytes:])
		}
	}
	return c.picture
}
