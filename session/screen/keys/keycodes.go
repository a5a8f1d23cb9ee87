package keys

// Keycodes turns the keysym strokes that Symbolic produces into presses of the layout's own keys,
// for a compositor that takes no keysyms and whose keymap cannot be changed. group is the layout in
// effect. A keysym that no key types is left out, and complete is then false.
func (t *Translator) Keycodes(strokes []Stroke, group int) (out []Stroke, complete bool) {
	t.beginStrokes(State{Group: group})
	t.state.Mods = t.activeModifiers()

	complete = true
	for _, s := range strokes {
		if s.Keycode != 0 {
			t.strokes = append(t.strokes, s)
			continue
		}
		if s.Op == Release {
			t.releaseMatching(func(p pressedKey) bool { return p.keysym == s.Keysym })
			continue
		}

		wanted := []Keysym{WithoutNumLock(s.Keysym)}
		combo, found := t.findCombination(wanted, "")
		switch {
		case !found || combo.locks != 0:
			complete = false
		case modifierFlag(s.Keysym) != 0:
			t.holdKey(impliedCode, wanted, combo.keycode)
		default:
			t.tapCombination(combo)
		}
	}
	return t.strokes, complete
}

// WithoutNumLock replaces a keypad keysym with its equivalent on the main keys, since the state of
// Num Lock is unknown.
func WithoutNumLock(s Keysym) Keysym {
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
