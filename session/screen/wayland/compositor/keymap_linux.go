package compositor

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"warren/session/screen/keys"
)

// Keysyms, and the modifiers that XKB's default maps give Alt and Super.
const (
	symTab      keys.Keysym = 0xff09
	symBackTab  keys.Keysym = 0xfe20
	symShift    keys.Keysym = 0xffe1
	symControl  keys.Keysym = 0xffe3
	symAlt      keys.Keysym = 0xffe9
	symSuper    keys.Keysym = 0xffeb
	symFunction keys.Keysym = 0xffbe // F1

	modAlt   keys.Mods = 1 << 3
	modSuper keys.Mods = 1 << 6
)

// Key codes are numbered as in Linux's input events. XKB adds 8, and X11 programs see none above
// 255.
const (
	xkbOffset  = 8
	firstSpare = 128
	spareKeys  = 120
)

// level says how a key relates to Shift.
type level int

const (
	anyLevel level = iota // Shift stays as the technician holds it
	unshifted
	shifted
)

// key says how to type one keysym.
type key struct {
	code    uint32
	level   level
	turnsOn keys.Mods // the modifier that the key sets while it is down
}

// neededModifiers returns held, with Shift adjusted so that the key types its keysym.
func (k key) neededModifiers(held keys.Mods) keys.Mods {
	switch k.level {
	case unshifted:
		return held &^ keys.Shift
	case shifted:
		return held | keys.Shift
	default:
		return held
	}
}

// keymap is the layout of the virtual keyboard with which a remote technician types on a wlroots
// desktop. It is a US layout, so that programs that read key codes work too. All other keysyms are
// assigned to spare keys in rotation.
type keymap struct {
	keys  map[keys.Keysym]key
	spare [spareKeys]keys.Keysym
	next  int // the spare key to use next
}

func newKeymap() *keymap {
	m := &keymap{keys: map[keys.Keysym]key{
		symShift:   {code: 42, turnsOn: keys.Shift},
		symControl: {code: 29, turnsOn: keys.Control},
		symAlt:     {code: 56, turnsOn: modAlt},
		symSuper:   {code: 125, turnsOn: modSuper},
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
	}}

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
		}
	}
	return m
}

// assignSpareKeys maps the keysyms that have no key to spare keys, and reports whether there were
// any. A stroke is one keysym's press or release, and there must be fewer than spare keys.
func (m *keymap) assignSpareKeys(strokes []keys.Stroke) (changed bool) {
	for _, s := range strokes {
		if _, known := m.keys[s.Keysym]; known {
			continue
		}

		// Skip the spare keys that these strokes still need.
		for slices.ContainsFunc(strokes, func(other keys.Stroke) bool { return other.Keysym == m.spare[m.next] }) {
			m.next = (m.next + 1) % spareKeys
		}

		delete(m.keys, m.spare[m.next])
		m.spare[m.next] = s.Keysym
		m.keys[s.Keysym] = key{code: uint32(firstSpare + m.next)}
		m.next = (m.next + 1) % spareKeys
		changed = true
	}
	return changed
}

// encodeXKB returns the keymap in XKB's text format.
func (m *keymap) encodeXKB() []byte {
	levels := map[uint32][2]keys.Keysym{}
	for symbol, k := range m.keys {
		keysyms := levels[k.code]
		if k.level == shifted {
			keysyms[1] = symbol
		} else {
			keysyms[0] = symbol
		}
		levels[k.code] = keysyms
	}

	var codes, symbols bytes.Buffer
	for _, code := range slices.Sorted(maps.Keys(levels)) {
		fmt.Fprintf(&codes, "<K%d> = %d;\n", code, code+xkbOffset)
		if keysyms := levels[code]; keysyms[1] != 0 {
			fmt.Fprintf(&symbols, "key <K%d> { [%#x, %#x] };\n", code, keysyms[0], keysyms[1])
		} else {
			fmt.Fprintf(&symbols, "key <K%d> { type = \"ONE_LEVEL\", [%#x] };\n", code, keysyms[0])
		}
	}
	for name, symbol := range map[string]keys.Keysym{"Shift": symShift, "Control": symControl, "Mod1": symAlt, "Mod4": symSuper} {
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
