//go:build linux

package x11

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen/keys"
)

// TestLayoutChangesUnderHands: the machine's keyboard becomes another one in
// mid-session, and what is typed arrives as before.
func TestLayoutChangesUnderHands(t *testing.T) {
	s := startServer(t, "-screen", "0", "800x600x24")
	s.layout(t, "us")
	y := s.sit(t, session.Rights{}, nil)
	typed := s.xterm(t, y)
	want := ""
	for _, layout := range []string{"", "de", "fr"} {
		if layout != "" {
			s.layout(t, layout)
			waittest.Until(t, "the seat hears of "+layout, y.seat.layoutStale.Load)
		}
		y.text("zy;[]@ä")
		want += "zy;[]@ä"
		waittest.Until(t, "on "+layout+" arrives "+want, func() bool { return typed() == want })
	}
}

// TestLocksChangeUnderHands: somebody else turns Caps Lock on in mid-session.
func TestLocksChangeUnderHands(t *testing.T) {
	s := startServer(t, "-screen", "0", "800x600x24")
	y := s.sit(t, session.Rights{}, nil)
	typed := s.xterm(t, y)
	y.text("a")
	other := keyboard{s.link}
	if err := other.openExtensions(); err != nil {
		t.Fatal(err)
	}
	const capsLock = 1 << 1
	for _, on := range []keys.Mods{capsLock, 0} {
		if err := other.setLocks(capsLock, on); err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "the seat hears of it", y.seat.stateStale.Load)
		y.text("bC")
	}
	waittest.Until(t, "abCbC arrives", func() bool { return typed() == "abCbC" })
}

func TestASessionLeavesCapsLockAsItWas(t *testing.T) {
	s := startServer(t, "-screen", "0", "800x600x24")
	device := keyboard{s.link}
	if err := device.openExtensions(); err != nil {
		t.Fatal(err)
	}
	isOn := func() bool {
		state, err := device.queryState()
		if err != nil {
			t.Fatal(err)
		}
		return state.Locked&keys.Lock != 0
	}

	y := s.sit(t, session.Rights{}, nil)
	capital := &warrenv1.ScreenKey{Code: "KeyB", Key: "B", Down: true, Modifiers: uint32(keys.FlagCapsLock)}
	if err := y.seat.Take(t.Context(), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: capital}}); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the device has the technician's Caps Lock", isOn)

	if err := y.seat.Close(); err != nil || isOn() {
		t.Errorf("after the session Caps Lock is on: %t, %v", isOn(), err)
	}
}
