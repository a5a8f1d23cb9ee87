package keys

import (
	"slices"
	"testing"
)

// The tests of package wayland type these strokes on a real KWin.

func TestKeycodesLiftShiftAndNameWhatIsMissing(t *testing.T) {
	const (
		shiftKey = 50
		sevenKey = 16
		slashKey = 61
	)
	press := func(c Keycode) Stroke { return Stroke{Op: Press, Keycode: c} }
	release := func(c Keycode) Stroke { return Stroke{Op: Release, Keycode: c} }
	var browser Symbolic
	device := NewTranslator(layoutOf(t, "us"))
	for _, step := range []struct {
		event    Event
		want     []Stroke
		complete bool
	}{
		{Event{Code: "ShiftLeft", Key: "Shift", Down: true, Flags: FlagShift}, []Stroke{press(shiftKey)}, true},
		// A German keyboard needs Shift for the slash, and the device's does not.
		{Event{Code: "Digit7", Key: "/", Down: true, Flags: FlagShift}, []Stroke{release(shiftKey), press(slashKey), release(slashKey), press(shiftKey)}, true},
		{Event{Code: "Quote", Key: "Ä", Down: true, Flags: FlagShift}, nil, false},
		{Event{Code: "ShiftLeft", Key: "Shift"}, []Stroke{release(shiftKey)}, true},
		{Event{Code: "Numpad7", Key: "7", Down: true, Flags: FlagNumLock}, []Stroke{press(sevenKey), release(sevenKey)}, true},
	} {
		got, complete := device.Keycodes(browser.Key(step.event), 0)
		if !slices.Equal(got, step.want) || complete != step.complete {
			t.Errorf("%+v gives %v, %t; want %v, %t", step.event, got, complete, step.want, step.complete)
		}
	}
}

func TestAKeysymGivesItsCharacterBack(t *testing.T) {
	for _, r := range "a~öЖ€ーい色🐺" {
		for _, s := range []Keysym{keysymOf(r), oldestKeysymOf(r)} {
			if got := s.Character(); got != r {
				t.Errorf("%#x gives %q, not %q", s, got, r)
			}
		}
	}
	for _, s := range []Keysym{noSymbol, returnKey, shiftL, keypadFirst, isoLevel3, 0x1008ff26} {
		if got := s.Character(); got != 0 {
			t.Errorf("%#x gives %q", s, got)
		}
	}
}
