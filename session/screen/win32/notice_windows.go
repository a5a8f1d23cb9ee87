package win32

import (
	"context"
	"image"
	"time"
	"unsafe"

	"warren/session/screen"
	"warren/session/screen/notice"
)

// The local user of a remotely viewed screen sees two windows: a consent dialog before the session,
// and a banner during it. Package notice draws both and interprets clicks, in units of one pixel at
// 96 dpi. dialog and banner are the contents that a window calls back. A screen.Watching says which
// technician wants what access.

// The window classes of the consent dialog and the banner. A process shows each window once.
const (
	consentDialogClass = "warren question"
	bannerClass        = "warren banner"
)

// dialog asks the local user to allow or deny a technician's session. It ignores input before
// acceptFrom, which was meant for another window.
type dialog struct {
	question   notice.Question // the dialog's text, buttons and focus
	acceptFrom time.Time
	deadline   time.Time
	seconds    int // the countdown as last drawn
}

// askConsent shows the dialog for at most timeout. It returns nil if the user allows the session.
func askConsent(ctx context.Context, watching screen.Watching, timeout time.Duration) error {
	d := &dialog{question: notice.Question{Watching: watching}, deadline: time.Now().Add(timeout)}
	w := &window{class: consentDialogClass, title: watching.Technician + " asks to see this screen", units: notice.QuestionSize(), content: d}
	return w.run(ctx)
}

func (*dialog) initialPosition(workArea image.Rectangle, size image.Point) image.Point {
	return workArea.Min.Add(workArea.Size().Sub(size).Div(2))
}

// refreshWindow redraws the countdown, and ends the dialog at its deadline. opened says that the
// window has just appeared.
func (d *dialog) refreshWindow(w *window, opened bool) {
	left := time.Until(d.deadline)
	if left <= 0 {
		w.finishWith(screen.ErrNoAnswer)
		return
	}

	if seconds := int((left + time.Second - 1) / time.Second); seconds != d.seconds || w.pixels == nil {
		d.seconds = seconds
		w.showCanvas(d.question.Draw(w.drawingScale(), seconds))
	}

	if opened {
		const inputDelay = notice.Armed
		d.acceptFrom = time.Now().Add(inputDelay)
		movePointerOffAllow(w)
	}
}

// movePointerOffAllow moves the pointer away from the Allow button. A technician may have left it
// there, for a tool that clicks wherever the pointer rests.
func movePointerOffAllow(w *window) {
	const margin = 8 // in pixels at 96 dpi
	at := pointerPosition().Sub(w.bounds.Min).Mul(96).Div(max(w.dpi, 96))
	if at.In(notice.AllowButton().Inset(-margin)) {
		to := w.bounds.Min.Add(w.bounds.Size().Div(2))
		callProc(setCursorPos, uintptr(to.X), uintptr(to.Y))
	}
}

func (d *dialog) handleMessage(w *window, message, wParam, lParam uintptr) {
	effect := notice.Nothing
	switch {
	case message == wmClose:
		effect = notice.Denied
	case message != wmKeyDown && message != wmLButtonDown && message != wmLButtonUp: // not input: ignored
	case time.Now().Before(d.acceptFrom) || !isHardwareInput(): // too early, or not the user's own: ignored
	case message == wmLButtonDown:
		const isPrimaryButton = true
		d.question.Press(w.unitOf(lParam), isPrimaryButton)
	case message == wmLButtonUp:
		effect = d.question.Release(w.unitOf(lParam))
	default:
		effect = d.question.Key(keyOf(wParam))
	}

	switch effect {
	case notice.Allowed, notice.Denied:
		w.finishWith(effect.Err())
	case notice.Refocused:
		w.showCanvas(d.question.Draw(w.drawingScale(), d.seconds))
	case notice.Nothing: // keep waiting
	}
}

func keyOf(code uintptr) notice.Key {
	switch code {
	case 0x1b: // Escape
		return notice.KeyCancel
	case 0x09, 0x25, 0x27: // Tab, Left, Right
		return notice.KeyNext
	case 0x0d, 0x20: // Enter, Space
		return notice.KeyChoose
	}
	return notice.KeyOther
}

// isHardwareInput reports whether the current message was neither injected nor posted by a program.
// Windows counts the input of accessibility tools, such as its on-screen keyboard, as hardware.
// That lets their users answer, and is why no technician's input is injected meanwhile.
func isHardwareInput() bool {
	const hardware, system = 1, 4
	var source struct{ _, origin uint32 } // INPUT_MESSAGE_SOURCE
	callProc(getCurrentInputMessageSource, uintptr(unsafe.Pointer(&source)))
	return (source.origin == hardware || source.origin == system) && callProc(getMessageExtraInfo) != injectedMark
}

// banner tells the local user who is viewing the screen. Its Stop button ends the session. Outside
// the button, the pointer drags the banner out of the way.
type banner struct {
	*notice.Banner
	row                   int // its place among the stacked banners of concurrent sessions
	stopPressed, dragging bool
	dragOffset            image.Point
}

// showBanner shows the banner in a row until ctx ends or the user clicks Stop.
func showBanner(ctx context.Context, watching screen.Watching, row int, shown func(bool)) error {
	b, err := notice.NewBanner(watching)
	if err != nil {
		return err
	}
	w := &window{class: bannerClass, title: watching.Technician + " sees this screen", units: b.Size, onAllDesktops: true, content: &banner{Banner: b, row: row}}
	w.onShown = shown
	return w.run(ctx)
}

func (b *banner) initialPosition(workArea image.Rectangle, size image.Point) image.Point {
	return notice.InRow(workArea, size, b.row)
}

func (b *banner) refreshWindow(w *window, _ bool) {
	if w.pixels == nil {
		w.showCanvas(b.Draw(w.drawingScale()))
	}
}

func (b *banner) handleMessage(w *window, message, wParam, lParam uintptr) {
	const leftButton = 1
	switch message {
	case wmLButtonDown:
		callProc(setCapture, w.handle)
		b.stopPressed = w.unitOf(lParam).In(b.Stop)
		b.dragging = !b.stopPressed
		b.dragOffset = pixelOf(lParam)
	case wmMouseMove:
		if b.dragging && wParam&leftButton != 0 {
			w.moveTo(w.bounds.Min.Add(pixelOf(lParam)).Sub(b.dragOffset))
		}
	case wmLButtonUp:
		if b.stopPressed && w.unitOf(lParam).In(b.Stop) {
			w.finishWith(screen.ErrStopped)
		}
		b.stopPressed = false
		b.dragging = false
		callProc(releaseCapture)
	}
}
