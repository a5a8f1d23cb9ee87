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
	// maxDamage is from how many rectangles on further ones are merged.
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

// accept tells the server what it may send.
func (d *display) accept(more ...int32) error {
	all := append([]int32{encodingCopyRect, encodingRaw, encodingExtendedSize, encodingSize}, more...)
	return d.c.send(setEncodings, [1]byte{}, uint16(len(all)), all)
}

// request asks for the next update.
func (d *display) request() {
	incremental := !d.blank
	d.blank = false
	d.c.fail(d.c.send(updateRequest, incremental, image.Point{}, d.picture.Rect.Max))
}

func (d *display) spend(ctx context.Context, work int) {
	if d.c.err == nil {
		d.c.fail(gone(d.budget.WaitN(ctx, work)))
	}
}

// read takes the server's messages until the connection fails.
func (d *display) read(ctx context.Context) error {
	c := d.c
	for c.err == nil {
		c.await()
		d.spend(ctx, costMessage)
		switch kind := c.u8(); kind {
		case framebufferUpdate:
			d.update(ctx)
		case setColourMap:
			c.skip(3)
			c.skip(6 * c.u16())
		case bell:
		case serverCutText:
			d.cutText(ctx)
		default:
			c.violation("message type %d", kind)
		}
	}
	return c.err
}

func (d *display) update(ctx context.Context) {
	c := d.c
	c.skip(1)
	for n := c.u16(); n > 0 && c.err == nil; n-- {
		at := c.point()
		size := c.point()
		encoding := int32(c.u32())
		d.spend(ctx, costRectangle)
		switch encoding {
		case encodingRaw, encodingCopyRect:
			d.paint(ctx, image.Rectangle{Min: at, Max: at.Add(size)}, encoding)
		case encodingCursor:
			d.readCursor(at, size)
			d.spend(ctx, costMessage)
		case encodingExtendedSize:
			if d.readScreens(at.X, at.Y) && d.setSize(size) {
				d.spend(ctx, costResize)
			}
		case encodingSize:
			if d.setSize(size) {
				d.spend(ctx, costResize)
			}
		default:
			c.violation("encoding %d, which was not asked for", encoding)
		}
	}
	if c.err != nil {
		return
	}
	d.mu.Lock()
	wanted := d.firstSize
	d.updated = true
	d.firstSize = image.Point{}
	d.mu.Unlock()
	if wanted != (image.Point{}) {
		_ = d.Resize(wanted) // the viewer scales the picture instead
	}
	d.wake()
	d.request()
}

func (d *display) paint(ctx context.Context, r image.Rectangle, encoding int32) {
	from := r
	if encoding == encodingCopyRect {
		from = r.Sub(r.Min).Add(d.c.point())
	}
	if !r.In(d.picture.Rect) || !from.In(d.picture.Rect) {
		d.c.violation("a rectangle outside the screen")
	}
	if r.Empty() || d.c.err != nil {
		return
	}
	const leastWidth = 16 // a row costs a cache line, however narrow
	d.spend(ctx, max(r.Dx(), leastWidth)*r.Dy())
	if encoding == encodingRaw {
		row := make([]byte, 4*r.Dx())
		for y := r.Min.Y; y < r.Max.Y && d.c.err == nil; y++ {
			d.c.fill(row)
			d.mu.Lock()
			copy(d.row(r, y), row)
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

func fits(size image.Point) bool {
	return max(size.X, size.Y) <= tiles.MaxSide && size.X*size.Y <= maxPixels
}

// setSize tells whether it made a new framebuffer.
func (d *display) setSize(size image.Point) bool {
	switch {
	case size.X == 0 || size.Y == 0:
		d.c.violation("an empty screen")
	case !fits(size):
		d.c.fail(screen.Denied(words.TooLarge.Say(strconv.Itoa(size.X), strconv.Itoa(size.Y))))
	}
	if d.c.err != nil || size == d.picture.Rect.Max {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.picture = image.NewRGBA(image.Rectangle{Max: size})
	d.resized = true
	d.blank = true
	return true
}

// readScreens reads an ExtendedDesktopSize, and tells whether its size counts.
func (d *display) readScreens(reason, status int) bool {
	const (
		screenBytes = 16
		weAsked     = 1
		forwarded   = 4
	)
	n := d.c.u8()
	d.c.skip(3)
	screens := d.c.bytes(n * screenBytes)
	if reason == weAsked && status != 0 {
		if s := d.seat.Load(); s != nil && status != forwarded {
			s.say(words.RefusedSize.Say())
		}
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.onlyID = nil
	if n == 1 {
		d.onlyID = screens[:4]
	}
	return true
}

func (d *display) readCursor(hot, size image.Point) {
	if max(size.X, size.Y) > maxCursor {
		d.c.violation("a cursor of %d by %d pixels", size.X, size.Y)
		return
	}
	stride := (size.X + 7) / 8
	pixels := d.c.bytes(4 * size.X * size.Y)
	mask := d.c.bytes(stride * size.Y)
	for i := range size.X * size.Y {
		p := pixels[4*i:]
		x := i % size.X
		y := i / size.X
		p[0], p[2] = p[2], p[0]
		p[3] = 0xff * (mask[y*stride+x/8] >> (7 - x%8) & 1)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cursor = &screen.Cursor{ID: crc32.ChecksumIEEE(encode(hot, size, pixels)), Size: size, Hot: hot, RGBA: pixels}
}
