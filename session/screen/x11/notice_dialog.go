//go:build linux

package x11

import (
	"context"
	"image"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
	"warren/session/screen/notice"
)

// dialog is an open window that asks the local user to allow or deny a technician's session.
type dialog struct {
	*window
	question notice.Question // draws the dialog, and interprets keys and clicks
	deadline time.Time
	keysyms  map[xproto.Keycode]xproto.Keysym
}

// Ask asks for consent to the remote desktop session that w describes. It implements screen.Person.
func (d *Display) Ask(ctx context.Context, w screen.Watching) error {
	return d.askConsent(ctx, w, screen.AskTime)
}

// askConsent shows the dialog in the centre of the primary monitor, for at most timeout. It returns
// nil if the user allows the session.
func (d *Display) askConsent(ctx context.Context, w screen.Watching, timeout time.Duration) error {
	win, err := d.openWindow(ctx, notice.QuestionSize(), func(m image.Rectangle, size image.Point) image.Point {
		return m.Min.Add(m.Size().Sub(size).Div(2))
	})
	if err != nil {
		return err
	}
	defer win.Close()

	q := &dialog{window: win, question: notice.Question{Watching: w}, deadline: time.Now().Add(timeout)}
	restoreFocus, err := q.takeFocus()
	if err != nil {
		return err
	}
	defer func() { _ = q.runRequests(restoreFocus) }()

	inputDelay := min(notice.Armed, timeout/2)
	return q.run(ctx, time.Now().Add(inputDelay))
}

// takeFocus takes the keyboard focus and loads the keymap. restoreFocus gives the focus back.
func (d *dialog) takeFocus() (restoreFocus func() error, err error) {
	var previous xproto.Window
	err = d.runRequests(func() error {
		f, err := xproto.GetInputFocus(d.Conn).Reply()
		if err != nil {
			return err
		}
		previous = f.Focus
		// If taking the focus fails, the user can still answer with the pointer.
		xproto.SetInputFocus(d.Conn, xproto.InputFocusPointerRoot, d.id, xproto.TimeCurrentTime)

		setup := xproto.Setup(d.Conn)
		first := setup.MinKeycode
		count := byte(setup.MaxKeycode-setup.MinKeycode) + 1
		m, err := xproto.GetKeyboardMapping(d.Conn, first, count).Reply()
		if err != nil {
			return err
		}

		d.keysyms = map[xproto.Keycode]xproto.Keysym{}
		for i := 0; int(m.KeysymsPerKeycode)*i < len(m.Keysyms) && m.KeysymsPerKeycode > 0; i++ {
			d.keysyms[first+xproto.Keycode(i)] = m.Keysyms[int(m.KeysymsPerKeycode)*i]
		}
		return nil
	})

	return func() error {
		f, err := xproto.GetInputFocus(d.Conn).Reply()
		if err == nil && f.Focus == d.id {
			err = xproto.SetInputFocusChecked(d.Conn, xproto.InputFocusPointerRoot, previous, xproto.TimeCurrentTime).Check()
		}
		return err
	}, err
}

// run shows the dialog with a countdown until it is answered or times out. Input before acceptFrom
// is ignored, because it was meant for another window.
func (d *dialog) run(ctx context.Context, acceptFrom time.Time) error {
	for {
		remaining := time.Until(d.deadline)
		if remaining <= 0 {
			return screen.ErrNoAnswer
		}
		if err := d.draw(int((remaining + time.Second - 1) / time.Second)); err != nil {
			return err
		}

		// Handle events until the countdown's next second, or until the focus moves.
		tick := time.NewTimer(remaining % time.Second)
		if remaining%time.Second == 0 {
			tick.Reset(time.Second)
		}
		for redraw := false; !redraw; {
			e, ticked, err := d.nextEvent(ctx, tick.C)
			if err != nil {
				tick.Stop()
				return err
			}
			if ticked {
				break
			}

			if err := d.keepVisible(e); err != nil {
				return err
			}
			if time.Now().Before(acceptFrom) {
				continue
			}

			effect := d.applyEvent(e)
			if effect == notice.Allowed || effect == notice.Denied {
				tick.Stop()
				return effect.Err() // nil if allowed
			}
			redraw = effect == notice.Refocused
		}
		tick.Stop()
	}
}

// applyEvent passes a click or a key press to the question, and returns its effect.
func (d *dialog) applyEvent(e event) notice.Effect {
	switch e := e.Event.(type) {
	case xproto.ButtonPressEvent:
		d.question.Press(d.unscalePoint(e.EventX, e.EventY), e.Detail == xproto.ButtonIndex1)
	case xproto.ButtonReleaseEvent:
		if e.Detail == xproto.ButtonIndex1 {
			return d.question.Release(d.unscalePoint(e.EventX, e.EventY))
		}
	case xproto.KeyPressEvent:
		switch d.keysyms[e.Detail] {
		case 0xff1b: // Escape
			return d.question.Key(notice.KeyCancel)
		case 0xff09, 0xfe20, 0xff51, 0xff53: // Tab, Left, Right
			return d.question.Key(notice.KeyNext)
		case 0xff0d, 0xff8d, ' ': // Return, Enter
			return d.question.Key(notice.KeyChoose)
		default:
			return d.question.Key(notice.KeyOther)
		}
	}
	return notice.Nothing
}

// draw paints the dialog with the number of seconds left.
func (d *dialog) draw(seconds int) error {
	c, err := d.question.Draw(d.scale, seconds)
	if err != nil {
		return err
	}
	return d.showCanvas(c)
}
