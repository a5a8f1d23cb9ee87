package keys

import (
	"slices"
	"strings"
	"unicode"
)

// Symbolic is one viewer's keyboard for a server that takes keysyms and finds the keys
// itself, as RFB servers do. Only modifiers stay down. Any other key is pressed and
// released at once, and repeats as the browser repeats it, so a lost link types nothing.
// Its strokes have a Keysym. Those of a shortcut that goes by its physical key also have that
// Keycode, for the servers that take one. The zero value holds nothing.
type Symbolic struct{ modifiers []Keysym }

// Key returns the strokes for a browser's key event.
func (k *Symbolic) Key(e Event) []Stroke {
	s := symbolOf(e)
	ownFlag := modifierFlag(s)
	if !e.Down {
		return k.releaseModifiers(ownFlag)
	}

	flags := e.Flags | ownFlag
	if flags&FlagAltGr != 0 { // some systems report AltGr as Ctrl and Alt
		flags &^= FlagControl | FlagAlt
	}

	out := k.releaseModifiers(^flags)
	for _, m := range []Keysym{shiftL, controlL, altL, superL} {
		if flags&modifierFlag(m) != 0 && !slices.Contains(k.modifiers, m) {
			k.modifiers = append(k.modifiers, m)
			out = append(out, Stroke{Op: Press, Keysym: m})
		}
	}

	if s == noSymbol || ownFlag != 0 {
		return out
	}

	var physical Keycode
	if e.IsDigitShortcut() || e.isForeignShortcut() {
		physical, _ = physicalKeycode(e.Code)
	}
	return append(out, Stroke{Op: Press, Keysym: s, Keycode: physical}, Stroke{Op: Release, Keysym: s, Keycode: physical})
}

// Text returns the strokes that release the modifiers and type text.
func (k *Symbolic) Text(text string) []Stroke {
	out := k.Release()
	for _, r := range typableRunes(text) {
		s := oldestKeysymOf(r)
		out = append(out, Stroke{Op: Press, Keysym: s}, Stroke{Op: Release, Keysym: s})
	}
	return out
}

// Release returns the strokes that release all held modifiers.
func (k *Symbolic) Release() []Stroke { return k.releaseModifiers(^Flags(0)) }

func (k *Symbolic) releaseModifiers(which Flags) (out []Stroke) {
	var kept []Keysym
	for _, m := range k.modifiers {
		if modifierFlag(m)&which == 0 {
			kept = append(kept, m)
		} else {
			out = append(out, Stroke{Op: Release, Keysym: m})
		}
	}
	k.modifiers = kept
	return out
}

func symbolOf(e Event) Keysym {
	if all := namedKeysyms(e.Key, e.Code); len(all) > 0 {
		return all[0]
	}

	r := singleRune(e.Key)
	if letter, ok := strings.CutPrefix(e.Code, "Key"); ok && e.isForeignShortcut() {
		r = singleRune(letter)
	}
	if e.isShortcut() || e.isForeignShortcut() { // the server takes Shift from the case, which Caps Lock or a Mac may have changed
		r = unicode.ToLower(r)
		if e.Flags&FlagShift != 0 {
			r = unicode.ToUpper(r)
		}
	}
	return oldestKeysymOf(r)
}

// oldestKeysymOf returns the keysym for r that most servers know, or noSymbol.
func oldestKeysymOf(r rune) Keysym {
	for _, s := range allKeysymsOf(r) {
		if s < unicodeFirst {
			return s
		}
	}
	return keysymOf(r)
}
