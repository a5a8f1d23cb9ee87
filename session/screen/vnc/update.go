package vnc

import (
	"context"
	"hash/crc32"
	"image"
	"image/draw"
	"strconv"

	"warren/session/screen"
	"warren/session/screen/tiles"
	"warren/session/screen/words"
)

// This file is the reader goroutine of a VNC client. It applies the server's updates to d.picture,
// and lists the changed areas in d.damage for the viewer, a remote technician. d.conn keeps its
// first error, after which reads return zeros, so single reads are not checked.

// Messages from the server (RFC 6143 section 7.6).
const (
	framebufferUpdate = iota
	setColourMap
	bell
	serverCutText
)

// Encodings and pseudo-encodings (sections 7.7 and 7.8).
const (
	encodingRaw          int32 = 0
	encodingCopyRect     int32 = 1
	encodingSize         int32 = -223
	encodingCursor       int32 = -239
	encodingExtendedSize int32 = -308
	encodingClipboard    int32 = 0xc0a1e5ce - 1<<32
)

const (
	// maxPixels is a framebuffer of 64 MiB, enough for a 5K screen.
	maxPixels = 1 << 24
	maxCursor = 512
	// maxDamage is how many changed rectangles are kept apart. Further ones are merged.
	maxDamage = 256
)

// A few bytes can copy or resize the whole screen, so a server has a budget of work,
// counted in pixels. It is enough for full HD at 60 frames a second.
const (
	workPerSecond = 3 << 26
	costRectangle = 1 << 10
	costMessage   = 1 << 20
	costResize    = 1 << 26
)

// sendEncodings tells the server which encodings it may use.
func (d *display) sendEncodings(more ...int32) error {
	all := append([]int32{encodingCopyRect, encodingRaw, encodingExtendedSize, encodingSize}, more...)
	return d.conn.send(setEncodings, [1]byte{}, uint16(len(all)), all)
}

// requestUpdate asks for the next update.
func (d *display) requestUpdate() {
	incremental := !d.needsFullUpdate
	d.needsFullUpdate = false
	d.conn.recordError(d.conn.send(updateRequest, incremental, image.Point{}, d.picture.Rect.Max))
}

// spendBudget waits until the server's budget allows the given work.
func (d *display) spendBudget(ctx context.Context, work int) {
	if d.conn.err == nil {
		d.conn.recordError(asGone(d.budget.WaitN(ctx, work)))
	}
}

// readMessages handles the server's messages until the connection fails.
func (d *display) readMessages(ctx context.Context) error {
	c := d.conn
	for c.err == nil {
		c.awaitMessage()
		d.spendBudget(ctx, costMessage)
		switch kind := c.readUint8(); kind {
		case framebufferUpdate:
			d.readUpdate(ctx)
		case setColourMap: // unused with true colour
			c.skip(3)
			c.skip(6 * c.readUint16())
		case bell: // has no body, and is ignored
		case serverCutText:
			d.readCutText(ctx)
		default:
			c.failProtocol("message type %d", kind)
		}
	}
	return c.err
}

// readUpdate applies a FramebufferUpdate to the local framebuffer, and requests the next one.
func (d *display) readUpdate(ctx context.Context) {
	c := d.conn
	c.skip(1)
	for n := c.readUint16(); n > 0 && c.err == nil; n-- {
		at := c.readPoint()
		size := c.readPoint()
		encoding := int32(c.readUint32())
		d.spendBudget(ctx, costRectangle)

		switch encoding {
		case encodingRaw, encodingCopyRect:
			d.paintRectangle(ctx, image.Rectangle{Min: at, Max: at.Add(size)}, encoding)
		case encodingCursor:
			d.readCursor(at, size)
			d.spendBudget(ctx, costMessage)
		case encodingExtendedSize:
			reason, status := at.X, at.Y // this encoding reuses the position's fields
			if d.readScreens(reason, status) && d.setSize(size) {
				d.spendBudget(ctx, costResize)
			}
		case encodingSize:
			if d.setSize(size) {
				d.spendBudget(ctx, costResize)
			}
		default:
			c.failProtocol("encoding %d, which was not asked for", encoding)
		}
	}
	if c.err != nil {
		return
	}

	// A resize that was requested before the first update can be sent now.
	d.mu.Lock()
	wanted := d.pendingSize
	d.updated = true
	d.pendingSize = image.Point{}
	d.mu.Unlock()
	if wanted != (image.Point{}) {
		_ = d.Resize(wanted) // on failure the viewer scales the picture instead
	}

	d.wake()
	d.requestUpdate()
}

