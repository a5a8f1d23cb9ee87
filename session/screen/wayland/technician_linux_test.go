package wayland

import (
	"context"
	"errors"
	"image"
	"slices"
	"sync"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/codec"
	"warren/session/screen/copies"
	"warren/session/screen/screentest"
	"warren/session/screen/tiles"
	"warren/session/screen/words"
	"warren/session/sessiontest"
)

// technician is a whole session, and what its viewer has got.
type technician struct {
	t      *testing.T
	client *screentest.Client
	leave  context.CancelFunc
	over   chan struct{}

	mu      sync.Mutex
	ready   *warrenv1.ScreenReady
	picture *image.NRGBA
	ended   words.Code
	notes   []words.Code
	audit   []string
	asking  bool
	cursors int
	copied  []byte
}

func kindsOf(b screen.Backend) (view, control session.Kind) {
	kinds := screen.Kinds(screen.Config{Backend: b, Video: func(context.Context, codec.Options) (screen.Coder, error) { return nil, codec.ErrMissing }})
	return kinds[0], kinds[1]
}

// control opens a session with keyboard, pointer and clipboard, and waits for its picture.
func (d *desktop) control() *technician {
	d.t.Helper()
	_, control := kindsOf(d.backend())
	w := d.connect(control, session.Rights{ClipboardIn: true, ClipboardOut: true})
	w.until("a picture", func() bool { return w.picture != nil })
	return w
}

func (d *desktop) connect(kind session.Kind, rights session.Rights) *technician {
	d.t.Helper()
	payload, err := screen.Payload(&warrenv1.ScreenRequest{Display: d.wanted, MaxWidth: 1000, MaxHeight: 700})
	d.must(err)
	ours, theirs, cut := sessiontest.Pipe()
	ctx, cancel := context.WithCancel(context.Background())
	w := &technician{t: d.t, leave: cancel, over: make(chan struct{})}
	w.client = screentest.NewClient(ours, screentest.Output{Event: w.onEvent, Painted: func(f tiles.Frame, p *image.NRGBA) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if f.Flags&tiles.Complete != 0 {
			w.picture = &image.NRGBA{Pix: slices.Clone(p.Pix), Stride: p.Stride, Rect: p.Rect}
		}
	}})
	rights.NoticeOptional = rights.NoticeOptional || d.withoutXwayland
	request := session.Request{ID: session.NewID(), Verb: kind.Verb(), Technician: "tess", Payload: payload, Rights: rights, Note: func(text string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.audit = append(w.audit, text)
	}}
	var work sync.WaitGroup
	work.Go(func() {
		if err := kind.Serve(ctx, theirs, request); !errors.Is(err, context.Canceled) {
			d.t.Logf("the session has ended: %v", err)
		}
		theirs.Close()
	})
	work.Go(func() { _ = w.client.Run(ctx) })
	go func() {
		work.Wait()
		close(w.over)
	}()
	d.t.Cleanup(func() {
		cancel()
		cut()
		<-w.over
		if d.t.Failed() {
			d.t.Logf("the viewer has %v, and the notes %v", w.ready, w.notes)
		}
	})
	return w
}

func (w *technician) onEvent(e *warrenv1.ScreenEvent) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch event := e.GetEvent().(type) {
	case *warrenv1.ScreenEvent_Ready:
		w.ready = event.Ready
		w.picture = nil
	case *warrenv1.ScreenEvent_Ended:
		w.ended = words.Code(event.Ended.GetCode())
	case *warrenv1.ScreenEvent_Note:
		w.notes = append(w.notes, words.Code(event.Note.GetSaid().GetCode()))
	case *warrenv1.ScreenEvent_Asking:
		w.asking = true
	case *warrenv1.ScreenEvent_Cursor:
		if !event.Cursor.GetHidden() {
			w.cursors++
		}
	case *warrenv1.ScreenEvent_Clipboard:
		w.copied = append(w.copied[:event.Clipboard.GetOffset()], event.Clipboard.GetPart()...)
	}
}

