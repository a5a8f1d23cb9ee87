package win32

import (
	"errors"
	"image"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/screen"
	"warren/session/screen/raster"
	"warren/session/screen/tiles"
	"warren/session/screen/words"
)

const (
	// The time from one look at the screen to the next: by Duplication, and by GDI, within
	// livelyFor of a change or of input; else restingEvery.
	duplicateEvery = time.Second / 60
	blitEvery      = time.Second / 45
	restingEvery   = 50 * time.Millisecond
	livelyFor      = time.Second
	// unreadFor is how long a picture that the node has not read holds up the next.
	unreadFor = 100 * time.Millisecond
	// surveyEvery is how often is looked which desktop and monitors there are.
	surveyEvery = 200 * time.Millisecond
	// Duplication that has failed is tried again after firstRetry, and then ever more
	// seldom, up to lastRetry.
	firstRetry = 250 * time.Millisecond
	lastRetry  = time.Minute
)

// monitor is one of the session, in coordinates of the virtual screen.
type monitor struct {
	handle       uintptr
	name         string
	bounds, work image.Rectangle
	primary      bool
}

// monitorList serves EnumDisplayMonitors' callback, of which a process can make only so many.
//
//nolint:gochecknoglobals // see above
var monitorList struct {
	sync.Mutex
	callback uintptr
	handles  []uintptr
}

