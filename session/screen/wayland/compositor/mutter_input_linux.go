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

// takeSeat enables the clipboard, and creates the keyboard and the pointer. Mutter creates each
// with its first event, which programs would otherwise miss on a machine without real ones.
func (m *mutter) takeSeat(ctx context.Context) error {
	enabled := m.call(ctx, "EnableClipboard", variants{})
	if enabled.Err != nil {
		return enabled.Err
	}
	m.clipboardSince = enabled.ResponseSequence
	if err := m.call(ctx, "NotifyPointerMotionRelative", 0.0, 0.0).Err; err != nil {
		return err
	}
	if err := m.press(ctx, symShift, true); err != nil {
		return err
	}
	return m.press(ctx, symShift, false)
}

func (m *mutter) press(ctx context.Context, symbol keys.Keysym, down bool) error {
	return m.call(ctx, "NotifyKeyboardKeysym", uint32(symbol), down).Err
}

// Strike lifts Shift around characters. Mutter adds the modifiers that a character needs in the
// desktop's layout, but does not remove those that it needed in the technician's.
func (m *mutter) Strike(ctx context.Context, strokes []keys.Stroke) error {
	for _, s := range strokes {
		down := s.Op == keys.Press
		lift := m.shiftHeld && isCharacter(s.Keysym)
		if lift && down {
			if err := m.press(ctx, symShift, false); err != nil {
				return err
			}
		}
		if err := m.press(ctx, s.Keysym, down); err != nil {
			return err
		}
		if lift && !down {
			if err := m.press(ctx, symShift, true); err != nil {
				return err
			}
		}
		if s.Keysym == symShift {
			m.shiftHeld = down
		}
		if isCharacter(s.Keysym) && s.Keysym > '~' && !m.warnedOfLayout {
			m.warnedOfLayout = true
			m.sink.Note(words.LayoutOnly.Say())
		}
	}
	return nil
}

// isCharacter tells visible characters from the space, function keys and modifiers.
func isCharacter(s keys.Keysym) bool {
	const (
		firstFunction = 0xfe00
		lastFunction  = 0xffff
		firstVendors  = 0x10000000
	)
	return s > ' ' && s < firstFunction || s > lastFunction && s < firstVendors
}

func (m *mutter) Move(ctx context.Context, monitor int, at image.Point) error {
	return m.call(ctx, "NotifyPointerMotionAbsolute", string(m.streams[monitor]), float64(at.X), float64(at.Y)).Err
}

func (m *mutter) Click(ctx context.Context, button uint32, down bool) error {
	return m.call(ctx, "NotifyPointerButton", int32(button), down).Err
}

func (m *mutter) Scroll(ctx context.Context, axis Axis, step int) error {
	return m.call(ctx, "NotifyPointerAxisDiscrete", uint32(axis), int32(step)).Err
}

func (m *mutter) Offer(ctx context.Context, c copies.Content) error {
	m.offered.Store(&c)
	return m.call(ctx, "SetSelection", variants{"mime-types": dbus.MakeVariant(typesOf(c))}).Err
}

// onCopy fetches what a program has copied. Mutter refuses while it still reads the copy before.
func (m *mutter) onCopy(ctx context.Context, s *dbus.Signal) {
	var news variants
	if !m.options.CopyOut || s.Sequence < m.clipboardSince || dbus.Store(s.Body, &news) != nil {
		return
	}
	if news["session-is-owner"].Value() == true { // it is the technician's own copy
		return
	}
	// Mutter wraps the list in a struct.
	var offered struct{ Types []string }
	if types, ok := news["mime-types"]; !ok || types.Store(&offered) != nil && types.Store(&offered.Types) != nil {
		return
	}
	mime := bestType(offered.Types)
	if mime == "" {
		return
	}
	var pipe dbus.UnixFD
	if m.call(ctx, "SelectionRead", mime).Store(&pipe) == nil {
		go readCopy(fdconn.Adopt(int(pipe)), mime, m.sink) // ends by transferTime
	}
}

// onPaste hands the technician's copy to a program that asks for it.
func (m *mutter) onPaste(ctx context.Context, s *dbus.Signal) {
	var mime string
	var serial uint32
	var pipe dbus.UnixFD
	c := m.offered.Load()
	if c == nil || dbus.Store(s.Body, &mime, &serial) != nil || m.call(ctx, "SelectionWrite", serial).Store(&pipe) != nil {
		return
	}
	go func() { // ends by transferTime
		taken := writeCopy(fdconn.Adopt(int(pipe)), *c)
		m.call(ctx, "SelectionWriteDone", serial, taken)
	}()
}
