package compositor

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"warren/session/screen/keys"
)

// Keysyms, and the modifiers that XKB's default maps give Alt, Super and AltGr.
const (
	symTab      keys.Keysym = 0xff09
	symBackTab  keys.Keysym = 0xfe20
	symShift    keys.Keysym = 0xffe1
	symControl  keys.Keysym = 0xffe3
	symAlt      keys.Keysym = 0xffe9
	symSuper    keys.Keysym = 0xffeb
	symAltGr    keys.Keysym = 0xfe03
	symKeypad   keys.Keysym = 0xffb0 // its 0
	symFunction keys.Keysym = 0xffbe // F1

	modAlt   keys.Mods = 1 << 3
	modSuper keys.Mods = 1 << 6
	modAltGr keys.Mods = 1 << 7
)

// Key codes are numbered as in Linux's input events. XKB adds 8, and X11 programs see none above
// 255.
const (
	xkbOffset = 8
	spareKeys = 2 * 47 // the third and fourth levels of the printing keys
)

// level says how a key relates to Shift and AltGr.
type level int

const (
	anyLevel level = iota // Shift stays as the technician holds it
	unshifted
	shifted
	third  // with AltGr
	fourth // with AltGr and Shift
)

// key says how to type one keysym.
type key struct {
	code    uint32
	level   level
	turnsOn keys.Mods // the modifier that the key sets while it is down
}

// neededModifiers returns held, with Shift and AltGr adjusted so that the key types its keysym.
func (k key) neededModifiers(held keys.Mods) keys.Mods {
	switch k.level {
	case unshifted:
		return held &^ keys.Shift
	case shifted:
		return held | keys.Shift
	case third:
		return held&^keys.Shift | modAltGr
	case fourth:
		return held | keys.Shift | modAltGr
	default:
		return held
	}
}

// keymap is the layout of the virtual keyboard with which a remote technician types on a wlroots
// desktop. It is a US layout, so that programs that read key codes work too. All other keysyms are
// assigned to spare levels of the printing keys in rotation. Other key codes would not do, because
// Chromium drops those that it does not know, and obeys the media and browser keys.
type keymap struct {
	keys   map[keys.Keysym]key
	spare  [spareKeys]keys.Keysym
	places []key // where each entry of spare is typed
	next   int   // the spare key to use next
}

func newKeymap() *keymap {
	m := &keymap{keys: map[keys.Keysym]key{
		symShift:   {code: 42, turnsOn: keys.Shift},
		symControl: {code: 29, turnsOn: keys.Control},
		symAlt:     {code: 56, turnsOn: modAlt},
		symSuper:   {code: 125, turnsOn: modSuper},
		symAltGr:   {code: 84, turnsOn: modAltGr},
		symTab:     {code: 15},
		symBackTab: {code: 15, level: shifted},
		' ':        {code: 57},
		0xff1b:     {code: 1},   // Escape
		0xff08:     {code: 14},  // BackSpace
		0xff0d:     {code: 28},  // Return
		0xffc8:     {code: 87},  // F11
		0xffc9:     {code: 88},  // F12
		0xff50:     {code: 102}, // Home
		0xff52:     {code: 103}, // Up
		0xff55:     {code: 104}, // Page Up
		0xff51:     {code: 105}, // Left
		0xff53:     {code: 106}, // Right
		0xff57:     {code: 107}, // End
		0xff54:     {code: 108}, // Down
		0xff56:     {code: 109}, // Page Down
		0xff63:     {code: 110}, // Insert
		0xffff:     {code: 111}, // Delete
		0xff61:     {code: 99},  // Print
		0xff13:     {code: 119}, // Pause
		0xff67:     {code: 127}, // Menu
		0xff8d:     {code: 96},  // the keypad's Enter
		0xffaa:     {code: 55},  // its *
		0xffab:     {code: 78},  // its +
		0xffad:     {code: 74},  // its -
		0xffae:     {code: 83},  // its decimal point
		0xffaf:     {code: 98},  // its /
	}}

	for digit, code := range []uint32{82, 79, 80, 81, 75, 76, 77, 71, 72, 73} {
		m.keys[symKeypad+keys.Keysym(digit)] = key{code: code}
	}
	for i := range uint32(10) {
		m.keys[symFunction+keys.Keysym(i)] = key{code: 59 + i}
	}

	for _, row := range []struct {
		first        uint32
		lower, upper string
	}{
		{2, `1234567890-=`, `!@#$%^&*()_+`},
		{16, `qwertyuiop[]`, `QWERTYUIOP{}`},
		{30, "asdfghjkl;'`", `ASDFGHJKL:"~`},
		{43, `\zxcvbnm,./`, `|ZXCVBNM<>?`},
	} {
		for i := range uint32(len(row.lower)) {
			m.keys[keys.Keysym(row.lower[i])] = key{code: row.first + i, level: unshifted}
			m.keys[keys.Keysym(row.upper[i])] = key{code: row.first + i, level: shifted}
			m.places = append(m.places, key{code: row.first + i, level: third}, key{code: row.first + i, level: fourth})
		}
	}
	return m
}

