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

// This file runs in the helper, a process that the node (warren's service) starts inside a Windows
// session to capture its screen for a remote technician. The pixels go into shared memory, and a
// report tells the node which areas have changed (the damage). The input desktop is the one that
// Windows is showing: the user's, or that of the lock screen or a UAC prompt.

const (
	// For activeDuration after a change or input, the screen is polled every duplicationInterval
	// with Desktop Duplication, or every gdiInterval with GDI. Otherwise idleInterval applies.
	duplicationInterval = time.Second / 60
	gdiInterval         = time.Second / 45
	idleInterval        = 50 * time.Millisecond
	activeDuration      = time.Second
	// unreadTimeout is how long a frame that the node has not read delays the next one.
	unreadTimeout = 100 * time.Millisecond
	// layoutCheckInterval is how often the input desktop and the monitors are checked for changes.
	layoutCheckInterval = 200 * time.Millisecond
	// After a failure, Desktop Duplication is retried with a back-off from minBackOff to
	// maxBackOff.
	minBackOff = 250 * time.Millisecond
	maxBackOff = time.Minute
)

// monitor is one of the session's monitors, in coordinates of the virtual screen.
type monitor struct {
	handle           uintptr
	name             string
	bounds, workArea image.Rectangle
	primary          bool
}

// monitorList holds one shared callback for EnumDisplayMonitors, with its results, because a
// process can create only a limited number of callbacks.
//
//nolint:gochecknoglobals // see above
var monitorList struct {
	sync.Mutex
	callback uintptr
	handles  []uintptr
}

