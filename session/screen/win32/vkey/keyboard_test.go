package vkey

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	"warren/session/screen/keys"
)

// german has letters, digits, and "/" on Shift-7. "@" needs AltGr.
type german struct{ caps bool }

func (german) Labelled(r rune) (Key, bool, bool) {
	switch {
	case r == '/':
		return '7', true, true
	case r < 0x80 && (unicode.IsLetter(r) || unicode.IsDigit(r)):
		return Key(unicode.ToUpper(r)), unicode.IsUpper(r), true
	}
	return 0, false, false
}

func (g german) Types(key Key, shift bool, r rune) bool {
	on, shifted, _ := g.Labelled(r)
	return key == on && shift == (shifted != (g.caps && unicode.IsLetter(r))) || key == 0x60+Key(r-'0')
}

func spell(strokes []Stroke) string {
	var out []string
	for _, s := range strokes {
		name, ok := map[Key]string{Shift: "shift", Control: "ctrl", Alt: "alt", Win: "win", Enter: "enter", Tab: "tab", 0: fmt.Sprintf("u%x", s.Unit)}[s.Key]
		if !ok {
			name = fmt.Sprintf("%x", uint16(s.Key))
		}
		out = append(out, map[bool]string{true: "+", false: "-"}[s.Down]+name)
	}
	return strings.Join(out, " ")
}

func down(code, key string, f keys.Flags) keys.Event {
	return keys.Event{Code: code, Key: key, Down: true, Flags: f}
}

func up(code, key string) keys.Event { return keys.Event{Code: code, Key: key} }

func TestKeys(t *testing.T) {
	altTab, _ := keys.Special("alt-tab")
	for _, c := range []struct {
		name   string
		layout german
		events []keys.Event
		want   string
	}{
		{"the text decides, and repeats", german{}, []keys.Event{down("KeyZ", "y", 0), down("KeyZ", "y", 0), up("KeyZ", "y")}, "+59 +59 -59"},
		{"Shift is added", german{}, []keys.Event{down("Slash", "/", 0), up("Slash", "/")}, "+shift +37 -37 -shift"},
		{"Caps Lock on the device", german{caps: true}, []keys.Event{down("KeyA", "A", keys.FlagShift)}, "+shift -shift +41 -41 +shift"},
		{"AltGr of a Windows viewer", german{}, []keys.Event{
			down("ControlLeft", "Control", keys.FlagControl), down("AltRight", "AltGraph", keys.FlagControl|keys.FlagAlt),
			down("KeyQ", "@", keys.FlagAltGr|keys.FlagControl|keys.FlagAlt), up("KeyQ", "@"),
		}, "+ctrl -ctrl +u40 -u40"},
		{"a Cyrillic Ctrl-C", german{}, []keys.Event{down("KeyC", "с", keys.FlagControl), up("KeyC", "с")}, "+ctrl +43 -43"},
		{"a digit's shortcut goes by its key", german{}, []keys.Event{down("Digit8", "/", keys.FlagControl), up("Digit8", "/")}, "+ctrl +38 -38"},
		{"a modifier whose end was lost", german{}, []keys.Event{down("AltLeft", "Alt", keys.FlagAlt), down("KeyA", "a", 0)}, "+alt -alt +41"},
		{"dead keys and locks", german{}, []keys.Event{down("Equal", "Dead", 0), down("CapsLock", "CapsLock", 0), down("", "", 0)}, ""},
		{"the keypad", german{}, []keys.Event{down("Numpad5", "5", 0), down("NumpadEnter", "Enter", 0), down("Numpad4", "ArrowLeft", 0)}, "+65 +10d +125"},
		{"function keys", german{}, []keys.Event{down("F12", "F12", 0), down("F25", "F25", 0), down("KeyF", "F", keys.FlagShift)}, "+7b +shift +46"},
		{"a special combination", german{}, altTab, "+alt +tab -tab -alt"},
	} {
		var k Keyboard
		var strokes []Stroke
		for _, e := range c.events {
			strokes = append(strokes, k.Key(e, c.layout)...)
		}
		if got := spell(strokes); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestText(t *testing.T) {
	var k Keyboard
	k.Key(down("ControlLeft", "Control", keys.FlagControl), german{})
	if got, want := spell(k.Text("ä\x1b\n😀\t")), "-ctrl +ue4 -ue4 +enter -enter +ud83d -ud83d +ude00 -ude00 +tab -tab"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestModifiersRest(t *testing.T) {
	var k Keyboard
	k.Key(down("MetaLeft", "Meta", keys.FlagMeta), german{})
	strokes, held := k.Rest()
	if got := spell(append(strokes, k.Wake()...)); held || got != "+e8 -e8 -win +win" {
		t.Errorf("%q, %v", got, held)
	}
}

func TestNothingStaysDown(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	names := strings.Fields("a A / @ 7 с Shift Control Alt Meta AltGraph Enter Delete F4 Dead")
	for range 200 {
		var k Keyboard
		var strokes []Stroke
		for range 100 {
			e := keys.Event{Code: fmt.Sprint("Key", random.IntN(60)), Key: names[random.IntN(len(names))], Down: random.IntN(4) > 0, Flags: keys.Flags(random.IntN(128))}
			strokes = append(strokes, k.Key(e, german{caps: random.IntN(2) == 0})...)
		}
		isDown := map[Stroke]bool{}
		for _, s := range append(strokes, k.Release()...) {
			isDown[Stroke{Key: s.Key, Unit: s.Unit}] = s.Down
		}
		for s, is := range isDown {
			if is {
				t.Fatalf("%+v stays down", s)
			}
		}
	}
}

func TestIsSAS(t *testing.T) {
	for name, want := range map[string]int{"ctrl-alt-del": 1, "alt-ctrl-delete": 1, "ctrl-del": 0, "ctrl-alt-shift-del": 0} {
		events, _ := keys.Special(name)
		for _, e := range events {
			if IsSAS(e) {
				want--
			}
		}
		if want != 0 {
			t.Errorf("%s is mistaken", name)
		}
	}
}