// paintRectangle fills r with pixels from the connection (Raw) or from the framebuffer (CopyRect).
func (d *display) paintRectangle(ctx context.Context, r image.Rectangle, encoding int32) {
	from := r
	if encoding == encodingCopyRect {
		from = r.Sub(r.Min).Add(d.conn.readPoint())
	}
	if !r.In(d.picture.Rect) || !from.In(d.picture.Rect) {
		d.conn.failProtocol("a rectangle outside the screen")
	}
	if r.Empty() || d.conn.err != nil {
		return
	}

	const leastWidth = 16 // a row costs a cache line, however narrow
	d.spendBudget(ctx, max(r.Dx(), leastWidth)*r.Dy())
	if encoding == encodingRaw {
		row := make([]byte, 4*r.Dx())
		for y := r.Min.Y; y < r.Max.Y && d.conn.err == nil; y++ {
			d.conn.readFull(row)
			d.mu.Lock()
			copy(d.rowPixels(r, y), row)
			d.mu.Unlock()
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if encoding == encodingCopyRect {
		draw.Draw(d.picture, r, d.picture, from.Min, draw.Src)
	}
	if len(d.damage) < maxDamage {
		d.damage = append(d.damage, r)
	} else {
		d.damage[0] = d.damage[0].Union(r)
	}
}

func isSupportedSize(size image.Point) bool {
	return max(size.X, size.Y) <= tiles.MaxSide && size.X*size.Y <= maxPixels
}

// setSize replaces the framebuffer if size is valid and new, and reports whether it did.
func (d *display) setSize(size image.Point) bool {
	switch {
	case size.X == 0 || size.Y == 0:
		d.conn.failProtocol("an empty screen")
	case !isSupportedSize(size):
		d.conn.recordError(screen.Denied(words.TooLarge.Say(strconv.Itoa(size.X), strconv.Itoa(size.Y))))
	}
	if d.conn.err != nil || size == d.picture.Rect.Max {
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.picture = image.NewRGBA(image.Rectangle{Max: size})
	d.resized = true
	d.needsFullUpdate = true
	return true
}

// readScreens reads an ExtendedDesktopSize, and reports whether the size in it has taken effect.
func (d *display) readScreens(reason, status int) bool {
	const (
		screenBytes = 16
		weAsked     = 1
		forwarded   = 4
	)

	n := d.conn.readUint8()
	d.conn.skip(3)
	screens := d.conn.readBytes(n * screenBytes)
	if reason == weAsked && status != 0 {
		if s := d.seat.Load(); s != nil && status != forwarded {
			s.notifyViewer(words.RefusedSize.Say())
		}
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.screenID = nil
	if n == 1 {
		d.screenID = screens[:4]
	}
	return true
}

// readCursor reads a cursor's pixels and its bit mask, and converts them to RGBA.
func (d *display) readCursor(hot, size image.Point) {
	if max(size.X, size.Y) > maxCursor {
		d.conn.failProtocol("a cursor of %d by %d pixels", size.X, size.Y)
		return
	}

	stride := (size.X + 7) / 8
	pixels := d.conn.readBytes(4 * size.X * size.Y)
	mask := d.conn.readBytes(stride * size.Y)
	for i := range size.X * size.Y {
		p := pixels[4*i:]
		x := i % size.X
		y := i / size.X
		p[0], p[2] = p[2], p[0]
		p[3] = 0xff * (mask[y*stride+x/8] >> (7 - x%8) & 1)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.cursor = &screen.Cursor{ID: crc32.ChecksumIEEE(encodeFields(hot, size, pixels)), Size: size, Hot: hot, RGBA: pixels}
}