// listMonitors returns the monitors, sorted from left to right.
func listMonitors() (out []monitor) {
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
	callProc(enumDisplayMonitors, 0, 0, l.callback, 0)

	for _, h := range l.handles {
		var info struct { // MONITORINFOEXW
			size         uint32
			bounds, work windows.Rect
			flags        uint32
			device       [32]uint16
		}
		info.size = uint32(unsafe.Sizeof(info))
		if callProc(getMonitorInfo, h, uintptr(unsafe.Pointer(&info))) != 0 && !toRectangle(info.bounds).Empty() {
			name := strings.TrimPrefix(windows.UTF16ToString(info.device[:]), `\\.\`)
			isPrimary := info.flags&1 != 0
			out = append(out, monitor{h, name, toRectangle(info.bounds), toRectangle(info.work), isPrimary})
		}
	}

	slices.SortStableFunc(out, func(a, b monitor) int { return a.bounds.Min.X - b.bounds.Min.X })
	return out
}

// arrangeMonitors returns the bounds of the virtual screen, and the monitors relative to its
// corner.
func arrangeMonitors(all []monitor) (screenBounds image.Rectangle, out []screen.Monitor) {
	for _, m := range all {
		screenBounds = screenBounds.Union(m.bounds)
	}
	for _, m := range all {
		out = append(out, screen.Monitor{Name: m.name, Bounds: m.bounds.Sub(screenBounds.Min), Primary: m.primary})
	}
	return screenBounds, out
}

// duplicator captures all monitors with the Desktop Duplication API.
type duplicator interface {
	// copyChanges copies the changed areas into the picture, and returns them. After an error the
	// duplicator must be closed.
	copyChanges(into raster.Picture) ([]image.Rectangle, error)
	close()
}

// capturer copies the screen into memory that the helper process shares with the node. It runs on
// its own thread, and switches between two capture methods:
//
//	GDI --openDuplication succeeds--> Duplication --error, or another desktop--> GDI
type capturer struct {
	sendReport      func(report) // sends a report to the node
	openDuplication func(whole image.Rectangle, monitors []screen.Monitor) (duplicator, error)

	desktop            desktop         // the desktop that this thread is on
	awake              bool            // the monitors have been woken
	desktopUnreachable bool            // the input desktop cannot be opened
	screenBounds       image.Rectangle // the virtual screen; empty until the node requests a layout
	monitors           []screen.Monitor
	shared             section // the picture in shared memory
	cursor             cursor

	gdiBuffer     bitmap         // GDI copies into it, for comparison with shared
	scanner       raster.Scanner // chooses the area that GDI reads next
	needsFullCopy bool           // the next capture must read the whole screen with GDI

	duplication duplicator // nil while GDI is in use
	retryAt     time.Time  // when to try Desktop Duplication again; zero means never
	backOff     time.Duration
	method      string // the capture method that was logged last

	layoutCheckedAt time.Time // zero forces a check at the next poll
	activeUntil     time.Time // until when the screen is polled at the fast rate
	awaitReadUntil  time.Time // until when polling waits for the node to read the last frame
}

func newCapturer(to func(report)) *capturer {
	return &capturer{sendReport: to, openDuplication: openDuplication}
}

// run polls the screen, and handles three requests: opLayout starts a capture, opFrameRead says
// that the node has read the last frame, and opInput says that input has just been injected.
func (c *capturer) run(requests <-chan request) {
	lockToThread()
	timer := time.NewTimer(0)
	var nextPoll time.Time
	for {
		select {
		case r := <-requests:
			now := time.Now()
			switch r.Op {
			case opLayout:
				p, err := c.startCapture(now)
				c.sendReport(report{ID: r.ID, Picture: p, Outcome: outcomeOf(err)})
			case opFrameRead:
				c.awaitReadUntil = time.Time{}
			default: // opInput: the screen is likely to change, so poll faster
				c.activeUntil = now.Add(activeDuration)
				// The last frame may stay unread, if it changed a monitor that nobody is viewing.
				c.awaitReadUntil = time.Time{}
				c.scanner.Expect(now)
				if soon := now.Add(duplicationInterval); soon.Before(nextPoll) {
					nextPoll = soon
				}
			}
		case <-timer.C:
		}

		if c.screenBounds.Empty() {
			continue
		}
		if now := time.Now(); !now.Before(nextPoll) && !now.Before(c.awaitReadUntil) {
			nextPoll = now.Add(c.pollScreen(now))
		}
		timer.Reset(max(time.Until(nextPoll), time.Until(c.awaitReadUntil)))
	}
}

// startCapture allocates the shared picture for the current monitors, and captures the first frame.
func (c *capturer) startCapture(now time.Time) (p *picture, err error) {
	c.followDesktop(now)
	if !c.awake {
		c.awake = true
		keepMonitorsOn()
	}

	c.fallBackToGDI(now, 0)
	c.gdiBuffer.close()
	c.shared.close()
	c.screenBounds = image.Rectangle{}

	screenBounds, all := arrangeMonitors(listMonitors())
	size := screenBounds.Size()
	switch {
	case screenBounds.Empty():
		return nil, errors.New("the session has no monitor")
	case size.X > tiles.MaxSide || size.Y > tiles.MaxSide || size.X*size.Y > tiles.MaxPixels:
		return nil, refusal{words.TooLarge.Say(strconv.Itoa(size.X), strconv.Itoa(size.Y))}
	}

	if c.shared, err = newSection(size); err != nil {
		return nil, err
	}
	if c.gdiBuffer, err = newBitmap(size); err != nil {
		return nil, err
	}

	c.screenBounds = screenBounds
	c.monitors = all
	c.scanner = raster.Scanner{Screen: image.Rectangle{Max: size}}
	c.captureWithGDI(now)
	return &picture{Section: c.shared.handle, Size: size, Monitors: all}, nil
}

// wakeMonitors resets the display's idle timer, which turns it on.
func wakeMonitors() { callProc(setThreadExecutionState, esDisplayRequired) }

// Flags of SetThreadExecutionState.
const esDisplayRequired, esContinuous = 0x2, 0x80000000

// keepMonitorsOn wakes the monitors and keeps them on for the life of the thread, because Windows
// does not paint a monitor that is off. Some machines wake only for input, so it also moves the
// pointer by zero pixels, unless a consent dialog is open.
func keepMonitorsOn() {
	wakeMonitors()
	callProc(setThreadExecutionState, esContinuous|esDisplayRequired)
	if findWindowByClass(consentDialogClass) == 0 {
		var inj injector
		inj.queueMouse(mouseInput{flags: mouseMove})
		inj.flush()
	}
}

// followDesktop moves the thread to the desktop that Windows is showing.
func (c *capturer) followDesktop(now time.Time) {
	moved, err := c.desktop.followInput()
	reachableAgain := c.desktopUnreachable && err == nil
	if moved || reachableAgain {
		c.fallBackToGDI(now, 0)
	}
	if err != nil && !c.desktopUnreachable && !isSystem() {
		// Tell the technician that only a service can show the log-in screen and UAC prompts.
		c.sendReport(report{Note: words.NotAService.Say()})
	}
	c.desktopUnreachable = err != nil
}

// fallBackToGDI switches to GDI, and schedules another attempt at Desktop Duplication.
func (c *capturer) fallBackToGDI(now time.Time, after time.Duration) {
	if c.duplication != nil {
		c.duplication.close()
	}
	c.duplication = nil
	c.needsFullCopy = true
	c.retryAt = now.Add(after)
	c.backOff = after
}

// handleDuplicationError falls back to GDI with a growing back-off. Desktop Duplication loses
// access at each change of desktop or display mode, and Windows allows only four programs to use
// it.
func (c *capturer) handleDuplicationError(now time.Time, err error) {
	c.fallBackToGDI(now, min(max(2*c.backOff, minBackOff), maxBackOff))
	if errors.Is(err, errors.ErrUnsupported) {
		c.retryAt = time.Time{}
	}
	c.logMethod("GDI, since Desktop Duplication fails: " + err.Error())
}

func (c *capturer) logMethod(method string) {
	if method != c.method {
		c.method = method
		c.sendReport(report{Log: method})
	}
}

// pollScreen reports changes of the screen to the node, and returns the time until the next poll.
func (c *capturer) pollScreen(now time.Time) time.Duration {
	if now.Sub(c.layoutCheckedAt) >= layoutCheckInterval {
		c.layoutCheckedAt = now
		c.followDesktop(now)
		screenBounds, all := arrangeMonitors(listMonitors())
		layoutDiffers := screenBounds != c.screenBounds || !slices.Equal(all, c.monitors)
		if !screenBounds.Empty() && layoutDiffers {
			// Stop polling, and have the node request the new layout.
			c.screenBounds = image.Rectangle{}
			c.sendReport(report{Changed: true})
			return 0
		}
	}
	if c.desktopUnreachable {
		return idleInterval
	}

	update := report{Damage: c.captureChanges(now)}
	update.Pointer, update.Cursor = c.cursor.pollChanges(c.screenBounds.Min)
	if len(update.Damage) > 0 {
		c.activeUntil = now.Add(activeDuration)
		c.awaitReadUntil = now.Add(unreadTimeout)
	}
	if len(update.Damage) > 0 || update.Pointer != nil || update.Cursor != nil {
		c.sendReport(update)
	}

	switch {
	case now.After(c.activeUntil):
		return idleInterval
	case c.duplication != nil:
		return duplicationInterval
	}
	return gdiInterval
}

// captureChanges updates the shared picture, and returns the changed areas. The first frame always
// comes from GDI, since Desktop Duplication delivers none while the screen is still.
func (c *capturer) captureChanges(now time.Time) []image.Rectangle {
	if c.duplication == nil && !c.retryAt.IsZero() && !now.Before(c.retryAt) {
		d, err := c.openDuplication(c.screenBounds, c.monitors)
		if err != nil {
			c.handleDuplicationError(now, err)
		} else {
			c.duplication = d
			c.needsFullCopy = true
		}
	}

	if c.duplication == nil || c.needsFullCopy {
		return c.captureWithGDI(now)
	}

	damage, err := c.duplication.copyChanges(c.shared.Picture)
	if err != nil {
		c.handleDuplicationError(now, err)
		c.layoutCheckedAt = time.Time{}
	} else if len(damage) > 0 {
		c.backOff = 0
		c.logMethod("Desktop Duplication")
	}
	return damage
}

// captureWithGDI reads the area that the scanner chooses, and returns the parts that changed.
func (c *capturer) captureWithGDI(now time.Time) []image.Rectangle {
	area := c.scanner.Next(now)
	if c.needsFullCopy {
		area = c.scanner.Screen // the whole screen
		c.needsFullCopy = false
	}
	if area.Empty() {
		return nil
	}

	if !c.gdiBuffer.copyScreen(area, c.screenBounds.Min) { // another desktop is shown
		c.layoutCheckedAt = time.Time{}
		return nil
	}
	changed := c.shared.Update(c.gdiBuffer.Picture, area)
	c.scanner.Saw(area, changed) // these areas will be scanned more often
	return changed
}
