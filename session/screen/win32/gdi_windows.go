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

// topDown returns the header for the pixel format of a raster.Picture: 32 bits, top row first.
func topDown(size image.Point) *bitmapInfo {
	return &bitmapInfo{size: int32(unsafe.Sizeof(bitmapInfo{})), width: int32(size.X), height: int32(-size.Y), planes: 1, depth: 32}
}

// bitmap is a picture that GDI can draw on. It is used to capture the screen and the cursor.
type bitmap struct {
	raster.Picture
	dc, handle uintptr
}

func newBitmap(size image.Point) (b bitmap, err error) {
	if b.dc, err = tryProc(createCompatibleDC, 0); err != nil {
		return bitmap{}, err
	}

	var bits uintptr
	if b.handle, err = tryProc(createDIBSection, b.dc, uintptr(unsafe.Pointer(topDown(size))), 0, uintptr(unsafe.Pointer(&bits)), 0, 0); err != nil {
		b.close()
		return bitmap{}, err
	}

	callProc(selectObject, b.dc, b.handle)
	b.Picture = raster.Picture{Pix: bytesAt(bits, 4*size.X*size.Y), Stride: 4 * size.X, Size: size}
	return b, nil
}

// copyScreen reads an area of the thread's desktop, whose corner is at origin on the virtual
// screen.
func (b *bitmap) copyScreen(area image.Rectangle, origin image.Point) bool {
	dc := callProc(getDC, 0)
	defer callProc(releaseDC, 0, dc)
	defer callProc(gdiFlush)
	from := area.Min.Add(origin)
	return callProc(bitBlt, b.dc, uintptr(area.Min.X), uintptr(area.Min.Y), uintptr(area.Dx()), uintptr(area.Dy()),
		dc, uintptr(from.X), uintptr(from.Y), srcCopy|captureBlt) != 0
}

func (b *bitmap) close() {
	if b.dc != 0 {
		callProc(deleteDC, b.dc)
		callProc(deleteObject, b.handle)
	}
	*b = bitmap{}
}

// cursor is the pointer's position and shape as pollChanges last returned them.
type cursor struct {
	known  bool // false before the first poll
	at     image.Point
	handle uintptr // 0 if the pointer is hidden
}

func arrowCursor() uintptr {
	const idcArrow = 32512
	return callProc(loadCursor, 0, idcArrow)
}

// pollChanges returns the pointer's position, relative to origin, and its shape. Each is nil if it
// has not changed.
func (c *cursor) pollChanges(origin image.Point) (at *image.Point, shape *screen.Cursor) {
	var info struct { // CURSORINFO
		size, flags uint32
		handle      uintptr
		x, y        int32
	}
	info.size = uint32(unsafe.Sizeof(info))
	if callProc(getCursorInfo, uintptr(unsafe.Pointer(&info))) == 0 {
		return nil, nil
	}

	const showing, suppressed = 1, 2
	current := cursor{known: true, at: image.Pt(int(info.x), int(info.y)).Sub(origin), handle: info.handle}
	if info.flags&showing == 0 {
		current.handle = 0
	}

	// Windows shows no cursor for touch input, or without a mouse, but the technician needs one.
	showingOrTouch := info.flags&(showing|suppressed) != 0
	if current.handle == 0 && (showingOrTouch || systemMetric(smMousePresent) == 0) {
		current.handle = arrowCursor()
	}

	if !c.known || current.at != c.at {
		at = &current.at
	}
	switch {
	case c.known && current.handle == c.handle: // unchanged, so shape stays nil
	case current.handle == 0: // an empty shape hides the cursor
		shape = &screen.Cursor{}
	default:
		if shape = shapeOf(current.handle); shape == nil {
			shape = shapeOf(arrowCursor())
		}
	}

	*c = current
	return at, shape
}

// shapeOf reads a cursor by drawing it on black and on white, which works for all cursor formats.
// It returns nil if the cursor cannot be read.
func shapeOf(handle uintptr) *screen.Cursor {
	var icon struct { // ICONINFO
		_            int32
		hotX, hotY   int32
		mask, colour uintptr
	}
	if callProc(getIconInfo, handle, uintptr(unsafe.Pointer(&icon))) == 0 {
		return nil
	}
	defer callProc(deleteObject, icon.mask)
	defer callProc(deleteObject, icon.colour)

	var mask struct { // BITMAP
		_, width, height int32
		_                [2]int32
		_                uintptr
	}
	callProc(getObject, icon.mask, unsafe.Sizeof(mask), uintptr(unsafe.Pointer(&mask)))
	size := image.Pt(int(mask.width), int(mask.height))
	if icon.colour == 0 { // two masks, one above the other
		size.Y /= 2
	}

	const largest, diNormal = 512, 3
	isEmpty := size.X < 1 || size.Y < 1
	isTooLarge := size.X > largest || size.Y > largest
	if isEmpty || isTooLarge {
		return nil
	}

	var drawings [2]raster.Picture
	for i, background := range []uintptr{blackness, whiteness} {
		b, err := newBitmap(size)
		if err != nil {
			return nil
		}
		defer b.close()
		callProc(patBlt, b.dc, 0, 0, uintptr(size.X), uintptr(size.Y), background)
		if callProc(drawIconEx, b.dc, 0, 0, handle, uintptr(size.X), uintptr(size.Y), 0, 0, diNormal) == 0 {
			return nil
		}
		drawings[i] = b.Picture
	}
	callProc(gdiFlush)

	// The difference between the two drawings gives each pixel's transparency.
	c := &screen.Cursor{Size: size, Hot: image.Pt(int(icon.hotX), int(icon.hotY)), RGBA: raster.Shape(drawings[0], drawings[1])}
	c.ID = crc32.Update(uint32(icon.hotX<<16|icon.hotY), crc32.IEEETable, c.RGBA)
	return c
}
