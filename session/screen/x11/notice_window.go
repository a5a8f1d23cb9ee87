//go:build linux

package x11

import (
	"context"
	"encoding/binary"
	"errors"
	"image"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
	"warren/session/screen/notice"
)

// window shows the local user the consent dialog for a remote desktop session, or the banner that
// says who is watching. It stays above all other windows, and has its own X connection (link). It
// bypasses the window manager, since there may be none.
type window struct {
	*link
	id     xproto.Window
	gc     xproto.Gcontext
	bounds image.Rectangle
	scale  int
	events chan event // events that do not fit are dropped
	picture
	position    func(monitor image.Rectangle, size image.Point) image.Point // as in openWindow
	monitors    []image.Rectangle                                           // those for which bounds was chosen, the primary one first
	raiseTimes  []time.Time                                                 // when it was recently raised after being covered
	timesHidden int                                                         // how often another program has hidden it
}

// picture is what the window shows.
type picture struct {
	size   image.Point
	pixels []byte
}

// scaleFactor returns the factor by which drawings are enlarged for the display's resolution.
func scaleFactor(l *link) int {
	if l.screen.HeightInPixels >= 1800 {
		return 2
	}
	return 1
}

// openWindow creates and shows a window. size is in pixels before scaling. position returns the
// window's top left corner, given the primary monitor and the scaled size.
func (d *Display) openWindow(ctx context.Context, size image.Point, position func(monitor image.Rectangle, size image.Point) image.Point) (w *window, err error) {
	w = &window{events: make(chan event, 64), position: position}
	if w.link, err = connect(ctx, d.endpoint, w.queueEvent); err != nil {
		return nil, err
	}

	w.scale = scaleFactor(w.link)
	size = size.Mul(w.scale)
	err = w.runRequests(func() error {
		w.subscribeToMonitors()
		if w.monitors, err = w.monitorBounds(); err != nil {
			return err
		}
		w.bounds = image.Rectangle{Max: size}.Add(position(w.monitors[0], size))

		if w.id, err = xproto.NewWindowId(w.Conn); err != nil {
			return err
		}
		if w.gc, err = xproto.NewGcontextId(w.Conn); err != nil {
			return err
		}

		const events = xproto.EventMaskExposure | xproto.EventMaskButtonPress | xproto.EventMaskButtonRelease |
			xproto.EventMaskButton1Motion | xproto.EventMaskKeyPress | xproto.EventMaskVisibilityChange | xproto.EventMaskStructureNotify
		err = xproto.CreateWindowChecked(w.Conn, 0, w.id, w.screen.Root,
			int16(w.bounds.Min.X), int16(w.bounds.Min.Y), uint16(size.X), uint16(size.Y), 0,
			xproto.WindowClassInputOutput, 0, xproto.CwBackPixel|xproto.CwOverrideRedirect|xproto.CwEventMask,
			[]uint32{w.screen.WhitePixel, 1, events}).Check()
		if err != nil {
			return err
		}

		w.setName()
		if err := w.markAsNotification(); err != nil {
			return err
		}

		xproto.CreateGC(w.Conn, w.gc, xproto.Drawable(w.id), 0, nil)
		if err := xproto.MapWindowChecked(w.Conn, w.id).Check(); err != nil {
			return err
		}
		return w.remapUntilShown(ctx)
	})
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *window) setName() {
	const name = "warren"
	xproto.ChangeProperty(w.Conn, xproto.PropModeReplace, w.id, xproto.AtomWmName, xproto.AtomString, 8, uint32(len(name)), []byte(name))
}

// markAsNotification sets the window's type. Without that, the sway compositor would give this
// unmanaged window the keyboard focus, and take it from the user's program.
func (w *window) markAsNotification() error {
	var atoms []xproto.Atom
	for _, name := range []string{"_NET_WM_WINDOW_TYPE", "_NET_WM_WINDOW_TYPE_NOTIFICATION"} {
		r, err := xproto.InternAtom(w.Conn, false, uint16(len(name)), name).Reply()
		if err != nil {
			return err
		}
		atoms = append(atoms, r.Atom)
	}
	value := binary.LittleEndian.AppendUint32(nil, uint32(atoms[1]))
	xproto.ChangeProperty(w.Conn, xproto.PropModeReplace, w.id, atoms[0], xproto.AtomAtom, 32, 1, value)
	return nil
}

