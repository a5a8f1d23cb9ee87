package keys

import (
	"slices"
	"unicode"
)

// This file works out how to type a keysym (a character or function) from a technician's browser
// on an X server's keyboard layout, and appends the key operations to t.strokes. wanted lists the
// acceptable keysyms, the best first. If the layout has none of them, a spare (unused) keycode is
// borrowed, and mapped to the keysym.

// The costs by which combinations are compared; the lowest total wins.
const (
	costOtherKey = 1   // not the physical key that the technician pressed
	costModifier = 4   // for each modifier to press or release
	costLock     = 10  // for each change of Caps Lock or Num Lock
	costKeypad   = 100 // the keypad instead of the main keys, or the reverse
)

// combination is one way to type a keysym: a key, and the modifier changes that it needs.
type combination struct {
	keycode     Keycode
	releaseMods Mods // the modifiers to release
	pressMods   Mods // the modifiers to press
	locks       Mods // the locking modifiers to change
	lockValues  Mods // the subset of locks to turn on
	cost        int
}

// keepsModifiers reports whether no modifier has to be pressed or released for the key.
func (combo combination) keepsModifiers() bool { return combo.releaseMods|combo.pressMods == 0 }

// findCombination returns the cheapest combination that types one of the wanted keysyms. At equal
// cost it prefers the physical key that the browser's code names.
func (t *Translator) findCombination(wanted []Keysym, code string) (combination, bool) {
	physical, hasPhysical := physicalKeycode(code)
	var best combination
	found := false
	for c := range t.layout.Keys {
		k := &t.layout.Keys[c]
		group, ok := k.effectiveGroup(t.state.Group)
		if !ok || c < 8 { // X keycodes begin at 8
			continue
		}

		for shiftLevel, keysym := range group.Symbols {
			rank := slices.Index(wanted, keysym)
			if rank < 0 || keysym == noSymbol {
				continue
			}

			// A character needs the modifiers of its level. A key such as Tab or F1 keeps the
			// current ones.
			combo := combination{cost: shiftLevel}
			ok := true
			if isCharacter(wanted[0]) || isKeypad(wanted[0]) {
				combo, ok = t.modifiersForLevel(group.Type, shiftLevel)
			}
			if !ok {
				continue
			}

			// Turn Caps Lock off if programs would capitalise the letter.
			if group.Type.Mask&Lock == 0 && t.state.Locked&Lock != 0 && hasUpperCase(keysym) {
				combo.locks |= Lock
				combo.cost += costLock
			}
			combo.keycode = Keycode(c)
			// A keypad digit is typed on the keypad, whatever the state of Num Lock.
			combo.cost += costKeypad * keypadPenalty(wanted, keysym, rank)
			if !hasPhysical || combo.keycode != physical {
				combo.cost += costOtherKey
			}

			if !found || combo.cost < best.cost {
				best = combo
				found = true
			}
		}
	}
	return best, found
}

// isCharacter reports whether s stands for a character, and not for a function or a modifier.
func isCharacter(s Keysym) bool {
	isUnicode := s >= unicodeFirst && s < 0x10000000
	return s < 0xfe00 || isUnicode
}

// isKeypad reports whether s is a keysym of the numeric keypad.
func isKeypad(s Keysym) bool { return s >= keypadFirst && s <= keypadLast }

// hasUpperCase reports whether s is a letter that programs capitalise by themselves while Caps Lock
// is on. They do so if the key's type does not take Caps Lock into account.
func hasUpperCase(s Keysym) bool {
	r := rune(s &^ unicodeFirst)
	isCodePoint := s <= 0xff || (s >= unicodeFirst && r <= unicode.MaxRune)
	return isCodePoint && unicode.ToUpper(r) != r
}

// keypadPenalty returns 1 if only one of s and the preferred keysym is on the keypad, and otherwise
// 0: all other keysyms for a character are equally good. rank is the index of s in wanted.
func keypadPenalty(wanted []Keysym, s Keysym, rank int) int {
	if rank == 0 || isKeypad(wanted[0]) == isKeypad(s) {
		return 0
	}
	return 1
}

