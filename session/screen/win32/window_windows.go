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
	// tendEvery is how often a window is put back above all others, and is looked whether it
	// is still on the input desktop.
	tendEvery = 200 * time.Millisecond
	// mostFailures is how often in a row a window may fail to open: desktops come and go.
	mostFailures = 25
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
	// place is where a window of a size begins on a monitor's work area.
	place(work image.Rectangle, size image.Point) image.Point
	// tend is called when the window opens, and then every tendEvery.
	tend(w *window, opened bool)
	// take is told of a message.
	take(w *window, message, wParam, lParam uintptr)
}

// window shows a canvas on the primary monitor, above all others. It has no controls, so
// that other programs' messages press nothing. A window cannot change its desktop: it is
// opened anew on each.
type window struct {
	class, title string
	units        image.Point // its size
	// everywhere is for the banner, which is on every desktop and never takes the keyboard.
	// Otherwise it is on the user's desktop alone.
	everywhere bool
	content    content

	handle uintptr
	work   image.Rectangle // of the monitor
	dpi    int
	bounds image.Rectangle
	size   image.Point // of pixels
	pixels []byte

	done    bool
	outcome error
}

// finish closes the window for good.
func (w *window) finish(outcome error) {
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
	}{proc: windows.NewCallback(w.proc), cursor: arrow(), name: wide(w.class)}
	if _, err := try(registerClass, uintptr(unsafe.Pointer(&class))); err != nil {
		return err
	}
	defer func() { call(unregisterClass, uintptr(unsafe.Pointer(class.name)), 0) }()
	var last desktop
	defer last.close()
	for failures := 0; !w.done; {
		ended := make(chan error)
		var on desktop
		go func() { // a thread that has had a window may not change its desktop
			ownThread()
			ended <- w.stay(ctx, &on)
		}()
		err := <-ended
		last.close() // its thread has ended by now
		last = on
		failures++
		if err == nil {
			failures = 0
		} else if failures > mostFailures {
			return err
		}
		if !w.done {
			if !retry.Pause(ctx, tendEvery) {
				return context.Cause(ctx)
			}
		}
	}
	return w.outcome
}

// stay shows the window on one desktop, for as long as that is the right one.
func (w *window) stay(ctx context.Context, on *desktop) error {
	style := uintptr(wsExTopmost | wsExToolWindow)
	if w.everywhere {
		style |= wsExNoActivate
		_, _ = on.follow() // else it waits on the user's desktop, where threads begin
	}
	var err error
	w.handle, err = try(createWindowEx, style, uintptr(unsafe.Pointer(wide(w.class))), uintptr(unsafe.Pointer(wide(w.title))), wsPopup, 0, 0, 0, 0, 0, 0, 0, 0)
	if err != nil {
		return err
	}
	defer call(destroyWindow, w.handle)
	for opened := true; !w.done && ctx.Err() == nil; opened = false {
		if !windows.IsWindow(windows.HWND(w.handle)) {
			return errors.New("another program takes the window away")
		}
		if w.everywhere && !opened && left(on) {
			return nil
		}
		w.fit()
		w.content.tend(w, opened)
		w.move(w.bounds.Min)
		if opened && !w.everywhere {
			call(setForegroundWindow, w.handle) // where that is refused, the pointer answers
		}
		for until := time.Now().Add(tendEvery); !w.done && time.Now().Before(until); {
			pump(uintptr(max(time.Until(until).Milliseconds(), 0) + 1))
		}
	}
	return nil
}

// find gives a window of a class on the thread's desktop, or 0.
func find(class string) uintptr { return call(findWindow, uintptr(unsafe.Pointer(wide(class))), 0) }

// pointerPlace is where the pointer is on the virtual screen.
func pointerPlace() image.Point {
	var p [2]int32
	call(getCursorPos, uintptr(unsafe.Pointer(&p)))
	return image.Pt(int(p[0]), int(p[1]))
}

// left tells that another desktop than d is shown, and can be entered.
func left(d *desktop) bool {
	now, err := inputDesktop()
	defer now.close()
	return err == nil && !strings.EqualFold(now.name, d.name)
}

