package vkey

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"warren/session/screen/keys"
)

// maxHeld is more keys than fingers.
const maxHeld = 32

const shortcut = keys.FlagControl | keys.FlagAlt | keys.FlagMeta

// Keyboard is one viewer's hands. The zero value holds nothing.
type Keyboard struct {
	modifiers keys.Flags // that are down
	resting   keys.Flags // that are up while the viewer is silent
	held      []held
}

// held is a key that is down, by the code that the browser has for it.
type held struct {
	code string
	key  Key
}

// Stroke is a key that goes down or comes up. Where Key is zero, it is Unit, a code unit of
// UTF-16.
type Stroke struct {
	Key  Key
	Unit uint16
	Down bool
}

// Layout is the device's keyboard.
type Layout interface {
	// Types tells that a key types r as the locks are now. A dead key types nothing.
	Types(key Key, shift bool, r rune) bool
	// Labelled gives the key that r is on, whatever the locks are.
	Labelled(r rune) (key Key, shift, ok bool)
}

// Key gives what to do for e.
func (k *Keyboard) Key(e keys.Event, l Layout) []Stroke {
	own := modifierOf(e.Key)
	k.resting = 0
	if !e.Down {
		return append(k.lift(e.Code), k.modify(k.modifiers&^own)...)
	}
	flags := (e.Flags | own) & (keys.FlagShift | shortcut)
	if e.Flags&keys.FlagAltGr != 0 || e.Key == "AltGraph" { // which some systems make of Ctrl and Alt
		flags &^= keys.FlagControl | keys.FlagAlt
	}
	out := k.modify(flags)
	if key, ok := named(e); ok {
		return append(out, k.hold(e.Code, key)...)
	}
	r, n := utf8.DecodeRuneInString(e.Key)
	if n != len(e.Key) || r == utf8.RuneError || unicode.IsControl(r) { // a modifier, a lock, a dead key
		return out
	}
	key, shift, ok := k.find(e.Code, r, l)
	switch {
	case !ok && flags&shortcut != 0:
		return out
	case !ok:
		return slices.Concat(out, k.lift(e.Code), packets(r))
	case shift == (flags&keys.FlagShift != 0):
		return append(out, k.hold(e.Code, key)...)
	}
	return slices.Concat(out, k.lift(e.Code), k.modify(flags^keys.FlagShift), strike(key), k.modify(flags))
}

// find gives the key for a character, and whether Shift has to be down for it.
func (k *Keyboard) find(code string, r rune, l Layout) (key Key, shift, ok bool) {
	shifted := k.modifiers&keys.FlagShift != 0
	typing := k.modifiers&shortcut == 0
	if key, ok := onKeypad(r); ok && strings.HasPrefix(code, "Numpad") && (!typing || l.Types(key, false, r)) {
		return key, false, true
	}
	if typing {
		key, shift, ok = l.Labelled(r)
		if ok && !l.Types(key, shift, r) { // Caps Lock shifts some keys
			return key, !shift, l.Types(key, !shift, r)
		}
		return key, shift, ok
	}
	if key, shift, ok := l.Labelled(unicode.ToLower(r)); ok {
		// Ctrl-1 is that key also where the digits need Shift.
		return key, shifted || shift && !unicode.IsDigit(r), true
	}
	key, ok = placed(code)
	return key, shifted, ok
}

// hold presses a key, or presses it again where it repeats.
func (k *Keyboard) hold(code string, key Key) (out []Stroke) {
	if !slices.Contains(k.held, held{code, key}) {
		out = k.lift(code)
		if len(k.held) >= maxHeld {
			return append(out, strike(key)...)
		}
		k.held = append(k.held, held{code, key})
	}
	return append(out, Stroke{Key: key, Down: true})
}

// lift lets go of what was pressed for a code.
func (k *Keyboard) lift(code string) []Stroke {
	i := slices.IndexFunc(k.held, func(h held) bool { return h.code == code })
	if i < 0 {
		return nil
	}
	key := k.held[i].key
	k.held = slices.Delete(k.held, i, i+1)
	return []Stroke{{Key: key}}
}

// modify has those modifiers down, and no others.
func (k *Keyboard) modify(to keys.Flags) (out []Stroke) {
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

// Text types a text whose lines end in a line feed alone. Other control characters than
// that and the tab are left out.
func (k *Keyboard) Text(text string) []Stroke {
	out := k.Release()
	for _, r := range text {
		switch {
		case r == '\n':
			out = append(out, strike(Enter)...)
		case r == '\t':
			out = append(out, strike(Tab)...)
		case !unicode.IsControl(r):
			out = append(out, packets(r)...)
		}
	}
	return out
}

// Release lets go of everything.
func (k *Keyboard) Release() (out []Stroke) {
	for _, h := range k.held {
		out = append(out, Stroke{Key: h.key})
	}
	k.held = nil
	k.resting = 0
	if k.modifiers&(keys.FlagAlt|keys.FlagMeta) != 0 { // alone they would open a menu
		out = append(out, strike(Unassigned)...)
	}
	return append(out, k.modify(0)...)
}

// Rest is Release for a viewer that is silent, and may come back with the modifiers in its
// hands. held tells that another key than those was down.
func (k *Keyboard) Rest() (out []Stroke, held bool) {
	resting := k.modifiers | k.resting
	held = len(k.held) > 0
	out = k.Release()
	k.resting = resting
	return out, held
}

// Wake presses the modifiers that rest, ahead of a click. A key brings its own.
func (k *Keyboard) Wake() []Stroke {
	resting := k.resting
	k.resting = 0
	return k.modify(k.modifiers | resting)
}

// IsSAS tells that e is the press of Ctrl-Alt-Del, the secure attention sequence, which
// Windows takes from no injected keys.
func IsSAS(e keys.Event) bool {
	return e.Down && e.Key == "Delete" && e.Flags&(shortcut|keys.FlagShift|keys.FlagAltGr) == keys.FlagControl|keys.FlagAlt
}

func strike(key Key) []Stroke { return []Stroke{{Key: key, Down: true}, {Key: key}} }

func packets(r rune) (out []Stroke) {
	for _, unit := range utf16.AppendRune(nil, r) {
		out = append(out, Stroke{Unit: unit, Down: true}, Stroke{Unit: unit})
	}
	return out
}