// keyFor returns the key that types a stroke, if there is one.
func (m *keymap) keyFor(s keys.Stroke) (key, bool) {
	if s.Keycode != 0 {
		return key{code: uint32(s.Keycode) - xkbOffset}, true
	}

	k, known := m.keys[s.Keysym]
	if !known {
		k, known = m.keys[keys.WithoutNumLock(s.Keysym)]
	}
	return k, known
}

// assignSpareKeys maps the keysyms that have no key to spare keys, and reports whether there were
// any. A stroke is one keysym's press or release, and there must be fewer than spare keys.
func (m *keymap) assignSpareKeys(strokes []keys.Stroke) (changed bool) {
	for _, s := range strokes {
		if _, known := m.keyFor(s); known {
			continue
		}

		// Skip the spare keys that these strokes still need.
		for slices.ContainsFunc(strokes, func(other keys.Stroke) bool { return other.Keysym == m.spare[m.next] }) {
			m.next = (m.next + 1) % spareKeys
		}

		delete(m.keys, m.spare[m.next])
		m.spare[m.next] = s.Keysym
		m.keys[s.Keysym] = m.places[m.next]
		m.next = (m.next + 1) % spareKeys
		changed = true
	}
	return changed
}

// encodeXKB returns the keymap in XKB's text format.
func (m *keymap) encodeXKB() []byte {
	levels := map[uint32][4]keys.Keysym{}
	for symbol, k := range m.keys {
		keysyms := levels[k.code]
		keysyms[max(k.level, unshifted)-unshifted] = symbol
		levels[k.code] = keysyms
	}

	var codes, symbols bytes.Buffer
	for _, code := range slices.Sorted(maps.Keys(levels)) {
		fmt.Fprintf(&codes, "<K%d> = %d;\n", code, code+xkbOffset)
		switch keysyms := levels[code]; {
		case keysyms[2] != 0:
			fmt.Fprintf(&symbols, "key <K%d> { type = \"FOUR_LEVEL\", [%#x, %#x, %#x, %#x] };\n", code, keysyms[0], keysyms[1], keysyms[2], cmp.Or(keysyms[3], keysyms[2]))
		case keysyms[1] != 0:
			fmt.Fprintf(&symbols, "key <K%d> { [%#x, %#x] };\n", code, keysyms[0], keysyms[1])
		default:
			fmt.Fprintf(&symbols, "key <K%d> { type = \"ONE_LEVEL\", [%#x] };\n", code, keysyms[0])
		}
	}
	for name, symbol := range map[string]keys.Keysym{"Shift": symShift, "Control": symControl, "Mod1": symAlt, "Mod4": symSuper, "Mod5": symAltGr} {
		fmt.Fprintf(&symbols, "modifier_map %s { <K%d> };\n", name, m.keys[symbol].code)
	}

	return fmt.Appendf(nil, `xkb_keymap {
xkb_keycodes "warren" { minimum = 8; maximum = 255; %s };
xkb_types "warren" { include "complete" };
xkb_compatibility "warren" { include "complete" };
xkb_symbols "warren" { %s };
};
`, &codes, &symbols)
}
