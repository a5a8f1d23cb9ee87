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

// banner is the window that tells the local user that a technician is viewing the screen.
type banner struct {
	*window
	stopButton image.Rectangle
	// While the left mouse button is down, it either presses Stop or drags the banner by
	// dragOffset.
	stopPressed, dragging bool
	dragOffset            image.Point
}

// Tell implements screen.Person. It shows the banner until ctx ends or the user clicks Stop.
func (d *Display) Tell(ctx context.Context, w screen.Watching, shown func(bool)) error {
	row, freeRow := d.bannerRows.Take(d.Name())
	defer freeRow()
	return d.showBanner(ctx, w, row, shown)
}

// showBanner shows the banner in a row, counted from the top of the monitor.
func (d *Display) showBanner(ctx context.Context, w screen.Watching, row int, shown func(bool)) error {
	b, err := notice.NewBanner(w)
	if err != nil {
		return err
	}

	win := &banner{stopButton: b.Stop}
	win.window, err = d.openBanner(ctx, b, row)
	if err != nil {
		return err
	}
	defer win.Close()
	shown(true)

	ticker := time.NewTicker(restoreInterval)
	defer ticker.Stop()
	for {
		e, timeout, err := win.nextEvent(ctx, ticker.C)
		if err != nil {
			return err
		}
		if timeout {
			win.restorePlacement()
			err = win.followMonitors() // in case its event was dropped
		} else {
			err = win.keepVisible(e)
		}
		if err != nil {
			return err
		}
		if win.handlePointer(e) {
			return screen.ErrStopped
		}
	}
}

// openBanner opens a window in a row, and paints b into it.
func (d *Display) openBanner(ctx context.Context, b *notice.Banner, row int) (*window, error) {
	win, err := d.openWindow(ctx, b.Size, func(m image.Rectangle, size image.Point) image.Point { return notice.InRow(m, size, row) })
	if err != nil {
		return nil, err
	}

	c, err := b.Draw(win.scale)
	if err == nil {
		err = win.showCanvas(c)
	}
	if err != nil {
		win.Close()
		return nil, err
	}
	return win, nil
}

// handlePointer reports whether an event completes a click on the Stop button. Outside the button,
// the pointer drags the banner out of the way.
func (b *banner) handlePointer(e event) bool {
	switch e := e.Event.(type) {
	case xproto.ButtonPressEvent:
		b.stopPressed = e.Detail == 1 && b.unscalePoint(e.EventX, e.EventY).In(b.stopButton)
		b.dragging = e.Detail == 1 && !b.stopPressed
		b.dragOffset = image.Pt(int(e.EventX), int(e.EventY))
	case xproto.MotionNotifyEvent:
		if b.dragging {
			pointer := image.Pt(int(e.RootX), int(e.RootY))
			b.dragTo(pointer.Sub(b.dragOffset), pointer)
		}
	case xproto.ButtonReleaseEvent:
		if b.stopPressed && b.unscalePoint(e.EventX, e.EventY).In(b.stopButton) {
			return true
		}
		b.stopPressed = false
		b.dragging = false
	}
	return false
}
