package vkey

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"warren/session/screen/keys"
)

// maxHeld limits the keys that are down at once, to more than a person can press.
const maxHeld = 32

const shortcutModifiers = keys.FlagControl | keys.FlagAlt | keys.FlagMeta

// Keyboard turns the key events from a viewer (a remote technician's browser) into strokes for
// Windows. The browser reports which character a key types, and the device's layout may have that
// character elsewhere, or not at all. Keyboard tracks which keys are down; in the zero value, none
// is.
type Keyboard struct {
	modifiers keys.Flags // the modifiers that are down
	suspended keys.Flags // the modifiers that Rest released while the viewer is silent
	pressed   []pressedKey
}

// pressedKey is a key that is down, identified by the browser's KeyboardEvent.code.
type pressedKey struct {
	code string
	key  Key
}

// Stroke presses or releases a key. If Key is zero, it sends Unit, a UTF-16 code unit, instead.
type Stroke struct {
	Key  Key
	Unit uint16
	Down bool
}

// Layout is the device's keyboard layout.
type Layout interface {
	// Types reports whether a key types r in the current state of the locks. A dead key types
	// nothing.
	Types(key Key, shift bool, r rune) bool
	// Labelled returns the key that has r on it, regardless of the locks.
	Labelled(r rune) (key Key, shift, ok bool)
}

// Key returns the strokes for a browser's key event.
func (k *Keyboard) Key(e keys.Event, l Layout) []Stroke {
	keyFlag := modifierOf(e.Key) // 0 unless the key is itself a modifier
	k.suspended = 0
	if !e.Down {
		return append(k.releaseKey(e.Code), k.setModifiers(k.modifiers&^keyFlag)...)
	}

	// Match the browser's modifiers. A key with a name, such as Enter, needs no layout.
	flags := (e.Flags | keyFlag) & (keys.FlagShift | shortcutModifiers)
	if e.Flags&keys.FlagAltGr != 0 || e.Key == "AltGraph" { // some systems report AltGr as Ctrl and Alt
		flags &^= keys.FlagControl | keys.FlagAlt
	}
	out := k.setModifiers(flags)
	if key, ok := namedKey(e); ok {
		return append(out, k.holdKey(e.Code, key)...)
	}
	if key, ok := physicalKey(e.Code); ok && e.IsDigitShortcut() {
		return append(out, k.holdKey(e.Code, key)...)
	}

	r, n := utf8.DecodeRuneInString(e.Key)
	if n != len(e.Key) || r == utf8.RuneError || unicode.IsControl(r) { // a modifier, a lock, a dead key
		return out
	}

	key, shift, ok := k.findKey(e.Code, r, l)
	switch {
	case !ok && flags&shortcutModifiers != 0: // a shortcut needs a real key, so it is dropped
		return out
	case !ok: // the layout lacks the character, so it is sent as Unicode
		return slices.Concat(out, k.releaseKey(e.Code), unicodePackets(r))
	case shift == (flags&keys.FlagShift != 0): // Shift is already as the key needs it
		return append(out, k.holdKey(e.Code, key)...)
	}

	// Toggle Shift for one tap of the key.
	return slices.Concat(out, k.releaseKey(e.Code), k.setModifiers(flags^keys.FlagShift), tapKey(key), k.setModifiers(flags))
}

// findKey returns the key for a character, and whether Shift has to be down for it.
func (k *Keyboard) findKey(code string, r rune, l Layout) (key Key, shift, ok bool) {
	shifted := k.modifiers&keys.FlagShift != 0
	typing := k.modifiers&shortcutModifiers == 0 // text, and not a shortcut

	if key, ok := keypadKey(r); ok && strings.HasPrefix(code, "Numpad") {
		const withShift = false
		if !typing || l.Types(key, withShift, r) {
			return key, withShift, true
		}
	}

	if typing {
		key, shift, ok = l.Labelled(r)
		if ok && !l.Types(key, shift, r) { // Caps Lock shifts some keys
			return key, !shift, l.Types(key, !shift, r)
		}
		return key, shift, ok
	}

	// A shortcut uses the key with that label or, failing that, the same physical key.
	if key, shift, ok := l.Labelled(unicode.ToLower(r)); ok {
		// A shortcut such as Ctrl-1 gets no Shift, even on a layout whose digits need it.
		needsShift := shift && !unicode.IsDigit(r)
		return key, shifted || needsShift, true
	}

	key, ok = physicalKey(code)
	return key, shifted, ok
}

