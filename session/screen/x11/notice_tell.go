//go:build linux

package x11

import (
	"context"
	"image"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
	"warren/session/screen/notice"
)

// banner is what a person sees while somebody looks.
type banner struct {
	*window
	stop image.Rectangle // the button
	// What the left button does while it is down.
	pressed, dragged bool
	grip             image.Point
}

// Tell implements screen.Person.
func (d *Display) Tell(ctx context.Context, w screen.Watching) error {
	row, back := d.rows.Take(d.Name())
	defer back()
	return d.tell(ctx, w, row)
}

// tell shows the notice in a row, counted from the top.
func (d *Display) tell(ctx context.Context, w screen.Watching, row int) error {
	b, err := notice.NewBanner(w)
	if err != nil {
		return err
	}
	n := &banner{stop: b.Stop}
	n.window, err = d.openWindow(ctx, b.Size, func(m image.Rectangle, size image.Point) image.Point { return notice.InRow(m, size, row) })
	if err != nil {
		return err
	}
	defer n.Close()
	c, err := b.Draw(n.scale)
	if err != nil {
		return err
	}
	if err := n.show(c); err != nil {
		return err
	}
	again := time.NewTicker(placing)
	defer again.Stop()
	for {
		e, timeout, err := n.wait(ctx, again.C)
		if err != nil {
			return err
		}
		if timeout {
			n.place()
			continue
		}
		if err := n.tend(e); err != nil {
			return err
		}
		if n.stopped(e) {
			return screen.ErrStopped
		}
	}
}

// stopped reports whether the button was pressed and let go; elsewhere the
// pointer drags the notice out of the way.
func (n *banner) stopped(e event) bool {
	switch e := e.Event.(type) {
	case xproto.ButtonPressEvent:
		n.pressed = e.Detail == 1 && n.at(e.EventX, e.EventY).In(n.stop)
		n.dragged = e.Detail == 1 && !n.pressed
		n.grip = image.Pt(int(e.EventX), int(e.EventY))
	case xproto.MotionNotifyEvent:
		if n.dragged {
			to := image.Pt(int(e.RootX), int(e.RootY)).Sub(n.grip)
			to.X = min(max(to.X, 0), max(int(n.screen.WidthInPixels)-n.bounds.Dx(), 0))
			to.Y = min(max(to.Y, 0), max(int(n.screen.HeightInPixels)-n.bounds.Dy(), 0))
			n.move(to)
		}
	case xproto.ButtonReleaseEvent:
		if n.pressed && n.at(e.EventX, e.EventY).In(n.stop) {
			return true
		}
		n.pressed = false
		n.dragged = false
	}
	return false
}
