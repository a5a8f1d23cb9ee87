//go:build linux

package main

import (
	"fmt"

	"github.com/jezek/xgb"
	"github.com/jezek/xgb/xproto"
)

// painter is a client of the X server that shows numbers.
type painter struct {
	*numbers
	x      *xgb.Conn
	root   xproto.Window
	window xproto.Window
	back   xproto.Pixmap
	black  xproto.Gcontext
	white  xproto.Gcontext
	draw   xproto.Gcontext
}

func newPainter(display string) (*painter, error) {
	x, err := xgb.NewConnDisplay(display)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", display, err)
	}
	screen := xproto.Setup(x).DefaultScreen(x)
	p := &painter{x: x, root: screen.Root}
	ids := make([]uint32, 5)
	for i := range ids {
		if ids[i], err = x.NewId(); err != nil {
			return nil, err
		}
	}
	p.window, p.back = xproto.Window(ids[0]), xproto.Pixmap(ids[1])
	p.black = xproto.Gcontext(ids[2])
	p.white = xproto.Gcontext(ids[3])
	p.draw = xproto.Gcontext(ids[4])
	for _, c := range []func() error{
		func() error {
			return xproto.CreateWindowChecked(x, screen.RootDepth, p.window, p.root, 0, 0, blocks*blockWidth, tall, 0,
				xproto.WindowClassInputOutput, screen.RootVisual, xproto.CwBackPixel|xproto.CwOverrideRedirect|xproto.CwEventMask,
				[]uint32{screen.BlackPixel, 1, xproto.EventMaskKeyPress}).Check()
		},
		func() error {
			return xproto.CreatePixmapChecked(x, screen.RootDepth, p.back, xproto.Drawable(p.root), blocks*blockWidth, tall).Check()
		},
		func() error {
			return xproto.CreateGCChecked(x, p.black, xproto.Drawable(p.root), xproto.GcForeground, []uint32{0}).Check()
		},
		func() error {
			return xproto.CreateGCChecked(x, p.white, xproto.Drawable(p.root), xproto.GcForeground, []uint32{0xffffff}).Check()
		},
		func() error { return xproto.CreateGCChecked(x, p.draw, xproto.Drawable(p.root), 0, nil).Check() },
		func() error {
			return xproto.ChangeWindowAttributesChecked(x, p.root, xproto.CwBackPixel, []uint32{0x335577}).Check()
		},
		func() error { return xproto.ClearAreaChecked(x, false, p.root, 0, 0, 0, 0).Check() },
		func() error { return xproto.MapWindowChecked(x, p.window).Check() },
	} {
		if err := c(); err != nil {
			return nil, fmt.Errorf("set up the painter: %w", err)
		}
	}
	p.numbers = newNumbers(p)
	go p.keys() // ends with the connection
	return p, nil
}

func (p *painter) close() { p.x.Close() }

func (p *painter) keys() {
	for {
		e, err := p.x.WaitForEvent()
		if e == nil && err == nil {
			return
		}
		if _, ok := e.(xproto.KeyPressEvent); ok {
			p.pressed()
		}
	}
}

func (p *painter) focus() {
	xproto.SetInputFocus(p.x, xproto.InputFocusParent, p.window, xproto.TimeCurrentTime)
}

func (p *painter) show() {
	xproto.ConfigureWindow(p.x, p.window, xproto.ConfigWindowStackMode, []uint32{xproto.StackModeAbove})
	xproto.CopyArea(p.x, xproto.Drawable(p.back), xproto.Drawable(p.window), p.draw, 0, 0, 0, 0, blocks*blockWidth, tall)
}

func (p *painter) prepare(number uint16) {
	var dark, light []xproto.Rectangle
	for i := range blocks {
		r := xproto.Rectangle{X: int16(i * blockWidth), Width: blockWidth, Height: tall}
		if isLight(number, i) {
			light = append(light, r)
		} else {
			dark = append(dark, r)
		}
	}
	xproto.PolyFillRectangle(p.x, xproto.Drawable(p.back), p.black, dark)
	xproto.PolyFillRectangle(p.x, xproto.Drawable(p.back), p.white, light)
}