// holdKey presses a key, or presses it again if the browser repeats it.
func (k *Keyboard) holdKey(code string, key Key) (out []Stroke) {
	if !slices.Contains(k.pressed, pressedKey{code, key}) {
		out = k.releaseKey(code)
		if len(k.pressed) >= maxHeld {
			return append(out, tapKey(key)...)
		}
		k.pressed = append(k.pressed, pressedKey{code, key})
	}
	return append(out, Stroke{Key: key, Down: true})
}

// releaseKey releases the key that was pressed for a browser's code, if any.
func (k *Keyboard) releaseKey(code string) []Stroke {
	i := slices.IndexFunc(k.pressed, func(p pressedKey) bool { return p.code == code })
	if i < 0 {
		return nil
	}

	key := k.pressed[i].key
	k.pressed = slices.Delete(k.pressed, i, i+1)
	return []Stroke{{Key: key}}
}

// setModifiers returns the strokes after which exactly the given modifiers are down.
func (k *Keyboard) setModifiers(to keys.Flags) (out []Stroke) {
	for _, m := range []struct {
		flag keys.Flags
		key  Key
	}{{keys.FlagShift, Shift}, {keys.FlagControl, Control}, {keys.FlagAlt, Alt}, {keys.FlagMeta, Win}} {
		if (k.modifiers^to)&m.flag != 0 {
			out = append(out, Stroke{Key: m.key, Down: to&m.flag != 0})
		}
	}

	k.modifiers = to
	return out
}

// Text returns the strokes that type a text whose lines end in a line feed alone. Control
// characters other than line feed and tab are left out.
func (k *Keyboard) Text(text string) []Stroke {
	out := k.Release()
	for _, r := range text {
		switch {
		case r == '\n':
			out = append(out, tapKey(Enter)...)
		case r == '\t':
			out = append(out, tapKey(Tab)...)
		case !unicode.IsControl(r):
			out = append(out, unicodePackets(r)...)
		}
	}
	return out
}

// Release returns the strokes that release all keys.
func (k *Keyboard) Release() (out []Stroke) {
	for _, p := range k.pressed {
		out = append(out, Stroke{Key: p.key})
	}
	k.pressed = nil
	k.suspended = 0

	if k.modifiers&(keys.FlagAlt|keys.FlagMeta) != 0 { // released without another key, they would open a menu
		out = append(out, tapKey(Unassigned)...)
	}
	return append(out, k.setModifiers(0)...)
}

// Rest releases all keys because the viewer's connection is silent. It remembers the modifiers for
// Wake, since the viewer may return still holding them. keyWasDown reports whether any other key
// was down.
func (k *Keyboard) Rest() (out []Stroke, keyWasDown bool) {
	suspended := k.modifiers | k.suspended
	keyWasDown = len(k.pressed) > 0
	out = k.Release()
	k.suspended = suspended
	return out, keyWasDown
}

// Wake presses the modifiers that Rest released. Call it before a click; a key event carries its
// own modifiers.
func (k *Keyboard) Wake() []Stroke {
	suspended := k.suspended
	k.suspended = 0
	return k.setModifiers(k.modifiers | suspended)
}

// IsSAS reports whether e is the press of Ctrl-Alt-Del, the secure attention sequence, which
// Windows does not accept from injected keys.
func IsSAS(e keys.Event) bool {
	return e.Down && e.Key == "Delete" && e.Flags&(shortcutModifiers|keys.FlagShift|keys.FlagAltGr) == keys.FlagControl|keys.FlagAlt
}

func tapKey(key Key) []Stroke { return []Stroke{{Key: key, Down: true}, {Key: key}} }

func unicodePackets(r rune) (out []Stroke) {
	for _, unit := range utf16.AppendRune(nil, r) {
		out = append(out, Stroke{Unit: unit, Down: true}, Stroke{Unit: unit})
	}
	return out
}
