package keys

import "unicode"

// Keysym is a symbol on a key (X Window System Protocol, appendix A).
type Keysym uint32

// The keysyms that this package knows by name.
const (
	noSymbol     Keysym = 0
	isoLevel3    Keysym = 0xfe03
	isoLevel5    Keysym = 0xfe11
	backSpace    Keysym = 0xff08
	tab          Keysym = 0xff09
	returnKey    Keysym = 0xff0d
	modeSwitch   Keysym = 0xff7e
	numLock      Keysym = 0xff7f
	shiftL       Keysym = 0xffe1
	shiftR       Keysym = 0xffe2
	controlL     Keysym = 0xffe3
	controlR     Keysym = 0xffe4
	capsLock     Keysym = 0xffe5
	metaL        Keysym = 0xffe7
	metaR        Keysym = 0xffe8
	altL         Keysym = 0xffe9
	altR         Keysym = 0xffea
	superL       Keysym = 0xffeb
	superR       Keysym = 0xffec
	keypadFirst  Keysym = 0xff80
	keypadLast   Keysym = 0xffbd
	unicodeFirst Keysym = 0x01000000
)

// keysymOf returns the keysym that modern layouts use for r, or noSymbol if r cannot be typed.
func keysymOf(r rune) Keysym {
	isPrintableASCII := r >= 0x20 && r < 0x7f
	isPrintableLatin1 := r >= 0xa0 && r <= 0xff
	isControl := r < 0x20 || (r >= 0x7f && r < 0xa0)
	isSurrogate := r >= 0xd800 && r < 0xe000

	switch {
	case isPrintableASCII || isPrintableLatin1:
		return Keysym(r)
	case r == '\n' || r == '\r':
		return returnKey
	case r == '\t':
		return tab
	case isControl || r > unicode.MaxRune || isSurrogate:
		return noSymbol
	}
	return unicodeFirst | Keysym(r)
}

// allKeysymsOf returns all keysyms that type r, the usual one first.
func allKeysymsOf(r rune) []Keysym {
	first := keysymOf(r)
	if first == noSymbol {
		return nil
	}

	out := []Keysym{first}
	if other := unicodeFirst | Keysym(r); other != first && r >= 0x20 {
		out = append(out, other)
	}

	for _, p := range legacyKeysyms() {
		keysym := p.first
		for _, candidate := range p.runes {
			if candidate == r && r != ' ' {
				out = append(out, keysym)
			}
			keysym++
		}
	}
	return out
}

// Character returns the visible character that s types, or 0 for a function key or a modifier.
func (s Keysym) Character() rune {
	r := rune(s &^ unicodeFirst)
	if unicode.IsGraphic(r) && keysymOf(r) == s {
		return r
	}

	for _, p := range legacyKeysyms() {
		if runes := []rune(p.runes); s >= p.first && s < p.first+Keysym(len(runes)) && runes[s-p.first] != ' ' {
			return runes[s-p.first]
		}
	}
	return 0
}
