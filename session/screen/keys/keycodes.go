package keys

// Keycodes turns the strokes of Symbolic into presses of the layout's own keys, for a compositor
// that takes no keysyms and whose keymap cannot be changed. group is the layout in effect. A keysym
// that no key gives is left out, and complete is then false.
func (b *Translator) Keycodes(strokes []Stroke, group int) (out []Stroke, complete bool) {
	b.begin(State{Group: group})
	b.state.Mods = b.holding()
	complete = true
	for _, s := range strokes {
		if s.Op == Release {
			b.letGo(func(h held) bool { return h.keysym == s.Keysym })
			continue
		}
		wanted := []Keysym{withoutNumLock(s.Keysym)}
		w, found := b.find(wanted, "")
		switch {
		case !found || w.locks != 0:
			complete = false
		case flag(s.Keysym) != 0:
			b.hold(lent, wanted, w.keycode)
		default:
			b.strike(w)
		}
	}
	return b.out, complete
}

// withoutNumLock replaces a keysym of the keypad by that of the main keys, since the state of Num
// Lock is unknown.
func withoutNumLock(s Keysym) Keysym {
	const (
		padHome     = 0xff95
		padEnd      = 0xff9c
		home        = 0xff50
		padInsert   = 0xff9e
		padDelete   = 0xff9f
		padMultiply = 0xffaa
	)
	switch {
	case s >= padHome && s <= padEnd:
		return s - padHome + home
	case s == padInsert:
		return 0xff63
	case s == padDelete:
		return 0xffff
	case s >= padMultiply && s <= keypadLast: // the distance to ASCII is fixed
		return s - keypadFirst
	default:
		return s
	}
}