// modifiersForLevel returns the cheapest modifier changes that select a shift level of keyType.
func (t *Translator) modifiersForLevel(keyType *Type, shiftLevel int) (combination, bool) {
	var best combination
	found := false

	// try prices the change from the current modifiers to target, and keeps it if it is the
	// cheapest.
	try := func(target Mods) {
		if keyType.levelFor(target) != shiftLevel {
			return
		}

		var combo combination
		for i := range 8 {
			bit := Mods(1) << i
			if keyType.Mask&bit == 0 || (target^t.state.Mods)&bit == 0 { // irrelevant to this key, or already right
				continue
			}
			switch {
			case t.locks&bit != 0:
				combo.locks |= bit
				combo.lockValues |= target & bit
				combo.cost += costLock
			case target&bit == 0:
				combo.releaseMods |= bit
				combo.cost += costModifier
			case t.modifierKeys[bit] != 0:
				combo.pressMods |= bit
				combo.cost += costModifier
			default: // no key sets this modifier
				return
			}
		}

		if !found || combo.cost < best.cost {
			best = combo
			found = true
		}
	}

	try(t.state.Mods & keyType.Mask)
	try(0)
	for _, e := range keyType.Entries {
		try(e.Mods)
	}
	return best, found
}

// pressCombination presses a combination for the event e. The key stays down until the browser
// releases it, unless modifiers have to change for it; then it is only tapped.
func (t *Translator) pressCombination(combo combination, e Event, wanted []Keysym) {
	if combo.locks != 0 {
		t.setLocks(combo.locks, combo.lockValues)
	}
	if combo.keepsModifiers() {
		t.holdKey(e.Code, wanted, combo.keycode)
		return
	}

	t.tapCombination(combo)
	t.pressed = append(t.pressed, pressedKey{code: e.Code, keysym: wanted[0], repeatKeysyms: wanted})
}

func (t *Translator) setLocks(m, on Mods) {
	t.strokes = append(t.strokes, Stroke{Op: SetLocks, Mods: m, On: on})
	t.state.Locked = t.state.Locked&^m | on
	t.state.Mods = t.state.Mods&^m | on
}

// tapCombination changes the modifiers, presses and releases the key, and restores the modifiers.
func (t *Translator) tapCombination(combo combination) {
	var lifted, pressed []Keycode
	for i := range t.pressed {
		c := t.pressed[i].keycode
		if c != 0 && t.layout.Keys[c].Mods&combo.releaseMods != 0 && !slices.Contains(lifted, c) {
			t.strokes = append(t.strokes, Stroke{Op: Release, Keycode: c})
			lifted = append(lifted, c)
		}
	}
	for i := range 8 {
		if bit := Mods(1) << i; combo.pressMods&bit != 0 {
			c := t.modifierKeys[bit]
			t.strokes = append(t.strokes, Stroke{Op: Press, Keycode: c})
			pressed = append(pressed, c)
		}
	}

	// A key that is already down must be released before it can be pressed again.
	if slices.ContainsFunc(t.pressed, func(p pressedKey) bool { return p.keycode == combo.keycode }) {
		t.strokes = append(t.strokes, Stroke{Op: Release, Keycode: combo.keycode})
		t.pressed = slices.DeleteFunc(t.pressed, func(p pressedKey) bool { return p.keycode == combo.keycode })
	}
	t.strokes = append(t.strokes, Stroke{Op: Press, Keycode: combo.keycode}, Stroke{Op: Release, Keycode: combo.keycode})

	for _, c := range slices.Backward(pressed) {
		t.strokes = append(t.strokes, Stroke{Op: Release, Keycode: c})
	}
	for _, c := range lifted {
		t.strokes = append(t.strokes, Stroke{Op: Press, Keycode: c})
	}
}

// repeatTap types a key again that the browser repeats but that cannot stay down on the server.
func (t *Translator) repeatTap(wanted []Keysym, e Event) {
	t.syncModifiers(e.Flags)
	if combo, ok := t.findCombination(wanted, e.Code); ok {
		if combo.locks != 0 {
			t.setLocks(combo.locks, combo.lockValues)
		}
		t.tapCombination(combo)
	}
}