// monitors are sorted from left to right.
func monitors() (out []monitor) {
	l := &monitorList
	l.Lock()
	defer l.Unlock()
	l.handles = nil
	if l.callback == 0 {
		l.callback = windows.NewCallback(func(h, _, _, _ uintptr) uintptr {
			l.handles = append(l.handles, h)
			return 1
		})
	}
	call(enumDisplayMonitors, 0, 0, l.callback, 0)
	for _, h := range l.handles {
		var info struct { // MONITORINFOEXW
			size         uint32
			bounds, work windows.Rect
			flags        uint32
			device       [32]uint16
		}
		info.size = uint32(unsafe.Sizeof(info))
		if call(getMonitorInfo, h, uintptr(unsafe.Pointer(&info))) != 0 && !rectangle(info.bounds).Empty() {
			name := strings.TrimPrefix(windows.UTF16ToString(info.device[:]), `\\.\`)
			out = append(out, monitor{h, name, rectangle(info.bounds), rectangle(info.work), info.flags&1 != 0})
		}
	}
	slices.SortStableFunc(out, func(a, b monitor) int { return a.bounds.Min.X - b.bounds.Min.X })
	return out
}

// arrangement gives the virtual screen, and the monitors as they lie on a picture of it.
func arrangement(all []monitor) (whole image.Rectangle, out []screen.Monitor) {
	for _, m := range all {
		whole = whole.Union(m.bounds)
	}
	for _, m := range all {
		out = append(out, screen.Monitor{Name: m.name, Bounds: m.bounds.Sub(whole.Min), Primary: m.primary})
	}
	return whole, out
}

// duplicator is Desktop Duplication of all monitors.
type duplicator interface {
	// update lays what has changed into the picture. After an error it is to be closed.
	update(into raster.Picture) ([]image.Rectangle, error)
	close()
}

// capturer keeps the shared picture equal to the screen. It has a thread of its own.
//
//	GDI --duplicate succeeds--> Duplication --error, or another desktop--> GDI
type capturer struct {
	report    func(report)
	duplicate func(whole image.Rectangle, monitors []screen.Monitor) (duplicator, error)

	desktop  desktop
	awake    bool            // the monitors have been woken
	hidden   bool            // the input desktop cannot be opened
	whole    image.Rectangle // of the virtual screen; empty until a layout is asked for
	monitors []screen.Monitor
	shared   section
	cursor   cursor

	private bitmap // what GDI copies into
	scanner raster.Scanner
	blind   bool // all is to be read by GDI first

	duplication duplicator
	retry       time.Time // zero is never
	backOff     time.Duration
	method      string // as it was logged

	surveyed, lively, unread time.Time
}

func newCapturer(to func(report)) *capturer { return &capturer{report: to, duplicate: duplicate} }

// run takes opLayout, opTaken, and the opInput that the hands have done.
func (c *capturer) run(requests <-chan request) {
	ownThread()
	timer := time.NewTimer(0)
	var next time.Time
	for {
		select {
		case r := <-requests:
			now := time.Now()
			switch r.Op {
			case opLayout:
				p, err := c.layout(now)
				c.report(report{ID: r.ID, Picture: p, Outcome: outcomeOf(err)})
			case opTaken:
				c.unread = time.Time{}
			default:
				c.lively, c.unread = now.Add(livelyFor), time.Time{} // it may be unread on a monitor that nobody looks at
				c.scanner.Expect(now)
				if soon := now.Add(duplicateEvery); soon.Before(next) {
					next = soon
				}
			}
		case <-timer.C:
		}
		if c.whole.Empty() {
			continue
		}
		if now := time.Now(); !now.Before(next) && !now.Before(c.unread) {
			next = now.Add(c.look(now))
		}
		timer.Reset(max(time.Until(next), time.Until(c.unread)))
	}
}

// layout begins a picture.
func (c *capturer) layout(now time.Time) (p *picture, err error) {
	c.follow(now)
	if !c.awake {
		c.awake = true
		keepMonitorsOn()
	}
	c.fallBack(now, 0)
	c.private.close()
	c.shared.close()
	c.whole = image.Rectangle{}
	whole, all := arrangement(monitors())
	size := whole.Size()
	switch {
	case whole.Empty():
		return nil, errors.New("the session has no monitor")
	case size.X > tiles.MaxSide || size.Y > tiles.MaxSide || size.X*size.Y > tiles.MaxPixels:
		return nil, refusal{words.TooLarge.Say(strconv.Itoa(size.X), strconv.Itoa(size.Y))}
	}
	if c.shared, err = newSection(size); err != nil {
		return nil, err
	}
	if c.private, err = newBitmap(size); err != nil {
		return nil, err
	}
	c.whole = whole
	c.monitors = all
	c.scanner = raster.Scanner{Screen: image.Rectangle{Max: size}}
	c.blit(now)
	return &picture{Section: c.shared.handle, Size: size, Monitors: all}, nil
}

// wakeMonitors resets the display's idle timer, which turns it on.
func wakeMonitors() { call(setThreadExecutionState, esDisplayRequired) }

// Flags of SetThreadExecutionState.
const esDisplayRequired, esContinuous = 0x2, 0x80000000

// keepMonitorsOn wakes them, and keeps them on for the life of the thread: Windows does not
// paint a monitor that is off. Some machines wake only for input, so the pointer is moved
// by no pixel.
func keepMonitorsOn() {
	wakeMonitors()
	call(setThreadExecutionState, esContinuous|esDisplayRequired)
	if find(questionClass) == 0 {
		var h hands
		h.mouse(mouseInput{flags: mouseMove})
		h.flush()
	}
}

// follow moves to the input desktop.
func (c *capturer) follow(now time.Time) {
	moved, err := c.desktop.follow()
	if moved || c.hidden && err == nil {
		c.fallBack(now, 0)
	}
	if err != nil && !c.hidden && !isSystem() {
		c.report(report{Note: words.NotAService.Say()})
	}
	c.hidden = err != nil
}

// fallBack has GDI capture, and Duplication tried again after a while.
func (c *capturer) fallBack(now time.Time, after time.Duration) {
	if c.duplication != nil {
		c.duplication.close()
	}
	c.duplication = nil
	c.blind = true
	c.retry = now.Add(after)
	c.backOff = after
}

// failed notes that Duplication does not work. It loses access with each change of desktop
// or mode, and is refused to a fifth program.
func (c *capturer) failed(now time.Time, err error) {
	c.fallBack(now, min(max(2*c.backOff, firstRetry), lastRetry))
	if errors.Is(err, errors.ErrUnsupported) {
		c.retry = time.Time{}
	}
	c.log("GDI, since Desktop Duplication fails: " + err.Error())
}

func (c *capturer) log(method string) {
	if method != c.method {
		c.method = method
		c.report(report{Log: method})
	}
}

// look reports what is new on the screen, and gives the time until the next look.
func (c *capturer) look(now time.Time) time.Duration {
	if now.Sub(c.surveyed) >= surveyEvery {
		c.surveyed = now
		c.follow(now)
		if whole, all := arrangement(monitors()); !whole.Empty() && (whole != c.whole || !slices.Equal(all, c.monitors)) {
			c.whole = image.Rectangle{}
			c.report(report{Changed: true})
			return 0
		}
	}
	if c.hidden {
		return restingEvery
	}
	news := report{Damage: c.capture(now)}
	news.Pointer, news.Cursor = c.cursor.look(c.whole.Min)
	if len(news.Damage) > 0 {
		c.lively, c.unread = now.Add(livelyFor), now.Add(unreadFor)
	}
	if len(news.Damage) > 0 || news.Pointer != nil || news.Cursor != nil {
		c.report(news)
	}
	switch {
	case now.After(c.lively):
		return restingEvery
	case c.duplication != nil:
		return duplicateEvery
	}
	return blitEvery
}

// capture brings the shared picture up to date. Duplication begins with a picture by GDI,
// since it gives no frame of a screen that rests.
func (c *capturer) capture(now time.Time) []image.Rectangle {
	if c.duplication == nil && !c.retry.IsZero() && !now.Before(c.retry) {
		d, err := c.duplicate(c.whole, c.monitors)
		if err != nil {
			c.failed(now, err)
		} else {
			c.duplication = d
			c.blind = true
		}
	}
	if c.duplication == nil || c.blind {
		return c.blit(now)
	}
	damage, err := c.duplication.update(c.shared.Picture)
	if err != nil {
		c.failed(now, err)
		c.surveyed = time.Time{}
	} else if len(damage) > 0 {
		c.backOff = 0
		c.log("Desktop Duplication")
	}
	return damage
}

// blit reads a part of the screen by GDI, and compares it.
func (c *capturer) blit(now time.Time) []image.Rectangle {
	area := c.scanner.Next(now)
	if c.blind {
		area = c.scanner.Screen
		c.blind = false
	}
	if area.Empty() {
		return nil
	}
	if !c.private.copyScreen(area, c.whole.Min) { // another desktop is shown
		c.surveyed = time.Time{}
		return nil
	}
	changed := c.shared.Update(c.private.Picture, area)
	c.scanner.Saw(area, changed)
	return changed
}
