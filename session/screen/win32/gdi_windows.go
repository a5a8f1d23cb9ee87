package win32

import (
	"hash/crc32"
	"image"
	"unsafe"

	"warren/session/screen"
	"warren/session/screen/raster"
)

// Raster operations.
const (
	srcCopy    = 0x00cc0020
	captureBlt = 0x40000000 // layered windows too
	blackness  = 0x00000042
	whiteness  = 0x00ff0062
)

// bitmapInfo is a BITMAPINFOHEADER.
type bitmapInfo struct {
	size, width, height int32
	planes, depth       uint16
	_                   [6]uint32
}

// topDown describes pixels as a raster.Picture has them.
func topDown(size image.Point) *bitmapInfo {
	return &bitmapInfo{size: int32(unsafe.Sizeof(bitmapInfo{})), width: int32(size.X), height: int32(-size.Y), planes: 1, depth: 32}
}

// bitmap is a picture that GDI draws on.
type bitmap struct {
	raster.Picture
	dc, handle uintptr
}

func newBitmap(size image.Point) (b bitmap, err error) {
	if b.dc, err = try(createCompatibleDC, 0); err != nil {
		return bitmap{}, err
	}
	var bits uintptr
	if b.handle, err = try(createDIBSection, b.dc, uintptr(unsafe.Pointer(topDown(size))), 0, uintptr(unsafe.Pointer(&bits)), 0, 0); err != nil {
		b.close()
		return bitmap{}, err
	}
	call(selectObject, b.dc, b.handle)
	b.Picture = raster.Picture{Pix: memory(bits, 4*size.X*size.Y), Stride: 4 * size.X, Size: size}
	return b, nil
}

// copyScreen reads an area of the thread's desktop, whose corner is at origin on the virtual
// screen.
func (b *bitmap) copyScreen(area image.Rectangle, origin image.Point) bool {
	dc := call(getDC, 0)
	defer call(releaseDC, 0, dc)
	defer call(gdiFlush)
	from := area.Min.Add(origin)
	return call(bitBlt, b.dc, uintptr(area.Min.X), uintptr(area.Min.Y), uintptr(area.Dx()), uintptr(area.Dy()),
		dc, uintptr(from.X), uintptr(from.Y), srcCopy|captureBlt) != 0
}

func (b *bitmap) close() {
	if b.dc != 0 {
		call(deleteDC, b.dc)
		call(deleteObject, b.handle)
	}
	*b = bitmap{}
}

// cursor is the pointer as it was reported last.
type cursor struct {
	known  bool
	at     image.Point
	handle uintptr // 0 is hidden
}

func arrow() uintptr {
	const idcArrow = 32512
	return call(loadCursor, 0, idcArrow)
}

// look gives what is new of the pointer's place, counted from origin, and of its shape.
func (c *cursor) look(origin image.Point) (at *image.Point, shape *screen.Cursor) {
	var info struct { // CURSORINFO
		size, flags uint32
		handle      uintptr
		x, y        int32
	}
	info.size = uint32(unsafe.Sizeof(info))
	if call(getCursorInfo, uintptr(unsafe.Pointer(&info))) == 0 {
		return nil, nil
	}
	const showing, suppressed = 1, 2
	now := cursor{true, image.Pt(int(info.x), int(info.y)).Sub(origin), info.handle}
	if info.flags&showing == 0 {
		now.handle = 0
	}
	// Windows shows none for a finger, or without a mouse. The technician has one.
	if now.handle == 0 && (info.flags&(showing|suppressed) != 0 || metric(smMousePresent) == 0) {
		now.handle = arrow()
	}
	if !c.known || now.at != c.at {
		at = &now.at
	}
	switch {
	case c.known && now.handle == c.handle:
	case now.handle == 0:
		shape = &screen.Cursor{}
	default:
		if shape = shapeOf(now.handle); shape == nil {
			shape = shapeOf(arrow())
		}
	}
	*c = now
	return at, shape
}

// shapeOf draws a cursor on black and on white, which serves all of its formats. It is nil
// where the cursor cannot be read.
func shapeOf(handle uintptr) *screen.Cursor {
	var icon struct { // ICONINFO
		_            int32
		hotX, hotY   int32
		mask, colour uintptr
	}
	if call(getIconInfo, handle, uintptr(unsafe.Pointer(&icon))) == 0 {
		return nil
	}
	defer call(deleteObject, icon.mask)
	defer call(deleteObject, icon.colour)
	var mask struct { // BITMAP
		_, width, height int32
		_                [2]int32
		_                uintptr
	}
	call(getObject, icon.mask, unsafe.Sizeof(mask), uintptr(unsafe.Pointer(&mask)))
	size := image.Pt(int(mask.width), int(mask.height))
	if icon.colour == 0 { // two masks, one above the other
		size.Y /= 2
	}
	const largest, diNormal = 512, 3
	if size.X < 1 || size.Y < 1 || size.X > largest || size.Y > largest {
		return nil
	}
	var on [2]raster.Picture
	for i, ground := range []uintptr{blackness, whiteness} {
		b, err := newBitmap(size)
		if err != nil {
			return nil
		}
		defer b.close()
		call(patBlt, b.dc, 0, 0, uintptr(size.X), uintptr(size.Y), ground)
		if call(drawIconEx, b.dc, 0, 0, handle, uintptr(size.X), uintptr(size.Y), 0, 0, diNormal) == 0 {
			return nil
		}
		on[i] = b.Picture
	}
	call(gdiFlush)
	c := &screen.Cursor{Size: size, Hot: image.Pt(int(icon.hotX), int(icon.hotY)), RGBA: raster.Shape(on[0], on[1])}
	c.ID = crc32.Update(uint32(icon.hotX<<16|icon.hotY), crc32.IEEETable, c.RGBA)
	return c
}
