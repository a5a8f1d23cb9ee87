package keys

// Keycode is a key's number on an X server: 8 to 255.
type Keycode = uint8

// Mods are the eight modifiers of the core protocol as bits.
type Mods uint8

// These modifiers have a fixed meaning. The Layout defines the meaning of the others.
const (
	Shift   Mods = 1 << 0
	Lock    Mods = 1 << 1
	Control Mods = 1 << 2
)

// State is the state of a keyboard at one moment.
type State struct {
	// Mods are the modifiers in effect.
	Mods Mods
	// Locked is the subset of Mods that a key such as Caps Lock keeps on.
	Locked Mods
	// Group is the XKB group in effect, from 0. A keymap has a group for each language.
	Group int
}

// Layout is an X server's keymap, indexed by keycode. It is read only.
type Layout struct {
	Keys [256]Key
}

// Key is one key of a Layout.
type Key struct {
	// Groups holds the key's symbols in each group. It is empty for a key that types nothing.
	Groups []Group
	// Outside is the group that is used when the group in effect is out of range. If it is -1, the
	// group number wraps around.
	Outside int
	// Mods are the modifiers that the key sets while it is down.
	Mods Mods
}

// Group is a key's symbols in one XKB group, by shift level.
type Group struct {
	Type    *Type
	Symbols []Keysym
}

// Type maps combinations of modifiers to a key's shift levels.
type Type struct {
	// Mask are the modifiers that matter.
	Mask    Mods
	Entries []Entry
}

// Entry is one combination of modifiers, and its level, from 0.
type Entry struct {
	Mods  Mods
	Level int
}

// levelFor returns the shift level that the modifiers m select.
func (t *Type) levelFor(m Mods) int {
	for _, e := range t.Entries {
		if e.Mods == m&t.Mask {
			return e.Level
		}
	}
	return 0
}

// effectiveGroup returns the key's symbols while group g is in effect.
func (k *Key) effectiveGroup(g int) (Group, bool) {
	n := len(k.Groups)
	switch {
	case n == 0:
		return Group{}, false
	case g >= 0 && g < n:
		return k.Groups[g], true
	case k.Outside >= 0:
		g = min(k.Outside, n-1)
	default:
		g = ((g % n) + n) % n
	}
	return k.Groups[g], true
}

// symbolIn returns the keysym that the key types in state s.
func (k *Key) symbolIn(s State) Keysym {
	g, ok := k.effectiveGroup(s.Group)
	if !ok {
		return noSymbol
	}
	if l := g.Type.levelFor(s.Mods); l < len(g.Symbols) {
		return g.Symbols[l]
	}
	return noSymbol
}

// Gives reports whether key c types plain without modifiers, and shifted with Shift.
func (l *Layout) Gives(c Keycode, plain, shifted Keysym) bool {
	return l.Keys[c].symbolIn(State{}) == plain && l.Keys[c].symbolIn(State{Mods: Shift}) == shifted
}

// isUnused reports whether nothing uses the keycode.
func (k *Key) isUnused() bool {
	if k.Mods != 0 {
		return false
	}

	for _, g := range k.Groups {
		for _, s := range g.Symbols {
			if s != noSymbol {
				return false
			}
		}
	}
	return true
}

// keycodeForModifier returns the best key that sets only the given modifier. It prefers left to
// right, and AltGr itself to keys that also switch groups.
func (l *Layout) keycodeForModifier(bit Mods) (Keycode, bool) {
	best := Keycode(0)
	found := false
	bestScore := 0
	for c := range l.Keys {
		if l.Keys[c].Mods != bit {
			continue
		}

		score := 1
		switch l.Keys[c].symbolIn(State{}) {
		case shiftL, controlL, altL, superL, isoLevel3:
			score = 3
		case shiftR, controlR, altR, superR, isoLevel5:
			score = 2
		default: // any other key keeps the lowest score
		}

		if score > bestScore {
			best = Keycode(c)
			found = true
			bestScore = score
		}
	}
	return best, found
}

// isLockModifier reports whether a modifier is Caps Lock or Num Lock, which stay on after a press.
func (l *Layout) isLockModifier(bit Mods) bool {
	if bit == Lock {
		return true
	}

	for c := range l.Keys {
		if l.Keys[c].Mods == bit && l.Keys[c].symbolIn(State{}) == numLock {
			return true
		}
	}
	return false
}
