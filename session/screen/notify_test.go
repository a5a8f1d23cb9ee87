package screen_test

import (
	"context"
	"errors"
	"image"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/screentest"
	"warren/session/screen/words"
)

// fickle is a backend whose notice does what the test says.
type fickle struct {
	*screentest.Backend
	shown       chan bool
	failure     chan error
	loginScreen atomic.Bool
}

type fickleDisplay struct {
	screen.Display
	backend *fickle
}

func (f *fickle) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	d, err := f.Backend.Open(ctx, want)
	return fickleDisplay{d, f}, err
}

func (fickleDisplay) Ask(context.Context, screen.Watching) error { return nil }
func (d fickleDisplay) AtLoginScreen() bool                      { return d.backend.loginScreen.Load() }

func (d fickleDisplay) Tell(ctx context.Context, _ screen.Watching, shown func(bool)) error {
	for {
		select {
		case state := <-d.backend.shown:
			shown(state)
		case err := <-d.backend.failure:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// controlFickle runs a test with a control session whose notice has not appeared yet.
func controlFickle(t *testing.T, optional, loginScreen bool, test func(*testing.T, *fickle, *looking)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fickle{Backend: screentest.New(image.Pt(300, 200)), shown: make(chan bool), failure: make(chan error)}
		f.loginScreen.Store(loginScreen)
		r := ask(t, screen.Control, &warrenv1.ScreenRequest{})
		r.Rights.NoticeOptional = optional
		test(t, f, look(t, kindOf(f, screen.Control), r))
	})
}

// isLive reports whether a change is grabbed, and fails unless input arrives just as much.
func (f *fickle) isLive(t *testing.T, l *looking) bool {
	t.Helper()
	synctest.Wait()
	grabs, inputs := f.Grabs(), len(f.Inputs())
	f.Paint(image.Rect(0, 0, 50, 50), func(int, int) uint32 { return uint32(grabs + 1) })
	_ = l.Input(t.Context(), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Pointer{Pointer: &warrenv1.ScreenPointer{X: 5, Y: 5}}})
	<-time.After(300 * time.Millisecond)

	grabbed, arrived := f.Grabs() > grabs, len(f.Inputs()) > inputs
	if grabbed != arrived {
		t.Errorf("the picture is grabbed: %v, but input arrives: %v", grabbed, arrived)
	}
	return grabbed
}

func TestPictureAndInputWaitForTheNotice(t *testing.T) {
	controlFickle(t, false, false, func(t *testing.T, f *fickle, l *looking) {
		for _, shown := range []bool{false, true, false, true} {
			f.shown <- shown
			if f.isLive(t, l) != shown {
				t.Fatalf("the notice is shown: %v, and the session does the opposite", shown)
			}
		}
		l.sees(t, f.Backend, image.Rect(0, 0, 300, 200))

		f.failure <- errors.New("taken away")
		if f.isLive(t, l) {
			t.Error("the session outlives its notice")
		}
		l.says(t, words.NoNotice)
	})
}

func TestNoPictureWhereTheNoticeNeverAppears(t *testing.T) {
	controlFickle(t, false, false, func(t *testing.T, f *fickle, l *looking) {
		f.failure <- screen.Unable(words.NoXwayland.Say())
		l.says(t, words.NoticeNeedsXwayland)
		if f.Grabs() > 0 {
			t.Error("a picture was grabbed")
		}
	})
	controlFickle(t, false, false, func(t *testing.T, f *fickle, l *looking) {
		<-time.After(time.Minute)
		l.says(t, words.NoNotice)
		if f.Grabs() > 0 {
			t.Error("a picture was grabbed")
		}
	})
}

func TestAGrantCanMakeTheNoticeOptional(t *testing.T) {
	controlFickle(t, true, false, func(t *testing.T, f *fickle, l *looking) {
		f.failure <- errors.New("taken away")
		<-time.After(time.Minute)
		if !f.isLive(t, l) {
			t.Error("the session is held")
		}
	})
}

func TestALoginScreenNeedsNoNoticeUntilSomebodyLogsIn(t *testing.T) {
	controlFickle(t, false, true, func(t *testing.T, f *fickle, l *looking) {
		f.failure <- errors.New("taken away")
		if !f.isLive(t, l) {
			t.Error("the login screen is held")
		}
		f.loginScreen.Store(false)
		l.says(t, words.NoNotice)
	})
}

func TestADisplayThatEndsWithItsNoticeSaysSo(t *testing.T) {
	controlFickle(t, false, false, func(t *testing.T, f *fickle, l *looking) {
		f.shown <- true
		l.sees(t, f.Backend, image.Rect(0, 0, 300, 200))
		f.failure <- screen.ErrGone
		f.End()
		l.says(t, words.DisplayEnded)
	})
}
