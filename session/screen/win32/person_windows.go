package win32

import (
	"context"
	"image"
	"time"
	"unsafe"

	"warren/session/screen"
	"warren/session/screen/notice"
)

// Classes of the two windows. A helper shows each once.
const (
	questionClass = "warren question"
	bannerClass   = "warren banner"
)

// dialog is a question that is open.
type dialog struct {
	question   notice.Question
	armed, end time.Time
	seconds    int // as drawn
}

// ask is screen.Person's Ask.
func ask(ctx context.Context, who screen.Watching, within time.Duration) error {
	d := &dialog{question: notice.Question{Watching: who}, end: time.Now().Add(within)}
	w := &window{class: questionClass, title: who.Technician + " asks to see this screen", units: notice.QuestionSize(), content: d}
	return w.run(ctx)
}

func (*dialog) place(work image.Rectangle, size image.Point) image.Point {
	return work.Min.Add(work.Size().Sub(size).Div(2))
}

func (d *dialog) tend(w *window, opened bool) {
	left := time.Until(d.end)
	if left <= 0 {
		w.finish(screen.ErrNoAnswer)
		return
	}
	if seconds := int((left + time.Second - 1) / time.Second); seconds != d.seconds || w.pixels == nil {
		d.seconds = seconds
		w.show(d.question.Draw(w.scale(), seconds))
	}
	if opened {
		d.armed = time.Now().Add(notice.Armed)
		clearAllow(w)
	}
}

// clearAllow moves the pointer off Allow. A technician may have left it there, for a tool
// that clicks where the pointer rests.
func clearAllow(w *window) {
	const margin = 8 // units
	at := pointerPlace().Sub(w.bounds.Min).Mul(96).Div(max(w.dpi, 96))
	if at.In(notice.AllowButton().Inset(-margin)) {
		to := w.bounds.Min.Add(w.bounds.Size().Div(2))
		call(setCursorPos, uintptr(to.X), uintptr(to.Y))
	}
}

func (d *dialog) take(w *window, message, wParam, lParam uintptr) {
	effect := notice.Nothing
	switch {
	case message == wmClose:
		effect = notice.Denied
	case message != wmKeyDown && message != wmLButtonDown && message != wmLButtonUp:
	case time.Now().Before(d.armed) || !byHand():
	case message == wmLButtonDown:
		d.question.Press(w.unitOf(lParam), true)
	case message == wmLButtonUp:
		effect = d.question.Release(w.unitOf(lParam))
	default:
		effect = d.question.Key(keyOf(wParam))
	}
	switch effect {
	case notice.Allowed, notice.Denied:
		w.finish(effect.Err())
	case notice.Refocused:
		w.show(d.question.Draw(w.scale(), d.seconds))
	case notice.Nothing:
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

// byHand tells that the message being handled was neither injected nor posted by a program.
// Windows counts the input of accessibility tools, such as its on-screen keyboard, as hardware.
// That lets their users answer, and is why no technician's input is injected meanwhile.
func byHand() bool {
	const hardware, system = 1, 4
	var source struct{ _, origin uint32 } // INPUT_MESSAGE_SOURCE
	call(getCurrentInputMessageSource, uintptr(unsafe.Pointer(&source)))
	return (source.origin == hardware || source.origin == system) && call(getMessageExtraInfo) != ourInput
}

// banner says who looks. Its button stops that; elsewhere the pointer drags it out of the way.
type banner struct {
	*notice.Banner
	row              int
	pressed, dragged bool
	grip             image.Point
}

// tell is screen.Person's Tell.
func tell(ctx context.Context, who screen.Watching, row int) error {
	b, err := notice.NewBanner(who)
	if err != nil {
		return err
	}
	w := &window{class: bannerClass, title: who.Technician + " sees this screen", units: b.Size, everywhere: true, content: &banner{Banner: b, row: row}}
	return w.run(ctx)
}

func (b *banner) place(work image.Rectangle, size image.Point) image.Point {
	return notice.InRow(work, size, b.row)
}

func (b *banner) tend(w *window, _ bool) {
	if w.pixels == nil {
		w.show(b.Draw(w.scale()))
	}
}

func (b *banner) take(w *window, message, wParam, lParam uintptr) {
	const leftButton = 1
	switch message {
	case wmLButtonDown:
		call(setCapture, w.handle)
		b.pressed = w.unitOf(lParam).In(b.Stop)
		b.dragged, b.grip = !b.pressed, pixelOf(lParam)
	case wmMouseMove:
		if b.dragged && wParam&leftButton != 0 {
			w.move(w.bounds.Min.Add(pixelOf(lParam)).Sub(b.grip))
		}
	case wmLButtonUp:
		if b.pressed && w.unitOf(lParam).In(b.Stop) {
			w.finish(screen.ErrStopped)
		}
		b.pressed = false
		b.dragged = false
		call(releaseCapture)
	}
}