// queueEvent queues an event for nextEvent without blocking.
func (w *window) queueEvent(_ *link, e event) {
	select {
	case w.events <- e:
	default:
	}
}

// showCanvas paints a picture of the window's size.
func (w *window) showCanvas(c *notice.Canvas) error {
	w.picture = picture{c.Rect.Size(), c.Pixels()}
	return w.runRequests(w.paint)
}

// paint sends the picture.
func (w *window) paint() error {
	if w.size == (image.Point{}) {
		return nil
	}
	w.putImage(xproto.Drawable(w.id), w.gc, image.Point{}, w.size, w.pixels)
	_, err := xproto.GetInputFocus(w.Conn).Reply() // a round trip, to wait until the server has painted
	return err
}

// maxRaisesPerMinute limits how often a covered window raises itself, because a screen locker does
// the same and the two would compete.
const maxRaisesPerMinute = 6

// errHidden means that another program has destroyed the window, or keeps hiding it.
var errHidden = errors.New("another program of the display takes the window away")

// keepVisible repaints the window, and undoes other programs' attempts to hide or cover it: users
// must be able to see that they are being watched.
func (w *window) keepVisible(e event) error {
	if w.announcesMonitors(e) {
		return w.followMonitors()
	}

	switch e := e.Event.(type) {
	case xproto.ExposeEvent:
		return w.runRequests(w.paint)
	case xproto.DestroyNotifyEvent, xproto.ReparentNotifyEvent:
		return errHidden
	case xproto.UnmapNotifyEvent:
		w.timesHidden++
		if w.timesHidden > maxTimesHidden {
			return errHidden
		}
		w.restorePlacement()
	case xproto.VisibilityNotifyEvent:
		if e.State == xproto.VisibilityUnobscured {
			return nil
		}

		now := time.Now()
		for len(w.raiseTimes) > 0 && now.Sub(w.raiseTimes[0]) > time.Minute {
			w.raiseTimes = w.raiseTimes[1:]
		}
		if len(w.raiseTimes) < maxRaisesPerMinute {
			w.raiseTimes = append(w.raiseTimes, now)
			w.raise()
		}
	}
	return nil
}

const (
	// maxTimesHidden limits how often another program may hide the window.
	maxTimesHidden = 20
	// restoreInterval is how often the window is unconditionally put back in its place, on top.
	restoreInterval = 5 * time.Second
)

func (w *window) raise() {
	xproto.ConfigureWindow(w.Conn, w.id, xproto.ConfigWindowStackMode, []uint32{xproto.StackModeAbove})
}

// moveTo moves the window's top left corner.
func (w *window) moveTo(to image.Point) {
	w.bounds = w.bounds.Add(to.Sub(w.bounds.Min))
	w.restorePlacement()
}

// restorePlacement maps the window, resets its position and size, and raises it.
func (w *window) restorePlacement() {
	xproto.MapWindow(w.Conn, w.id)
	xproto.ConfigureWindow(w.Conn, w.id, xproto.ConfigWindowX|xproto.ConfigWindowY|xproto.ConfigWindowWidth|xproto.ConfigWindowHeight, []uint32{
		uint32(int32(w.bounds.Min.X)), uint32(int32(w.bounds.Min.Y)), uint32(w.bounds.Dx()), uint32(w.bounds.Dy()),
	})
	w.raise()
}

// unscalePoint converts a pixel position in the window to its position before scaling.
func (w *window) unscalePoint(x, y int16) image.Point { return image.Pt(int(x), int(y)).Div(w.scale) }

// nextEvent waits for an event or for timer. It fails if ctx or the connection has ended.
func (w *window) nextEvent(ctx context.Context, timer <-chan time.Time) (e event, timeout bool, err error) {
	select {
	case e = <-w.events:
		return e, false, nil
	case <-timer:
		return event{}, true, nil
	case <-ctx.Done():
		return event{}, false, context.Cause(ctx)
	case <-w.done:
		if ctx.Err() != nil { // which ends the connection, too
			return event{}, false, context.Cause(ctx)
		}
		return event{}, false, screen.ErrGone
	}
}
