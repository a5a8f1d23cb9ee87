package compositor

import (
	"context"
	"image"

	"github.com/godbus/dbus/v5"

	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/wayland/internal/fdconn"
	"warren/session/screen/words"
)

// This file passes a remote technician's keyboard, pointer and clipboard to GNOME, through D-Bus
// calls on a Mutter remote desktop session.

// setUpInput enables the clipboard, and makes Mutter, GNOME's compositor, create the virtual
// keyboard and pointer. Mutter creates each at its first event, which programs miss on a machine
// without real devices, so a harmless event goes first.
func (m *mutter) setUpInput(ctx context.Context) error {
	enabled := m.callSession(ctx, "EnableClipboard", variants{})
	if enabled.Err != nil {
		return enabled.Err
	}
	m.clipboardSince = enabled.ResponseSequence

	if err := m.callSession(ctx, "NotifyPointerMotionRelative", 0.0, 0.0).Err; err != nil {
		return err
	}
	return m.tapShift(ctx)
}

func (m *mutter) tapShift(ctx context.Context) error {
	const press, release = true, false
	if err := m.sendKeysym(ctx, symShift, press); err != nil {
		return err
	}
	return m.sendKeysym(ctx, symShift, release)
}

func (m *mutter) sendKeysym(ctx context.Context, symbol keys.Keysym, down bool) error {
	return m.callSession(ctx, "NotifyKeyboardKeysym", uint32(symbol), down).Err
}

// Strike presses and releases keysyms, and releases Shift around characters. Mutter adds the
// modifiers that a character needs in the desktop's layout, but does not remove the modifiers that
// it needed in the technician's layout.
func (m *mutter) Strike(ctx context.Context, strokes []keys.Stroke) error {
	const press, release = true, false
	for _, s := range strokes {
		down := s.Op == keys.Press
		if s.Keycode != 0 {
			if err := m.callSession(ctx, "NotifyKeyboardKeycode", uint32(s.Keycode)-xkbOffset, down).Err; err != nil {
				return err
			}
			continue
		}

		releaseShift := m.shiftHeld && isCharacter(s.Keysym)
		if releaseShift && down {
			if err := m.sendKeysym(ctx, symShift, release); err != nil {
				return err
			}
		}
		if err := m.sendKeysym(ctx, s.Keysym, down); err != nil {
			return err
		}
		if releaseShift && !down {
			if err := m.sendKeysym(ctx, symShift, press); err != nil {
				return err
			}
		}

		if s.Keysym == symShift {
			m.shiftHeld = down
		}

		// At the first non-ASCII character, warn that only the layout's characters can be typed.
		if isCharacter(s.Keysym) && s.Keysym > '~' && !m.warnedOfLayout {
			m.warnedOfLayout = true
			m.sink.Note(words.LayoutOnly.Say())
		}
	}
	return nil
}

// isCharacter reports whether s is a visible character, and not a space, function key or modifier.
func isCharacter(s keys.Keysym) bool {
	const (
		firstFunction = 0xfe00
		lastFunction  = 0xffff
		firstVendors  = 0x10000000
	)

	belowFunctions := s > ' ' && s < firstFunction
	aboveFunctions := s > lastFunction && s < firstVendors
	return belowFunctions || aboveFunctions
}

func (m *mutter) Move(ctx context.Context, monitor int, at image.Point) error {
	return m.callSession(ctx, "NotifyPointerMotionAbsolute", string(m.streams[monitor]), float64(at.X), float64(at.Y)).Err
}

func (m *mutter) Click(ctx context.Context, button uint32, down bool) error {
	return m.callSession(ctx, "NotifyPointerButton", int32(button), down).Err
}

func (m *mutter) Scroll(ctx context.Context, axis Axis, step int) error {
	return m.callSession(ctx, "NotifyPointerAxisDiscrete", uint32(axis), int32(step)).Err
}

// Offer puts the technician's content on the clipboard. onPaste delivers the data later.
func (m *mutter) Offer(ctx context.Context, c copies.Content) error {
	m.offered.Store(&c)
	return m.callSession(ctx, "SetSelection", variants{"mime-types": dbus.MakeVariant(typesOf(c))}).Err
}

// onCopy fetches the content that a program has copied. Mutter refuses while it is still reading
// the previous content.
func (m *mutter) onCopy(ctx context.Context, s *dbus.Signal) {
	// Ignore the signal if the session may not read the clipboard, or the content predates it.
	var selection variants
	if !m.options.CopyOut || s.Sequence < m.clipboardSince || dbus.Store(s.Body, &selection) != nil {
		return
	}
	if selection["session-is-owner"].Value() == true { // it is the technician's own copy
		return
	}

	// Mutter wraps the list of types in a struct. A plain list is accepted too.
	var offered struct{ Types []string }
	types, ok := selection["mime-types"]
	if !ok {
		return
	}
	if types.Store(&offered) != nil && types.Store(&offered.Types) != nil {
		return
	}

	mime := bestType(offered.Types)
	if mime == "" {
		return
	}
	var pipe dbus.UnixFD
	if m.callSession(ctx, "SelectionRead", mime).Store(&pipe) == nil {
		go readCopy(fdconn.Adopt(int(pipe)), mime, m.sink) // ends by transferTimeout
	}
}

// onPaste hands the technician's copy to a program that asks for it.
func (m *mutter) onPaste(ctx context.Context, s *dbus.Signal) {
	var mime string
	var serial uint32
	var pipe dbus.UnixFD
	c := m.offered.Load()
	if c == nil || dbus.Store(s.Body, &mime, &serial) != nil || m.callSession(ctx, "SelectionWrite", serial).Store(&pipe) != nil {
		return
	}

	go func() { // ends by transferTimeout
		succeeded := writeCopy(fdconn.Adopt(int(pipe)), *c)
		m.callSession(ctx, "SelectionWriteDone", serial, succeeded)
	}()
}
