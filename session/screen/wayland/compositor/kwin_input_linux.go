package compositor

import (
	"context"
	"image"
	"time"

	"github.com/godbus/dbus/v5"

	"warren/session/screen/keys"
	"warren/session/screen/words"
	"warren/session/screen/x11"
)

// This file injects a remote technician's input into KDE's compositor, KWin. Each words.X.Say() is
// a message for the technician: k.limits lists them when the session starts, and k.sink.Note shows
// one at once.

// The requests of org_kde_kwin_fake_input, in the first version that has keys.
const (
	fakeInputVersion = 4

	fakeAuthenticate   = 0
	fakeMotion         = 1
	fakeButton         = 2
	fakeAxis           = 3
	fakeMotionAbsolute = 9
	fakeKey            = 10
)

// maxLayoutAge is how long a layout is used before it is read again, since the user may replace it.
const maxLayoutAge = 2 * time.Second

// setUpInput binds the fake-input interface, through which KDE's compositor accepts injected input.
func (k *kwin) setUpInput() {
	k.input = k.conn.BindFirst(fakeInputInterface, fakeInputVersion)
	if k.input == 0 {
		k.limits = append(k.limits, words.NoVirtualInput.Say())
		return
	}

	k.conn.Send(k.input, fakeAuthenticate, "warren", "remote control")
	k.conn.Send(k.input, fakeMotion, 0, 0)              // any input wakes the monitors
	k.limits = append(k.limits, words.LayoutOnly.Say()) // only the layout's characters can be typed
}

func (k *kwin) sendFakeInput(ctx context.Context, opcode uint16, args ...any) error {
	if k.input == 0 { // no input is possible, as setUpInput has reported
		return nil
	}
	k.conn.Send(k.input, opcode, args...)
	return k.conn.Sync(ctx)
}

// Move puts the pointer on a pixel of a monitor.
func (k *kwin) Move(ctx context.Context, monitor int, at image.Point) error {
	// Drop the fraction of the wl_fixed position. KWin would round the centre of a pixel up to the
	// next pixel.
	place := k.pixelCentre(monitor, at)
	return k.sendFakeInput(ctx, fakeMotionAbsolute, place.X&^(fixedOne-1), place.Y&^(fixedOne-1))
}

func (k *kwin) Click(ctx context.Context, button uint32, down bool) error {
	return k.sendFakeInput(ctx, fakeButton, button, pressState(down))
}

func (k *kwin) Scroll(ctx context.Context, axis Axis, step int) error {
	return k.sendFakeInput(ctx, fakeAxis, uint32(axis), step*notchDistance*fixedOne)
}

// Strike types keysyms with the keys of the desktop's own layout, since KWin takes only key codes.
func (k *kwin) Strike(ctx context.Context, strokes []keys.Stroke) error {
	if k.input == 0 {
		return nil
	}
	if !k.refreshLayout(ctx) {
		k.sink.Note(words.NoLayout.Say())
		return nil
	}

	presses, complete := k.translator.Keycodes(strokes, k.activeGroup(ctx))
	if !complete { // the layout lacks some of the keysyms
		k.sink.Note(words.LayoutOnly.Say())
	}
	return k.sendKeycodes(ctx, presses)
}

func (k *kwin) sendKeycodes(ctx context.Context, presses []keys.Stroke) error {
	if len(presses) == 0 {
		return nil
	}

	for _, p := range presses {
		k.conn.Send(k.input, fakeKey, uint32(p.Keycode)-xkbOffset, pressState(p.Op == keys.Press))
	}
	return k.conn.Sync(ctx)
}

// refreshLayout reads the layout if it is due, and reports whether one is known. If reading fails,
// the last layout stays in use.
func (k *kwin) refreshLayout(ctx context.Context) bool {
	if time.Since(k.layoutReadAt) < maxLayoutAge {
		return k.translator != nil
	}

	layout, err := x11.Xwayland{Compositor: k.pid}.Layout(ctx)
	k.layoutReadAt = time.Now()
	switch {
	case err != nil: // keep the last layout
	case k.translator == nil:
		k.translator = keys.NewTranslator(layout)
	default:
		k.translator.SetLayout(layout)
	}
	return k.translator != nil
}

// activeGroup returns the index of the layout in effect. Xwayland knows it only while one of its
// windows has the focus, so KWin is asked. KWin answers only if the user has several layouts.
func (k *kwin) activeGroup(ctx context.Context) int {
	var index uint32
	layouts := k.bus.Object("org.kde.keyboard", "/Layouts")
	if layouts.CallWithContext(ctx, "org.kde.KeyboardLayouts.getLayout", dbus.FlagNoAutoStart).Store(&index) != nil {
		return 0
	}
	return int(index)
}
