package keys

import (
	"slices"
	"strings"
	"unicode"
)

// Symbolic is one viewer's keyboard for a server that takes keysyms and finds the keys
// itself, as RFB servers do. Only modifiers stay down. Any other key is pressed and
// released at once, and repeats as the browser repeats it, so a lost link types nothing.
// Its strokes have a Keysym and no Keycode. The zero value holds nothing.
type Symbolic struct{ held []Keysym }

// Key gives what to do for e.
func (k *Symbolic) Key(e Event) []Stroke {
	s := symbolOf(e)
	own := flag(s)
	if !e.Down {
		return k.release(own)
	}
	flags := e.Flags | own
	if flags&FlagAltGr != 0 { // which some systems make of Ctrl and Alt
		flags &^= FlagControl | FlagAlt
	}
	out := k.release(^flags)
	for _, m := range []Keysym{shiftL, controlL, altL, superL} {
		if flags&flag(m) != 0 && !slices.Contains(k.held, m) {
			k.held = append(k.held, m)
			out = append(out, Stroke{Op: Press, Keysym: m})
		}
	}
	if s == none || own != 0 {
		return out
	}
	return append(out, Stroke{Op: Press, Keysym: s}, Stroke{Op: Release, Keysym: s})
}

// Text types a text as it stands.
func (k *Symbolic) Text(text string) []Stroke {
	out := k.Release()
	for _, r := range typed(text) {
		s := oldestSpelling(r)
		out = append(out, Stroke{Op: Press, Keysym: s}, Stroke{Op: Release, Keysym: s})
	}
	return out
}

// Release lets go of everything.
func (k *Symbolic) Release() []Stroke { return k.release(^Flags(0)) }

func (k *Symbolic) release(which Flags) (out []Stroke) {
	var kept []Keysym
	for _, m := range k.held {
		if flag(m)&which == 0 {
			kept = append(kept, m)
		} else {
			out = append(out, Stroke{Op: Release, Keysym: m})
		}
	}
	k.held = kept
	return out
}

func symbolOf(e Event) Keysym {
	if all := named(e.Key, e.Code); len(all) > 0 {
		return all[0]
	}
	r := character(e.Key)
	letter, ok := strings.CutPrefix(e.Code, "Key")
	if ok && r > unicode.MaxASCII && e.Flags&(FlagControl|FlagAltGr) == FlagControl {
		r = unicode.ToLower(character(letter)) // Ctrl-C on a Cyrillic keyboard
	}
	return oldestSpelling(r)
}

// oldestSpelling is the keysym for r that most servers know, or none.
func oldestSpelling(r rune) Keysym {
	for _, s := range spellings(r) {
		if s < unicodeFirst {
			return s
		}
	}
	return keysymOf(r)
}
