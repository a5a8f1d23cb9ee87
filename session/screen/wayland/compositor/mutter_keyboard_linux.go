package compositor

import (
	"context"
	"errors"
	"path/filepath"
	"time"
	"unicode"

	"warren/session/screen/keys"
	"warren/session/screen/wayland/ibus"
	"warren/session/screen/words"
)

// Mutter takes keysyms, and drops those that the desktop's layout lacks without telling its caller.
// Where a text field has the focus, package ibus notices that, and types them.

const press, release = true, false

// longestHold is how long a key is held for its way through IBus. It would repeat after 500 ms.
const longestHold = 250 * time.Millisecond

// connectInputMethod leaves inputMethod nil if IBus does not run.
func (m *mutter) connectInputMethod(ctx context.Context, shellPID int32) {
	if config, err := userFolder(shellPID, "XDG_CONFIG_HOME", ".config"); err == nil {
		m.inputMethod, _ = ibus.Connect(ctx, config, filepath.Base(m.options.Socket))
	}
}

// Strike implements Desktop. Only modifiers stay down, so any other key is tapped at its press.
func (m *mutter) Strike(ctx context.Context, strokes []keys.Stroke) (err error) {
	for _, s := range strokes {
		down := s.Op == keys.Press
		switch {
		case s.Keysym == symShift || s.Keysym == symControl || s.Keysym == symAlt || s.Keysym == symSuper:
			m.held[s.Keysym] = down
			err = m.sendKeysym(ctx, s.Keysym, down)
		case down:
			err = m.typeKey(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// typeKey taps a key, or has IBus type its character.
func (m *mutter) typeKey(ctx context.Context, s keys.Stroke) error {
	var keystroke *ibus.Keystroke
	if m.inputMethod != nil {
		keystroke = m.inputMethod.Follow(ctx)
	}
	isShortcut := m.held[symControl] || m.held[symAlt] || m.held[symSuper]
	if keystroke != nil && s.Keysym.Character() != 0 && !isShortcut {
		if done, err := m.typeCharacter(ctx, s, keystroke); done {
			return err
		}
		keystroke = nil
	}

	if s.Keysym.Character() > unicode.MaxASCII && s.Keycode == 0 {
		m.warnOfLayout()
	}
	if err := m.sendKey(ctx, s, press); err != nil {
		return err
	}
	if keystroke != nil {
		held, cancel := context.WithTimeout(ctx, longestHold)
		defer cancel()
		keystroke.Await(held)
		m.awaitDelivery(held)
	}
	return m.sendKey(ctx, s, release)
}

// typeCharacter types into a text field, and reports whether that is done.
func (m *mutter) typeCharacter(ctx context.Context, s keys.Stroke, keystroke *ibus.Keystroke) (done bool, err error) {
	// Other characters are not tried as keys, because Mutter writes each missing keysym to its log.
	character := s.Keysym.Character()
	triesKey := character <= unicode.MaxASCII && !m.held[symShift]

	typed := keystroke.Type(ctx, string(character), func() error {
		if triesKey {
			err = errors.Join(m.sendKey(ctx, s, press), m.sendKey(ctx, s, release))
		}
		return errors.Join(err, m.sendKeycode(ctx, ibus.MarkerKey, press), m.sendKeycode(ctx, ibus.MarkerKey, release))
	})
	m.awaitDelivery(ctx)
	return typed || triesKey, err
}

// awaitDelivery returns when GNOME Shell has delivered a key that IBus has given back to it. That
// takes one turn of its main loop to read the answer, and another for the event.
func (m *mutter) awaitDelivery(ctx context.Context) {
	const turns = 2
	for range turns {
		m.session.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, remoteDesktop+".Session", "SessionId")
	}
}

func (m *mutter) warnOfLayout() {
	if !m.warnedOfLayout {
		m.warnedOfLayout = true
		m.sink.Note(words.LayoutOnly.Say())
	}
}

// sendKey releases Shift around a character. Mutter adds the modifiers that a character needs in
// the desktop's layout, but does not remove those that it needed in the technician's layout.
func (m *mutter) sendKey(ctx context.Context, s keys.Stroke, down bool) error {
	switch {
	case s.Keycode != 0:
		return m.sendKeycode(ctx, uint32(s.Keycode)-xkbOffset, down)
	case !m.held[symShift] || s.Keysym.Character() <= ' ':
		return m.sendKeysym(ctx, s.Keysym, down)
	case down:
		return errors.Join(m.sendKeysym(ctx, symShift, release), m.sendKeysym(ctx, s.Keysym, press))
	default:
		return errors.Join(m.sendKeysym(ctx, s.Keysym, release), m.sendKeysym(ctx, symShift, press))
	}
}

func (m *mutter) tapShift(ctx context.Context) error {
	return errors.Join(m.sendKeysym(ctx, symShift, press), m.sendKeysym(ctx, symShift, release))
}

func (m *mutter) sendKeysym(ctx context.Context, symbol keys.Keysym, down bool) error {
	return m.callSession(ctx, "NotifyKeyboardKeysym", uint32(symbol), down).Err
}

// sendKeycode takes a code of Linux's input events.
func (m *mutter) sendKeycode(ctx context.Context, code uint32, down bool) error {
	return m.callSession(ctx, "NotifyKeyboardKeycode", code, down).Err
}
