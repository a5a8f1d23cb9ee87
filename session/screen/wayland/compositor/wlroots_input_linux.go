package compositor

import (
	"context"
	"image"

	"golang.org/x/sys/unix"

	"warren/session/screen/keys"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

// This file injects a remote technician's input into a wlroots compositor such as sway, through the
// virtual keyboard and pointer protocols. If w.pointer is 0, neither device is usable: all input is
// dropped, and a message in w.limits tells the technician so.

const (
	keyboardInterface = "zwp_virtual_keyboard_manager_v1"
	pointerInterface  = "zwlr_virtual_pointer_manager_v1"

	createDevice = 0 // of both managers

	pointerMotion         = 0
	pointerMotionAbsolute = 1
	pointerButton         = 2
	pointerFrame          = 4
	pointerAxisSource     = 5
	pointerAxisDiscrete   = 7
	sourceWheel           = 0

	keyboardKeymap    = 0
	keyboardKey       = 1
	keyboardModifiers = 2
	keymapXKB         = 1

	// fixedOne is 1 as a wl_fixed. notchDistance is how far libinput scrolls for a notch.
	fixedOne      = 256
	notchDistance = 15
)

// setUpInput creates a virtual keyboard and pointer, if the compositor supports them.
func (w *wlroots) setUpInput() {
	seat := w.conn.BindFirst("wl_seat", 1)
	keyboards := w.conn.BindFirst(keyboardInterface, 1)
	pointers := w.conn.BindFirst(pointerInterface, 1)
	if seat == 0 || keyboards == 0 || pointers == 0 {
		w.limits = append(w.limits, words.NoVirtualInput.Say())
		return
	}

	w.pointer = w.conn.Create(pointers, createDevice, nil, seat, wire.NewID{})
	w.keyboard = virtualKeyboard{conn: w.conn, keymap: newKeymap()}
	w.keyboard.object = w.conn.Create(keyboards, createDevice, nil, seat, wire.NewID{})
	if err := w.keyboard.uploadKeymap(); err != nil {
		w.limits = append(w.limits, words.NoVirtualInput.Say())
		w.pointer = 0
	}
}

// eventTime returns the time for an input event, in milliseconds of the clock that compositors use.
func eventTime() uint32 {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // Linux always has this clock
	return uint32(t.Nano() / 1e6)
}

// pressState encodes the state of a key or a button for Wayland's requests.
func pressState(down bool) uint32 {
	if down {
		return 1
	}
	return 0
}

// sendPointerEvent sends one event of the pointer.
func (w *wlroots) sendPointerEvent(ctx context.Context, opcode uint16, args ...any) error {
	if w.pointer == 0 {
		return nil
	}

	w.conn.Send(w.pointer, opcode, args...)
	if opcode == pointerAxisDiscrete { // the source applies to the axis that was named last
		w.conn.Send(w.pointer, pointerAxisSource, sourceWheel)
	}
	w.conn.Send(w.pointer, pointerFrame)
	return w.conn.Sync(ctx)
}

// Move sends the position as a fraction of the rectangle around all monitors.
func (w *wlroots) Move(ctx context.Context, monitor int, at image.Point) error {
	var desktopBounds image.Rectangle
	for _, m := range w.Monitors() {
		desktopBounds = desktopBounds.Union(m.Place)
	}

	place := w.pixelCentre(monitor, at).Sub(desktopBounds.Min.Mul(fixedOne))
	return w.sendPointerEvent(ctx, pointerMotionAbsolute, eventTime(), place.X, place.Y, desktopBounds.Dx()*fixedOne, desktopBounds.Dy()*fixedOne)
}

func (w *wlroots) Click(ctx context.Context, button uint32, down bool) error {
	return w.sendPointerEvent(ctx, pointerButton, eventTime(), button, pressState(down))
}

func (w *wlroots) Scroll(ctx context.Context, axis Axis, step int) error {
	return w.sendPointerEvent(ctx, pointerAxisDiscrete, eventTime(), uint32(axis), step*notchDistance*fixedOne, step)
}

// Strike applies strokes in order. A stroke is the press or the release of one keysym.
func (w *wlroots) Strike(ctx context.Context, strokes []keys.Stroke) error {
	if w.pointer == 0 {
		return nil
	}
	if err := w.keyboard.sendStrokes(strokes); err != nil {
		return err
	}
	return w.conn.Sync(ctx)
}

// virtualKeyboard has a keymap of its own, so it types the same whatever the desktop's layout is.
type virtualKeyboard struct {
	conn      *wire.Conn
	object    wire.Object
	keymap    *keymap
	modifiers keys.Mods
}

func (k *virtualKeyboard) uploadKeymap() error {
	text := k.keymap.encodeXKB()
	withNUL := len(text) + 1
	file, err := memoryFile(text, withNUL)
	if err != nil {
		return err
	}
	defer file.Close()

	k.conn.Send(k.object, keyboardKeymap, keymapXKB, file, withNUL)
	return nil
}

// sendStrokes first adds any missing keysyms to the keymap. If a key needs other modifiers,
// those are set for its press, and restored after its release.
func (k *virtualKeyboard) sendStrokes(strokes []keys.Stroke) error {
	if k.keymap.assignSpareKeys(strokes) {
		if err := k.uploadKeymap(); err != nil {
			return err
		}
		k.setModifiers(k.modifiers) // a new keymap resets them
	}

	for _, s := range strokes {
		key, _ := k.keymap.keyFor(s)
		down := s.Op == keys.Press
		needed := key.neededModifiers(k.modifiers)
		if down && needed != k.modifiers {
			k.setModifiers(needed)
		}

		k.conn.Send(k.object, keyboardKey, eventTime(), key.code, pressState(down))
		if down {
			k.modifiers |= key.turnsOn
		} else {
			k.modifiers &^= key.turnsOn
		}

		mustRestore := !down && needed != k.modifiers
		if key.turnsOn != 0 || mustRestore {
			k.setModifiers(k.modifiers)
		}
	}
	return nil
}

func (k *virtualKeyboard) setModifiers(pressed keys.Mods) {
	const (
		latched = 0
		locked  = 0
		group   = 0
	)
	k.conn.Send(k.object, keyboardModifiers, uint32(pressed), latched, locked, group)
}