// pump waits up to so many milliseconds for the thread's messages, and delivers them.
func pump(milliseconds uintptr) {
	const (
		allInput = 0x04ff
		remove   = 1
		atOnce   = 1000
	)
	call(msgWaitForMultipleObjects, 0, 0, 0, milliseconds, allInput)
	var message [6]uint64 // MSG
	for i := 0; i < atOnce && call(peekMessage, uintptr(unsafe.Pointer(&message)), 0, 0, 0, remove) != 0; i++ {
		call(translateMessage, uintptr(unsafe.Pointer(&message)))
		call(dispatchMessage, uintptr(unsafe.Pointer(&message)))
	}
}

// fit gives the window its first place and size, and others when the monitor changes.
func (w *window) fit() {
	for _, m := range monitors() {
		if !m.primary {
			continue
		}
		dpi := uint32(96)
		same := uint32(0)
		call(getDpiForMonitor, m.handle, 0, uintptr(unsafe.Pointer(&dpi)), uintptr(unsafe.Pointer(&same)))
		if dpi = max(dpi, 96); m.work != w.work || int(dpi) != w.dpi {
			w.work = m.work
			w.dpi = int(dpi)
			w.pixels = nil
			size := w.units.Mul(w.dpi).Div(96)
			w.bounds = image.Rectangle{Max: size}.Add(w.content.place(m.work, size))
		}
	}
}

// scale is what to draw at. The canvas is shrunk to fit a scale such as 125 %.
func (w *window) scale() int { return max((w.dpi+95)/96, 1) }

// show has the window show what was drawn.
func (w *window) show(c *notice.Canvas, err error) {
	if err != nil {
		w.finish(err)
		return
	}
	w.size, w.pixels = c.Rect.Size(), c.Pixels()
	w.paint()
}

// move puts the window at a place on its monitor, in sight and on top.
func (w *window) move(to image.Point) {
	const (
		topmost    = math.MaxUint
		noActivate = 0x10
		showWindow = 0x40
	)
	size := w.bounds.Size()
	to = within(to, image.Rectangle{Min: w.work.Min, Max: w.work.Max.Sub(size).Add(image.Pt(1, 1))})
	w.bounds = image.Rectangle{Min: to, Max: to.Add(size)}
	call(setWindowPos, w.handle, topmost, uintptr(to.X), uintptr(to.Y), uintptr(size.X), uintptr(size.Y), noActivate|showWindow)
}

func (w *window) paint() {
	if len(w.pixels) == 0 {
		return
	}
	const halftone = 4
	dc := call(getDC, w.handle)
	defer call(releaseDC, w.handle, dc)
	call(setStretchBltMode, dc, halftone)
	call(stretchDIBits, dc, 0, 0, uintptr(w.bounds.Dx()), uintptr(w.bounds.Dy()), 0, 0, uintptr(w.size.X), uintptr(w.size.Y),
		uintptr(unsafe.Pointer(&w.pixels[0])), uintptr(unsafe.Pointer(topDown(w.size))), 0, srcCopy)
}

// pixelOf is where in the window a message of the mouse happened.
func pixelOf(lParam uintptr) image.Point { return image.Pt(int(int16(lParam)), int(int16(lParam>>16))) }

// unitOf is the same in units.
func (w *window) unitOf(lParam uintptr) image.Point {
	return pixelOf(lParam).Mul(96).Div(max(w.dpi, 96))
}

func (w *window) proc(handle, message, wParam, lParam uintptr) uintptr {
	message = uintptr(uint32(message)) // the upper half is undefined
	w.content.take(w, message, wParam, lParam)
	switch message {
	case wmPaint:
		call(validateRect, handle, 0)
		w.paint()
		return 0
	case wmEraseBkgnd, wmClose:
		return 1
	case wmMouseActivate:
		const noActivate = 3
		if w.everywhere {
			return noActivate
		}
	}
	return call(defWindowProc, handle, message, wParam, lParam)
}
