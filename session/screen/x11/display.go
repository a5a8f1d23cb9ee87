//go:build linux

package x11

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jezek/xgb/damage"
	"github.com/jezek/xgb/randr"
	"github.com/jezek/xgb/shm"
	"github.com/jezek/xgb/xfixes"
	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
	"warren/session/screen/internal/logind"
	"warren/session/screen/notice"
	"warren/session/screen/tiles"
	"warren/session/screen/words"
)

// The extensions' names in the protocol.
const (
	extDamage   = "DAMAGE"
	extFixes    = "XFIXES"
	extRandR    = "RANDR"
	extShm      = "MIT-SHM"
	extXwayland = "XWAYLAND"
)

// setupTimeout is how long a server may take to set up a session after accepting the connection.
const setupTimeout = 5 * time.Second

// Display captures one X display for one remote desktop session. X events set flags and signal
// Woken, and the session then calls Damage, Cursor or Layout to learn what has changed. It
// implements screen.Display.
type Display struct {
	*link            // the X connection
	logind.Desktop   // locks the screen
	endpoint         endpoint
	owner            string
	stopSessionWatch func() bool // stops watching for the end of the session's context
	root             xproto.Drawable
	damage           damage.Damage
	region           xfixes.Region
	limits           []words.Sentence // messages that tell the technician what this display cannot do
	memory           *segment         // nil if pixels are read over the socket
	hasRandR15       bool             // RandR 1.5 or later, which reports monitors' names and bounds
	size             image.Point
	layoutMonitors   []screen.Monitor
	woken            chan struct{}
	bannerRows       *notice.Rows  // keeps the banners of several sessions apart
	seats            *seatRegistry // tracks the sessions that send input to each display
	// compositors lists the machine's Wayland desktops.
	compositors compositors

	mu sync.Mutex
	// Events set these flags, and takeFlag clears them.
	damaged, cursorChanged, layoutChanged bool
	displays                              []screen.Named // the machine's displays
	displaysChanged                       bool           // displays has changed since it was last reported
}

// openDisplay connects to a display and sets it up for a session.
func openDisplay(ctx context.Context, p endpoint) (_ *Display, err error) {
	d := &Display{endpoint: p, bannerRows: &notice.Rows{}, seats: &seatRegistry{}, woken: make(chan struct{}, 1)}
	if d.link, err = connect(ctx, p, d.handleEvent); err != nil {
		return nil, err
	}
	d.owner = displayOwner(d.raw, p.name, logind.Folders()...)
	server, _ := peerCredentials(d.raw) // without them, the name alone finds the session
	d.Desktop = logind.Desktop{PID: cmp.Or(server.Pid, -1), Owns: func(s logind.Session) bool { return s.Display == p.name }}
	d.stopSessionWatch = context.AfterFunc(ctx, func() { d.raw.Close() })

	timeout := time.AfterFunc(setupTimeout, func() { d.raw.Close() })
	err = d.setUp()
	if !timeout.Stop() {
		err = fmt.Errorf("the X server does not answer: %w", os.ErrDeadlineExceeded)
	}
	if err != nil {
		_ = d.Close()
		return nil, fmt.Errorf("display %s: %w", p.name, err)
	}

	go func() { // ends with the connection
		<-d.done
		d.wake()
	}()
	return d, nil
}

// setUp checks that the display is supported, opens the extensions and subscribes to events.
func (d *Display) setUp() error {
	d.root = xproto.Drawable(d.screen.Root)
	if d.openExtension(extXwayland) == nil { // Xwayland's root window does not show the Wayland desktop
		return errWayland()
	}

	is32Bit := d.screen.RootDepth >= 24 && d.bitsPerPixel[d.screen.RootDepth] == 32
	if !is32Bit || d.byteOrder != xproto.ImageOrderLSBFirst || !d.hasBGRPixels() {
		return &screen.Unavailable{Said: words.Depth.Say(strconv.Itoa(int(d.screen.RootDepth)))}
	}

	for _, name := range []string{extDamage, extFixes} {
		if err := d.openExtension(name); err != nil {
			return &screen.Unavailable{Said: words.NoDamage.Say(name)}
		}
	}
	if err := d.runRequests(d.subscribeToEvents); err != nil {
		return err
	}

	if err := d.openExtension(extRandR); err == nil {
		err = d.runRequests(func() error {
			v, err := randr.QueryVersion(d.Conn, 1, 5).Reply()
			if err != nil {
				return err
			}
			d.hasRandR15 = v.MajorVersion > 1 || v.MinorVersion >= 5
			if isXwayland, err := d.isXwayland(); err != nil || isXwayland {
				return errors.Join(err, errWayland())
			}
			return randr.SelectInputChecked(d.Conn, d.screen.Root, randr.NotifyMaskScreenChange|randr.NotifyMaskCrtcChange).Check()
		})
		if err != nil {
			return err
		}
	} else {
		d.limits = append(d.limits, words.NoResize.Say())
	}

	d.openSharedMemory()
	return nil
}

