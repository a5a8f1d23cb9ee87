package win32

import (
	"context"
	"errors"
	"image"
	"math"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
	"warren/session/screen/notice"
)

const (
	// refreshInterval is how often a window is put back on top, and checks that it is still on the
	// input desktop.
	refreshInterval = 200 * time.Millisecond
	// maxOpenFailures is how often in a row a window may fail to open: desktops come and go.
	maxOpenFailures = 25
)

// Messages.
const (
	wmPaint         = 0x000f
	wmClose         = 0x0010
	wmEraseBkgnd    = 0x0014
	wmMouseActivate = 0x0021
	wmKeyDown       = 0x0100
	wmMouseMove     = 0x0200
	wmLButtonDown   = 0x0201
	wmLButtonUp     = 0x0202
)

// Styles.
const (
	wsPopup        = 0x80000000
	wsExTopmost    = 0x00000008
	wsExToolWindow = 0x00000080 // in no taskbar, and on all virtual desktops
	wsExNoActivate = 0x08000000
)

// content is what a window shows. Its methods are called on the window's thread.
type content interface {
	// initialPosition returns the top left corner for a window of a size on a monitor's work area.
	initialPosition(work image.Rectangle, size image.Point) image.Point
	// refreshWindow is called when the window opens, and then every refreshInterval.
	refreshWindow(w *window, opened bool)
	// handleMessage is called with each window message.
	handleMessage(w *window, message, wParam, lParam uintptr)
}

// window shows the local user the consent dialog for a remote desktop session, or the banner that
// says who is watching. It is on the primary monitor, above all other windows. It has no controls,
// so other programs cannot press a button by sending a message.
//
// Windows shows one desktop at a time, the input desktop: the user's, or that of the lock screen
// and UAC prompts. A window cannot move to another desktop, so it is opened again on each.
type window struct {
	class, title string
	units        image.Point // its size in pixels at 96 dpi
	// onAllDesktops is set for the banner, which follows the input desktop and never takes the
	// keyboard focus. Otherwise the window is only on the user's desktop.
	onAllDesktops bool
	content       content
	// onShown, unless it is nil, is told when the window has opened, and when it has failed.
	onShown func(bool)

	handle     uintptr
	workArea   image.Rectangle // of the monitor
	dpi        int
	bounds     image.Rectangle
	canvasSize image.Point // of the image in pixels, before it is stretched to bounds
	pixels     []byte      // nil if the content must be drawn again

	done    bool
	outcome error
}

// finishWith closes the window for good, and sets the result of run.
func (w *window) finishWith(outcome error) {
	if !w.done {
		w.done = true
		w.outcome = outcome
	}
}

// run shows the window until it is finished or ctx ends.
func (w *window) run(ctx context.Context) error {
	class := struct { // WNDCLASSW
		_      uint32
		proc   uintptr
		_      [2]int32
		_, _   uintptr
		cursor uintptr
		_, _   uintptr
		name   *uint16
	}{proc: windows.NewCallback(w.windowProc), cursor: arrowCursor(), name: toUTF16(w.class)}
	if _, err := tryProc(registerClass, uintptr(unsafe.Pointer(&class))); err != nil {
		return err
	}
	defer func() { callProc(unregisterClass, uintptr(unsafe.Pointer(class.name)), 0) }()

	// Open the window on a new thread each time the desktop changes or opening fails.
	var last desktop
	defer last.close()
	for failures := 0; !w.done; {
		ended := make(chan error)
		var attached desktop
		go func() { // a thread that has had a window may not change its desktop
			lockToThread()
			ended <- w.runOnDesktop(ctx, &attached)
		}()
		err := <-ended
		last.close() // its thread has ended by now
		last = attached

		if err != nil && w.onShown != nil {
			w.onShown(false)
		}

		failures++
		if err == nil {
			failures = 0
		} else if failures > maxOpenFailures {
			return err
		}

		if !w.done {
			if !retry.Pause(ctx, refreshInterval) {
				return context.Cause(ctx)
			}
		}
	}
	return w.outcome
}

// runOnDesktop shows the window on one desktop, until it is finished or has to move to another.
func (w *window) runOnDesktop(ctx context.Context, attached *desktop) error {
	style := uintptr(wsExTopmost | wsExToolWindow)
	if w.onAllDesktops {
		style |= wsExNoActivate
		_, _ = attached.followInput() // on failure it waits on the user's desktop, where threads start
	}

	var err error
	w.handle, err = tryProc(createWindowEx, style, uintptr(unsafe.Pointer(toUTF16(w.class))), uintptr(unsafe.Pointer(toUTF16(w.title))), wsPopup, 0, 0, 0, 0, 0, 0, 0, 0)
	if err != nil {
		return err
	}
	defer callProc(destroyWindow, w.handle)

	for opened := true; !w.done && ctx.Err() == nil; opened = false {
		if !windows.IsWindow(windows.HWND(w.handle)) {
			return errors.New("another program takes the window away")
		}
		if w.onAllDesktops && !opened && inputDesktopChanged(attached) {
			return nil
		}

		w.fitToMonitor()
		w.content.refreshWindow(w, opened)
		w.moveTo(w.bounds.Min) // back on top
		if opened && !w.done && w.onShown != nil {
			w.onShown(true)
		}
		if opened && !w.onAllDesktops {
			callProc(setForegroundWindow, w.handle) // if this is refused, the user can still click
		}

		for until := time.Now().Add(refreshInterval); !w.done && time.Now().Before(until); {
			pumpMessages(uintptr(max(time.Until(until).Milliseconds(), 0) + 1))
		}
	}
	return nil
}

