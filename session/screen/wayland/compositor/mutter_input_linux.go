package compositor

import (
	"context"
	"image"

	"github.com/godbus/dbus/v5"

	"warren/session/screen/copies"
	"warren/session/screen/wayland/internal/fdconn"
)

// This file passes a remote technician's pointer and clipboard to GNOME, through D-Bus calls on
// a Mutter remote desktop session.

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
