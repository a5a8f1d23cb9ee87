package screen

import (
	"context"
	"errors"
	"sync"
	"time"

	"warren/internal/retry"
	"warren/session/screen/words"
)

// A session is held, so that it sends no picture and takes no input, while the person at the
// display sees no notice. It ends if the notice cannot be shown, or is taken away for good.

const (
	// noticeTimeout is how long the notice may take to appear. Xwayland may have to start first.
	noticeTimeout = 20 * time.Second
	// displayEndDelay is how long a display that ends may outlive its notice.
	displayEndDelay = 500 * time.Millisecond
	// loginPollInterval is how often a login screen without a notice is checked for a login.
	loginPollInterval = 200 * time.Millisecond
)

// LoginScreen is implemented by a Person whose display may show a login screen.
type LoginScreen interface {
	// AtLoginScreen reports whether it is known that nobody is logged in on the display now.
	AtLoginScreen() bool
}

// showNotice shows the notice until ctx ends, and closes gone afterwards. If the session needs the
// notice, it returns once that is on the screen, or has failed.
func (v *viewer) showNotice(ctx context.Context, person Person, w Watching) (gone <-chan struct{}, err error) {
	loginScreen, mayBeLoginScreen := person.(LoginScreen)
	isExcused := func() bool {
		return v.request.Rights.NoticeOptional || (mayBeLoginScreen && loginScreen.AtLoginScreen())
	}

	ready := make(chan struct{})
	markReady := sync.OnceFunc(func() { close(ready) })
	setShown := func(shown bool) {
		held := !shown && !isExcused()
		v.held.Store(held)
		v.wake()
		if !held {
			markReady()
		}
	}
	setShown(false)

	ended := make(chan struct{})
	go func() { // ends with ctx; the caller waits for it
		defer close(ended)
		err := person.Tell(ctx, w, setShown)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, ErrStopped) {
			v.kind.viewers.blockTechnician(w.Technician)
			v.cancel(&endError{message: words.Stopped.Say()})
			return
		}

		setShown(false)
		if isExcused() {
			v.noteMissingNotice(err)
		}
		if v.request.Rights.NoticeOptional {
			return
		}
		for isExcused() {
			if !retry.Pause(ctx, loginPollInterval) {
				return
			}
		}
		v.held.Store(true)
		v.endWithoutNotice(ctx, err)
	}()
	return ended, v.awaitNotice(ctx, ready)
}

// awaitNotice returns nil once ready is closed, unless the session or the display ends first.
func (v *viewer) awaitNotice(ctx context.Context, ready <-chan struct{}) error {
	timeout := time.NewTimer(noticeTimeout)
	defer timeout.Stop()
	for {
		select {
		case <-ready:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout.C:
			return &endError{message: words.NoNotice.Say()}
		case <-v.display.Woken():
			if _, err := v.display.Damage(); errors.Is(err, ErrGone) {
				return err
			}
		}
	}
}

// noteMissingNotice tells the audit log and the technician that the session has no notice.
func (v *viewer) noteMissingNotice(err error) {
	if errors.Is(err, ErrUnable) {
		v.auditNote("the notice cannot be shown")
		v.queueNote(SentenceOf(err))
		return
	}
	v.auditNote("the notice was taken away")
	v.kind.viewers.cfg.Log.Warn("notice of a session was not shown", "session", v.request.ID.String(), "err", err)
}

// endWithoutNotice ends a held session whose notice has failed with err. If the display is ending
// too, the send loop gets the time to report that instead.
func (v *viewer) endWithoutNotice(ctx context.Context, err error) {
	message := words.NoNotice.Say()
	if SentenceOf(err).Code == words.NoXwayland {
		message = words.NoticeNeedsXwayland.Say()
	} else if !retry.Pause(ctx, displayEndDelay) {
		return
	}
	v.cancel(&endError{message: message, cause: err})
}

// followHeldDisplay keeps up with the display of a held session, and sends nothing of it.
func (v *viewer) followHeldDisplay() (time.Duration, error) {
	v.wasHeld = true
	_, err := v.display.Damage()
	if errors.Is(err, ErrChanged) {
		_, err = v.display.Layout()
	}
	return displayEndDelay / 5, err
}