// findWindowByClass returns a window of a class on the thread's desktop, or 0.
func findWindowByClass(class string) uintptr {
	return callProc(findWindow, uintptr(unsafe.Pointer(toUTF16(class))), 0)
}

// pointerPosition returns the pointer's position on the virtual screen.
func pointerPosition() image.Point {
	var p [2]int32
	callProc(getCursorPos, uintptr(unsafe.Pointer(&p)))
	return image.Pt(int(p[0]), int(p[1]))
}

// inputDesktopChanged reports whether a desktop other than d is shown, and can be entered.
func inputDesktopChanged(d *desktop) bool {
	current, err := inputDesktop()
	defer current.close()
	return err == nil && !strings.EqualFold(current.name, d.name)
}

// pumpMessages waits up to the given time for the thread's messages, and dispatches them.
func pumpMessages(milliseconds uintptr) {
	const (
		allInput = 0x04ff
		remove   = 1
		atOnce   = 1000
	)
	callProc(msgWaitForMultipleObjects, 0, 0, 0, milliseconds, allInput)

	var message [6]uint64 // MSG
	for i := 0; i < atOnce && callProc(peekMessage, uintptr(unsafe.Pointer(&message)), 0, 0, 0, remove) != 0; i++ {
		callProc(translateMessage, uintptr(unsafe.Pointer(&message)))
		callProc(dispatchMessage, uintptr(unsafe.Pointer(&message)))
	}
}

// fitToMonitor sets the window's position and size, at first and when the primary monitor changes.
func (w *window) fitToMonitor() {
	for _, m := range listMonitors() {
		if !m.primary {
			continue
		}

		dpi := uint32(96)
		dpiY := uint32(0)
		callProc(getDpiForMonitor, m.handle, 0, uintptr(unsafe.Pointer(&dpi)), uintptr(unsafe.Pointer(&dpiY)))
		dpi = max(dpi, 96)
		if m.workArea != w.workArea || int(dpi) != w.dpi {
			w.workArea = m.workArea
			w.dpi = int(dpi)
			w.pixels = nil
			size := w.units.Mul(w.dpi).Div(96)
			w.bounds = image.Rectangle{Max: size}.Add(w.content.initialPosition(m.workArea, size))
		}
	}
}

// drawingScale returns the monitor's scale, rounded up. For a scale such as 125 %, the canvas is
// shrunk when it is painted.
func (w *window) drawingScale() int { return max((w.dpi+95)/96, 1) }

// showCanvas takes the results of a Draw call. It paints the canvas, or finishes with the error.
func (w *window) showCanvas(c *notice.Canvas, err error) {
	if err != nil {
		w.finishWith(err)
		return
	}
	w.canvasSize = c.Rect.Size()
	w.pixels = c.Pixels()
	w.paint()
}

// moveTo moves the window, keeping it within its monitor, visible and on top.
func (w *window) moveTo(to image.Point) {
	const (
		topmost    = math.MaxUint
		noActivate = 0x10
		showWindow = 0x40
	)

	size := w.bounds.Size()
	to = clampPoint(to, image.Rectangle{Min: w.workArea.Min, Max: w.workArea.Max.Sub(size).Add(image.Pt(1, 1))})
	w.bounds = image.Rectangle{Min: to, Max: to.Add(size)}
	callProc(setWindowPos, w.handle, topmost, uintptr(to.X), uintptr(to.Y), uintptr(size.X), uintptr(size.Y), noActivate|showWindow)
}

func (w *window) paint() {
	if len(w.pixels) == 0 {
		return
	}

	const halftone = 4
	dc := callProc(getDC, w.handle)
	defer callProc(releaseDC, w.handle, dc)
	callProc(setStretchBltMode, dc, halftone)
	callProc(stretchDIBits, dc, 0, 0, uintptr(w.bounds.Dx()), uintptr(w.bounds.Dy()), 0, 0, uintptr(w.canvasSize.X), uintptr(w.canvasSize.Y),
		uintptr(unsafe.Pointer(&w.pixels[0])), uintptr(unsafe.Pointer(topDown(w.canvasSize))), 0, srcCopy)
}

// pixelOf returns the position of a mouse message within the window.
func pixelOf(lParam uintptr) image.Point { return image.Pt(int(int16(lParam)), int(int16(lParam>>16))) }

// unitOf returns the position of a mouse message in pixels at 96 dpi, in which the content is laid
// out.
func (w *window) unitOf(lParam uintptr) image.Point {
	return pixelOf(lParam).Mul(96).Div(max(w.dpi, 96))
}

func (w *window) windowProc(handle, message, wParam, lParam uintptr) uintptr {
	message = uintptr(uint32(message)) // the upper half is undefined
	w.content.handleMessage(w, message, wParam, lParam)

	switch message {
	case wmPaint:
		callProc(validateRect, handle, 0)
		w.paint()
		return 0
	case wmEraseBkgnd, wmClose: // suppress the default handling
		return 1
	case wmMouseActivate:
		const noActivate = 3
		if w.onAllDesktops {
			return noActivate
		}
	}
	return callProc(defWindowProc, handle, message, wParam, lParam)
}