// hasBGRPixels reports whether a pixel's bytes are blue, green and red, in that order.
func (d *Display) hasBGRPixels() bool {
	for _, depth := range d.screen.AllowedDepths {
		for _, v := range depth.Visuals {
			if v.VisualId == d.screen.RootVisual {
				return v.RedMask == 0xff0000 && v.GreenMask == 0xff00 && v.BlueMask == 0xff
			}
		}
	}
	return false
}

// subscribeToEvents requests events for repainted areas, cursor shapes and the root window's size.
func (d *Display) subscribeToEvents() error {
	if _, err := damage.QueryVersion(d.Conn, 1, 1).Reply(); err != nil {
		return err
	}
	if _, err := xfixes.QueryVersion(d.Conn, 5, 0).Reply(); err != nil {
		return err
	}

	id, err := damage.NewDamageId(d.Conn)
	if err != nil {
		return err
	}
	region, err := xfixes.NewRegionId(d.Conn)
	if err != nil {
		return err
	}
	d.damage = id
	d.region = region

	if err := xfixes.CreateRegionChecked(d.Conn, region, nil).Check(); err != nil {
		return err
	}
	if err := damage.CreateChecked(d.Conn, id, d.root, damage.ReportLevelNonEmpty).Check(); err != nil {
		return err
	}
	if err := xfixes.SelectCursorInputChecked(d.Conn, d.screen.Root, xfixes.CursorNotifyMaskDisplayCursor).Check(); err != nil {
		return err
	}

	d.cursorChanged = true
	return xproto.ChangeWindowAttributesChecked(d.Conn, d.screen.Root, xproto.CwEventMask, []uint32{xproto.EventMaskStructureNotify}).Check()
}

// handleEvent sets the flag that corresponds to an event, and wakes the session.
func (d *Display) handleEvent(l *link, e event) {
	var flag *bool
	switch {
	case l.isExtensionEvent(e, extDamage, damage.Notify):
		flag = &d.damaged
	case l.isExtensionEvent(e, extFixes, xfixes.CursorNotify):
		flag = &d.cursorChanged
	case e.number == xproto.ConfigureNotify, l.isExtensionEvent(e, extRandR, randr.ScreenChangeNotify), l.isExtensionEvent(e, extRandR, randr.Notify):
		flag = &d.layoutChanged
	default:
		return
	}

	d.mu.Lock()
	*flag = true
	d.mu.Unlock()
	d.wake()
}

func (d *Display) wake() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// takeFlag returns and clears one of the flags that d.mu guards.
func (d *Display) takeFlag(flag *bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	was := *flag
	*flag = false
	return was
}

// Name returns the display's name, such as ":0".
func (d *Display) Name() string { return d.endpoint.name }

// Owner returns the OS user who owns the display, or "" if unknown.
func (d *Display) Owner() string { return d.owner }

// Woken returns a channel that receives a value when the display has changed or ended.
func (d *Display) Woken() <-chan struct{} { return d.woken }

// Close implements screen.Display.
func (d *Display) Close() error {
	d.stopSessionWatch()
	err := d.link.Close()
	d.memory.free()
	return err
}

// Layout returns the display's size and monitors. It discards the damage, as the caller then grabs
// everything.
func (d *Display) Layout() (screen.Layout, error) {
	d.takeFlag(&d.layoutChanged)
	d.takeFlag(&d.damaged)

	err := d.runRequests(func() error {
		damage.Subtract(d.Conn, d.damage, 0, 0)
		size, monitors, err := d.queryLayout()
		if err != nil {
			return err
		}
		if size.X > tiles.MaxSide || size.Y > tiles.MaxSide || size.X*size.Y > tiles.MaxPixels {
			return &screen.Unavailable{Said: words.TooLarge.Say(strconv.Itoa(size.X), strconv.Itoa(size.Y))}
		}
		d.size = size
		d.layoutMonitors = monitors
		return nil
	})

	d.mu.Lock()
	defer d.mu.Unlock()
	return screen.Layout{Size: d.size, Monitors: d.layoutMonitors, Limits: d.limits, Displays: d.displays}, err
}