// until waits for a condition on what the viewer has got, and fails if the session ends instead.
func (w *technician) until(what string, holds func() bool) {
	w.t.Helper()
	waittest.Until(w.t, what, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		if holds() {
			return true
		}
		if w.ended != "" {
			w.t.Fatalf("waiting for %s, the session has ended with %q", what, w.ended)
		}
		return false
	})
}

func (w *technician) endsWith(code words.Code) {
	w.t.Helper()
	waittest.Next(w.t, "the end of the session", w.over)
	if w.ended != code {
		w.t.Fatalf("the session has ended with %q, want %q", w.ended, code)
	}
}

func (w *technician) isTold(code words.Code) {
	w.t.Helper()
	w.until("the note "+string(code), func() bool { return slices.Contains(w.notes, code) })
}

// monitor returns the bounds of a monitor, w.mu held.
func (w *technician) monitor(i int) image.Rectangle {
	if i >= len(w.ready.GetMonitors()) {
		return image.Rectangle{}
	}
	m := w.ready.GetMonitors()[i]
	return image.Rect(0, 0, int(m.GetWidth()), int(m.GetHeight())).Add(image.Pt(int(m.GetX()), int(m.GetY())))
}

// seesExactly waits until each pixel of a monitor is the pattern's, apart from the strip at the top
// that holds the notice and the pointer.
func (w *technician) seesExactly(monitor int, size image.Point, seed byte) {
	w.t.Helper()
	w.until("the exact pattern", func() bool {
		bounds := w.monitor(monitor)
		if w.picture == nil || bounds.Size() != size {
			return false
		}
		for y := 80; y < size.Y; y++ {
			for x := range size.X {
				if w.picture.NRGBAAt(bounds.Min.X+x, bounds.Min.Y+y) != pattern(image.Pt(x, y), size, seed) {
					return false
				}
			}
		}
		return true
	})
}

// seesQuarters waits until each quarter of a monitor has its colour, as it does when it is scaled too.
func (w *technician) seesQuarters(monitor int, size image.Point, seed byte) {
	w.t.Helper()
	w.until("the pattern's quarters", func() bool { return w.hasQuarters(monitor, size, seed) })
}

// hasQuarters reports whether each quarter of a monitor has its colour. The caller holds w.mu.
func (w *technician) hasQuarters(monitor int, size image.Point, seed byte) bool {
	bounds := w.monitor(monitor)
	if w.picture == nil || bounds.Size() != size {
		return false
	}
	for _, quarter := range []image.Point{{1, 1}, {3, 1}, {1, 3}, {3, 3}} {
		at := image.Pt(size.X*quarter.X/4, size.Y*quarter.Y/4)
		got := w.picture.NRGBAAt(bounds.Min.X+at.X, bounds.Min.Y+at.Y)
		want := pattern(at, size, seed)
		if got.R/8 != want.R/8 || got.G/8 != want.G/8 || got.B/8 != want.B/8 {
			return false
		}
	}
	return true
}

func (w *technician) input(in *warrenv1.ScreenInput) {
	w.t.Helper()
	if err := w.client.Input(w.t.Context(), in); err != nil {
		w.t.Fatal(err)
	}
}

// settle waits until the device has done all input so far: it answers an unknown key with a note.
func (w *technician) settle() {
	w.t.Helper()
	w.mu.Lock()
	before := len(w.notes)
	w.mu.Unlock()
	w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Special{Special: "unknown"}})
	w.until("the input is done", func() bool { return slices.Contains(w.notes[before:], words.NoSpecial) })
}

func (w *technician) point(at image.Point, buttons uint32) {
	w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Pointer{Pointer: &warrenv1.ScreenPointer{X: int32(at.X), Y: int32(at.Y), Buttons: buttons}}})
}

func (w *technician) click(at image.Point, buttons uint32) {
	w.point(at, 0)
	w.point(at, buttons)
	w.point(at, 0)
}

func (w *technician) key(code, key string, down bool, modifiers uint32) {
	w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: code, Key: key, Down: down, Modifiers: modifiers}}})
}

func (w *technician) write(text string) {
	w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Text{Text: text}})
}

func (w *technician) copy(c copies.Content) {
	_ = c.Send(func(e *warrenv1.ScreenEvent) error {
		w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Clipboard{Clipboard: e.GetClipboard()}})
		return nil
	})
}