// borrowKeycode maps a keysym that no key has to a spare keycode. It prefers the unused Shift level
// of a keycode that is already borrowed.
func (t *Translator) borrowKeycode(s Keysym) (combination, bool) {
	busy := func(c Keycode) bool {
		return slices.ContainsFunc(t.pressed, func(p pressedKey) bool { return p.keycode == c })
	}

	// A borrowed keycode has a plain and a shifted keysym. If they are equal, the second is free.
	i := slices.IndexFunc(t.spare, func(c Keycode) bool {
		keysyms, isMapped := t.mappings[c]
		return isMapped && keysyms[0] == keysyms[1] && !busy(c)
	})
	shiftIsFree := i >= 0
	if !shiftIsFree {
		i = slices.IndexFunc(t.spare, func(c Keycode) bool { return !busy(c) })
	}
	if i < 0 {
		return combination{}, false
	}

	c := t.spare[i]
	keysyms, wasMapped := t.mappings[c]
	if shiftIsFree {
		keysyms[1] = s
	} else {
		keysyms = [2]Keysym{s, s}
	}
	t.mappings[c] = keysyms

	// Apply the mapping to the local copy of the layout, and to the server.
	const wrapGroups = -1 // the one group applies whichever layout is active
	keyType := &Type{Mask: Shift, Entries: []Entry{{Mods: Shift, Level: 1}}}
	t.layout.Keys[c] = Key{Groups: []Group{{Type: keyType, Symbols: keysyms[:]}}, Outside: wrapGroups}
	replacesMapping := wasMapped && !shiftIsFree
	t.strokes = append(t.strokes, Stroke{Op: Map, Keycode: c, Keysym: keysyms[0], Shifted: keysyms[1], Again: replacesMapping})
	t.markRecentlyUsed(c)
	return t.findCombination([]Keysym{s}, "")
}

// Text returns the strokes that type pasted, composed or dictated text, and leave no key down. Line
// ends become the Return key, and control characters without a key are left out.
func (t *Translator) Text(text string, s State) []Stroke {
	t.beginStrokes(s)
	t.suspended = nil
	t.releaseMatching(func(pressedKey) bool { return true })

	caps := t.state.Locked & Lock
	if caps != 0 {
		t.setLocks(Lock, 0)
	}

	// Type in batches, because the text may need more keycodes than can be borrowed at once.
	for runes := typableRunes(text); len(runes) > 0; {
		n := t.borrowForPrefix(runes)
		for _, r := range runes[:n] {
			combo, ok := t.findCombination(allKeysymsOf(r), "")
			if !ok {
				continue
			}
			if combo.locks != 0 {
				t.setLocks(combo.locks, combo.lockValues)
			}
			t.tapCombination(combo)
		}
		runes = runes[n:]
	}

	if caps != 0 {
		t.setLocks(Lock, Lock)
	}
	return t.strokes
}

// typableRunes returns the characters of text that have a keysym. CR LF counts as one character.
func typableRunes(text string) []rune {
	var out []rune
	var last rune
	for _, r := range text {
		endsCRLF := last == '\r' && r == '\n'
		if len(allKeysymsOf(r)) > 0 && !endsCRLF {
			out = append(out, r)
		}
		last = r
	}
	return out
}

// borrowForPrefix borrows keycodes for as many leading runes as the spare keycodes allow. It
// returns the number of runes that can then be typed, which is at least one.
func (t *Translator) borrowForPrefix(runes []rune) int {
	used := map[Keycode]bool{} // the spare keycodes that the prefix needs
	for i, r := range runes {
		wanted := allKeysymsOf(r)
		combo, ok := t.findCombination(wanted, "")
		if ok && !t.isBorrowed(combo.keycode) {
			continue
		}

		if ok {
			t.markRecentlyUsed(combo.keycode)
		} else {
			if len(used) >= len(t.spare) && !t.hasFreeShiftLevel() && i > 0 {
				return i
			}
			if combo, ok = t.borrowKeycode(wanted[0]); !ok {
				continue
			}
		}
		used[combo.keycode] = true
	}
	return len(runes)
}

// hasFreeShiftLevel reports whether any borrowed keycode has only one keysym.
func (t *Translator) hasFreeShiftLevel() bool {
	for _, keysyms := range t.mappings {
		if keysyms[0] == keysyms[1] {
			return true
		}
	}
	return false
}

// markRecentlyUsed makes a borrowed keycode the last to be reused.
func (t *Translator) markRecentlyUsed(c Keycode) {
	if i := slices.Index(t.spare, c); i >= 0 {
		t.spare = append(slices.Delete(t.spare, i, i+1), c)
	}
}
