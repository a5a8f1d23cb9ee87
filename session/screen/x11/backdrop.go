//go:build linux

package x11

import (
	"errors"
	"image"
	"image/color"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen/notice"
)

// The backdrop's text is drawn on a strip of this size, in units.
const stripWidth, stripHeight = 560, 84

func backdrop() color.RGBA { return color.RGBA{0x2a, 0x45, 0x66, 0xff} }

// Backdrop has the empty desktop say what it is, until a program paints another
// background.
func (d *Display) Backdrop(title, text string) error {
	c, err := notice.NewCanvas(stripWidth, stripHeight, sized(d.link))
	if err != nil {
		return err
	}
	c.Fill(image.Rect(0, 0, stripWidth, stripHeight), backdrop())
	centred := func(y int, s notice.Style, words string) error {
		w, err := c.Width(s, words)
		if err == nil {
			_, err = c.Text((stripWidth-w)/2, y, s, words)
		}
		return err
	}
	large, small := notice.Style{Size: 24, Bold: true, Color: notice.Paper()}, notice.Style{Size: 15, Color: notice.Pale()}
	if err := errors.Join(centred(32, large, title), centred(64, small, text)); err != nil {
		return err
	}
	return d.ask(func() error { return d.cover(c) })
}

// cover makes a picture with c in its upper part the root window's background. The
// server keeps it when ours is freed.
func (d *Display) cover(c *notice.Canvas) error {
	pixmap, err := xproto.NewPixmapId(d.Conn)
	if err != nil {
		return err
	}
	gc, err := xproto.NewGcontextId(d.Conn)
	if err != nil {
		return err
	}
	root := d.screen.Root
	width := d.screen.WidthInPixels
	height := d.screen.HeightInPixels
	if err := xproto.CreatePixmapChecked(d.Conn, d.screen.RootDepth, pixmap, d.root, width, height).Check(); err != nil {
		return err
	}
	defer xproto.FreePixmap(d.Conn, pixmap)
	back := backdrop()
	xproto.CreateGC(d.Conn, gc, xproto.Drawable(pixmap), xproto.GcForeground, []uint32{uint32(back.R)<<16 | uint32(back.G)<<8 | uint32(back.B)})
	defer xproto.FreeGC(d.Conn, gc)
	xproto.PolyFillRectangle(d.Conn, xproto.Drawable(pixmap), gc, []xproto.Rectangle{{Width: width, Height: height}})
	size := c.Rect.Size()
	d.put(xproto.Drawable(pixmap), gc, image.Pt((int(width)-size.X)/2, (int(height)-size.Y)/4), size, c.Pixels())
	if err := xproto.ChangeWindowAttributesChecked(d.Conn, root, xproto.CwBackPixmap, []uint32{uint32(pixmap)}).Check(); err != nil {
		return err
	}
	return xproto.ClearAreaChecked(d.Conn, false, root, 0, 0, 0, 0).Check()
}

// put paints a picture, in as many requests as the server wants.
func (l *link) put(on xproto.Drawable, gc xproto.Gcontext, at, size image.Point, pixels []byte) {
	row := 4 * size.X
	most := max((int(xproto.Setup(l.Conn).MaximumRequestLength)*4-32)/row, 1)
	for y := 0; y < size.Y; y += most {
		n := min(most, size.Y-y)
		xproto.PutImage(l.Conn, xproto.ImageFormatZPixmap, on, gc, uint16(size.X), uint16(n),
			int16(at.X), int16(at.Y+y), 0, l.screen.RootDepth, pixels[y*row:(y+n)*row])
	}
}
