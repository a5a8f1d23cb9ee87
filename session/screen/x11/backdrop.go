//go:build linux

package x11

import (
	"errors"
	"image"
	"image/color"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen/notice"
)

// The backdrop's text is drawn on a strip of this size, in pixels before scaling.
const stripWidth, stripHeight = 560, 84

func backdropColour() color.RGBA { return color.RGBA{0x2a, 0x45, 0x66, 0xff} }

// Backdrop sets a desktop background with a title and a line of text that explain the empty
// desktop. It stays until a program sets another background.
func (d *Display) Backdrop(title, text string) error {
	c, err := notice.NewCanvas(stripWidth, stripHeight, scaleFactor(d.link))
	if err != nil {
		return err
	}
	c.Fill(image.Rect(0, 0, stripWidth, stripHeight), backdropColour())

	drawCentred := func(y int, s notice.Style, words string) error {
		w, err := c.Width(s, words)
		if err == nil {
			_, err = c.Text((stripWidth-w)/2, y, s, words)
		}
		return err
	}
	large := notice.Style{Size: 24, Bold: true, Color: notice.Paper()}
	small := notice.Style{Size: 15, Color: notice.Pale()}
	if err := errors.Join(drawCentred(32, large, title), drawCentred(64, small, text)); err != nil {
		return err
	}

	return d.runRequests(func() error { return d.setBackground(c) })
}

// setBackground sets the root window's background to a pixmap with c in its upper part. The server
// keeps the background after the pixmap is freed.
func (d *Display) setBackground(c *notice.Canvas) error {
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

	colour := backdropColour()
	xproto.CreateGC(d.Conn, gc, xproto.Drawable(pixmap), xproto.GcForeground, []uint32{uint32(colour.R)<<16 | uint32(colour.G)<<8 | uint32(colour.B)})
	defer xproto.FreeGC(d.Conn, gc)
	xproto.PolyFillRectangle(d.Conn, xproto.Drawable(pixmap), gc, []xproto.Rectangle{{Width: width, Height: height}})
	size := c.Rect.Size()
	d.putImage(xproto.Drawable(pixmap), gc, image.Pt((int(width)-size.X)/2, (int(height)-size.Y)/4), size, c.Pixels())

	if err := xproto.ChangeWindowAttributesChecked(d.Conn, root, xproto.CwBackPixmap, []uint32{uint32(pixmap)}).Check(); err != nil {
		return err
	}
	return xproto.ClearAreaChecked(d.Conn, false, root, 0, 0, 0, 0).Check()
}

// putImage draws pixels on target, split into requests that fit the server's length limit.
func (l *link) putImage(target xproto.Drawable, gc xproto.Gcontext, at, size image.Point, pixels []byte) {
	rowBytes := 4 * size.X
	rowsPerRequest := max((int(xproto.Setup(l.Conn).MaximumRequestLength)*4-32)/rowBytes, 1)
	for y := 0; y < size.Y; y += rowsPerRequest {
		n := min(rowsPerRequest, size.Y-y)
		xproto.PutImage(l.Conn, xproto.ImageFormatZPixmap, target, gc, uint16(size.X), uint16(n),
			int16(at.X), int16(at.Y+y), 0, l.screen.RootDepth, pixels[y*rowBytes:(y+n)*rowBytes])
	}
}
