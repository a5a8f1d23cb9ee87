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

// dialog is a question that is open.
type dialog struct {
	*window
	question notice.Question
	end      time.Time
	codes    map[xproto.Keycode]xproto.Keysym
}

// Ask implements screen.Person.
func (d *Display) Ask(ctx context.Context, w screen.Watching) error {
	return d.question(ctx, w, screen.AskTime)
}

func (d *Display) question(ctx context.Context, w screen.Watching, within time.Duration) error {
	win, err := d.openWindow(ctx, notice.QuestionSize(), func(m image.Rectangle, size image.Point) image.Point {
		return m.Min.Add(m.Size().Sub(size).Div(2))
	})
	if err != nil {
		return err
	}
	defer win.Close()
	q := &dialog{window: win, question: notice.Question{Watching: w}, end: time.Now().Add(within)}
	back, err := q.focus()
	if err != nil {
		return err
	}
	defer func() { _ = q.ask(back) }()
	return q.run(ctx, time.Now().Add(min(notice.Armed, within/2)))
}

// focus takes the keyboard's focus and gives what hands it back.
func (d *dialog) focus() (back func() error, err error) {
	var before xproto.Window
	err = d.ask(func() error {
		f, err := xproto.GetInputFocus(d.Conn).Reply()
		if err != nil {
			return err
		}
		before = f.Focus
		// Where it is not to be had, the pointer answers.
		xproto.SetInputFocus(d.Conn, xproto.InputFocusPointerRoot, d.id, xproto.TimeCurrentTime)
		setup := xproto.Setup(d.Conn)
		first, count := setup.MinKeycode, byte(setup.MaxKeycode-setup.MinKeycode)+1
		m, err := xproto.GetKeyboardMapping(d.Conn, first, count).Reply()
		if err != nil {
			return err
		}
		d.codes = map[xproto.Keycode]xproto.Keysym{}
		for i := 0; int(m.KeysymsPerKeycode)*i < len(m.Keysyms) && m.KeysymsPerKeycode > 0; i++ {
			d.codes[first+xproto.Keycode(i)] = m.Keysyms[int(m.KeysymsPerKeycode)*i]
		}
		return nil
	})
	return func() error {
		f, err := xproto.GetInputFocus(d.Conn).Reply()
		if err == nil && f.Focus == d.id {
			err = xproto.SetInputFocusChecked(d.Conn, xproto.InputFocusPointerRoot, before, xproto.TimeCurrentTime).Check()
		}
		return err
	}, err
}

// run shows the question until it is answered.
func (d *dialog) run(ctx context.Context, from time.Time) error {
	for {
		left := time.Until(d.end)
		if left <= 0 {
			return screen.ErrNoAnswer
		}
		if err := d.draw(int((left + time.Second - 1) / time.Second)); err != nil {
			return err
		}
		next := time.NewTimer(left % time.Second)
		if left%time.Second == 0 {
			next.Reset(time.Second)
		}
		for redraw := false; !redraw; {
			e, timeout, err := d.wait(ctx, next.C)
			if err != nil {
				next.Stop()
				return err
			}
			if timeout {
				break
			}
			if err := d.tend(e); err != nil {
				return err
			}
			if time.Now().Before(from) {
				continue
			}
			effect := d.answer(e)
			if effect == notice.Allowed || effect == notice.Denied {
				next.Stop()
				return effect.Err()
			}
			redraw = effect == notice.Refocused
		}
		next.Stop()
	}
}

// answer is what an event does to the question.
func (d *dialog) answer(e event) notice.Effect {
	switch e := e.Event.(type) {
	case xproto.ButtonPressEvent:
		d.question.Press(d.at(e.EventX, e.EventY), e.Detail == 1)
	case xproto.ButtonReleaseEvent:
		if e.Detail == 1 {
			return d.question.Release(d.at(e.EventX, e.EventY))
		}
	case xproto.KeyPressEvent:
		switch d.codes[e.Detail] {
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

// draw paints the question.
func (d *dialog) draw(seconds int) error {
	c, err := d.question.Draw(d.scale, seconds)
	if err != nil {
		return err
	}
	return d.show(c)
}