// queryLayout asks the server for the display's size and monitors.
func (d *Display) queryLayout() (size image.Point, monitors []screen.Monitor, err error) {
	g, err := xproto.GetGeometry(d.Conn, d.root).Reply()
	if err != nil {
		return size, nil, err
	}
	size = image.Pt(int(g.Width), int(g.Height))
	monitors, err = d.queryMonitors(size)
	return size, monitors, err
}

// layoutDiffers reports whether the size or the monitors differ from Layout's last result. An
// event is not enough: servers also send one when nothing has changed, or Layout already knows.
func (d *Display) layoutDiffers() (differs bool, err error) {
	if !d.takeFlag(&d.layoutChanged) {
		return false, nil
	}

	err = d.runRequests(func() error {
		size, monitors, err := d.queryLayout()
		differs = size != d.size || !slices.Equal(monitors, d.layoutMonitors)
		return err
	})
	if differs { // keep the flag set until Layout is called
		d.mu.Lock()
		d.layoutChanged = true
		d.mu.Unlock()
	}
	return differs, err
}

// Damage returns the areas that were repainted since the last call. If the size or the monitors
// have changed, it returns screen.ErrChanged until Layout is called.
func (d *Display) Damage() (out []image.Rectangle, err error) {
	select {
	case <-d.done:
		return nil, screen.ErrGone
	default:
	}

	differs, err := d.layoutDiffers()
	if differs {
		err = screen.ErrChanged
	}
	if err != nil {
		return nil, err
	}

	if !d.takeFlag(&d.damaged) {
		return nil, nil
	}
	err = d.runRequests(func() error {
		damage.Subtract(d.Conn, d.damage, 0, d.region)
		r, err := xfixes.FetchRegion(d.Conn, d.region).Reply()
		if err != nil {
			return err
		}
		out = clipDamage(r.Rectangles, d.size)
		return nil
	})
	return out, err
}

// maxDamageRects limits the rectangles that are examined one by one. A million full-screen
// rectangles would take seconds, and that work cannot be interrupted.
const maxDamageRects = 4 << 10

// clipDamage clips rectangles to a display of the given size. If there are too many, it returns
// the whole display instead.
func clipDamage(all []xproto.Rectangle, size image.Point) (out []image.Rectangle) {
	whole := image.Rectangle{Max: size}
	if len(all) > maxDamageRects {
		return []image.Rectangle{whole}
	}

	for _, x := range all {
		if v := toRectangle(x.X, x.Y, x.Width, x.Height).Intersect(whole); !v.Empty() {
			out = append(out, v)
		}
	}
	return out
}

func toRectangle(x, y int16, w, h uint16) image.Rectangle {
	return image.Rect(int(x), int(y), int(x)+int(w), int(y)+int(h))
}

// Pointer returns the pointer's position.
func (d *Display) Pointer() (at image.Point, err error) {
	err = d.runRequests(func() error {
		p, err := xproto.QueryPointer(d.Conn, d.screen.Root).Reply()
		if err == nil {
			at = image.Pt(int(p.RootX), int(p.RootY))
		}
		return err
	})
	return at, err
}

// Cursor returns the pointer's shape if it has changed since the last call.
func (d *Display) Cursor() (c screen.Cursor, changed bool, err error) {
	if !d.takeFlag(&d.cursorChanged) {
		return c, false, nil
	}

	err = d.runRequests(func() error {
		r, err := d.getCursor()
		if err != nil {
			return err
		}
		c = screen.Cursor{ID: r.serial, Size: r.size, Hot: r.hot, RGBA: unpremultiplyAlpha(r.argb)}
		return nil
	})
	return c, err == nil, err
}

// unpremultiplyAlpha converts premultiplied ARGB pixels to RGBA bytes with straight alpha.
func unpremultiplyAlpha(argb []uint32) []byte {
	out := make([]byte, 0, 4*len(argb))
	for _, p := range argb {
		a := p >> 24
		for _, c := range []uint32{p >> 16 & 0xff, p >> 8 & 0xff, p & 0xff} {
			if a != 0 {
				c = min(c*255/a, 255)
			}
			out = append(out, byte(c))
		}
		out = append(out, byte(a))
	}
	return out
}

// openSharedMemory sets up shared memory for grabs. If that fails, they use the slower socket.
func (d *Display) openSharedMemory() {
	err := d.openExtension(extShm)
	if err == nil {
		err = d.runRequests(func() error {
			_, err := shm.QueryVersion(d.Conn).Reply()
			return err
		})
	}
	if err == nil {
		d.memory, err = d.createSegment(4 * screen.MaxGrab)
	}

	if err != nil {
		d.memory = nil
		d.limits = append(d.limits, words.SlowPictures.Say())
	}
}
