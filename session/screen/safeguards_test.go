package screen_test

import (
	"context"
	"image"
	"sync/atomic"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/screentest"
	"warren/session/screen/words"
	"warren/session/sessiontest"
)

// fakeDesktop is a backend whose display can be locked and blocked.
type fakeDesktop struct {
	screen.Display
	locked, blocked atomic.Bool
	wasOpenToPerson atomic.Bool // the input was not blocked when the screen was locked
	escape          chan struct{}
}

func (f *fakeDesktop) Open(ctx context.Context, want screen.Want) (_ screen.Display, err error) {
	f.Display, err = screentest.New(image.Pt(300, 200)).Open(ctx, want)
	return f, err
}

func (f *fakeDesktop) IsLocked(context.Context) (bool, error) { return f.locked.Load(), nil }

func (f *fakeDesktop) Lock(ctx context.Context) error {
	f.wasOpenToPerson.Store(!f.blocked.Load())
	f.locked.Store(ctx.Err() == nil)
	return ctx.Err()
}

func (f *fakeDesktop) Block(ctx context.Context, _ screen.Watching, began func()) error {
	f.blocked.Store(true)
	defer f.blocked.Store(false)
	began()
	select {
	case <-f.escape:
		return screen.ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *looking) asksForSafeguards(t *testing.T) {
	t.Helper()
	for _, in := range []*warrenv1.ScreenInput{
		{Input: &warrenv1.ScreenInput_LockOnLeaving{LockOnLeaving: true}},
		{Input: &warrenv1.ScreenInput_BlockInput{BlockInput: true}},
	} {
		if err := l.Input(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
}

func (l *looking) awaitsNotes(t *testing.T, code words.Code, want int) {
	t.Helper()
	l.until(t, "note "+string(code), func() bool {
		got := 0
		for _, e := range l.events {
			if e.GetNote().GetSaid().GetCode() == string(code) {
				got++
			}
		}
		return got == want
	})
}

func TestALostSessionUnblocksAndLocks(t *testing.T) {
	desktop := &fakeDesktop{}
	var audit noted
	request := asking(t, false, &audit)
	request.Rights.Block = true
	technician, device, cut := sessiontest.Pipe()
	l := lookOver(t, kindOf(desktop, screen.Control), request, technician, device, cut)

	l.asksForSafeguards(t)
	l.until(t, "both confirmations", func() bool {
		return has(l.events, (*warrenv1.ScreenEvent).GetLocksOnLeaving) && has(l.events, (*warrenv1.ScreenEvent).GetInputBlocked)
	})
	if desktop.locked.Load() || !desktop.blocked.Load() {
		t.Fatal("during the session, the screen is locked or the input is not blocked")
	}

	cut()
	_ = l.ended(t)
	if !desktop.locked.Load() || desktop.blocked.Load() {
		t.Error("after the session, the screen is not locked or the input is still blocked")
	}
	if desktop.wasOpenToPerson.Load() {
		t.Error("the block ended before the screen was locked")
	}
	if err := audit.is("display :7 of kim is shown", "the keyboard and mouse at the device are blocked",
		"the screen was locked", "the keyboard and mouse at the device work again"); err != nil {
		t.Error(err)
	}
}

func TestABlockThatThePersonEndedDoesNotReturn(t *testing.T) {
	desktop := &fakeDesktop{escape: make(chan struct{})}
	request := asking(t, false, &noted{})
	request.Rights.Block = true
	l := look(t, kindOf(desktop, screen.Control), request)

	l.asksForSafeguards(t)
	desktop.escape <- struct{}{}
	l.awaitsNotes(t, words.BlockEnded, 1)
	l.asksForSafeguards(t)
	l.awaitsNotes(t, words.BlockEnded, 2)
	if desktop.blocked.Load() {
		t.Error("the input is blocked again")
	}
}

func TestWhoMayNotLockOrBlock(t *testing.T) {
	const view, control = 0, 1
	for name, c := range map[string]struct {
		kind                      int
		private, granted, mayLock bool
	}{
		"without the word in the grant": {kind: control, mayLock: true},
		"on a private machine":          {kind: control, private: true, granted: true},
		"without control":               {kind: view, granted: true},
	} {
		t.Run(name, func(t *testing.T) {
			request := asking(t, false, &noted{})
			request.Rights.Block = c.granted
			kinds := screen.Kinds(screen.Config{Backend: &fakeDesktop{}, Video: noVideo, Private: func() bool { return c.private }})
			l := look(t, kinds[c.kind], request)

			l.asksForSafeguards(t)
			l.awaitsNotes(t, words.NoBlock, 1)
			l.note(func() {
				ready := l.events[0].GetReady()
				confirmed := has(l.events, (*warrenv1.ScreenEvent).GetLocksOnLeaving)
				if ready.GetCanBlock() || ready.GetCanLock() != c.mayLock || confirmed != c.mayLock {
					t.Errorf("the device offers %v, and confirms the lock: %t", ready, confirmed)
				}
			})
		})
	}
}
