package keys

import (
	"maps"
	"slices"
)

// A technician's browser (the viewer) reports which character a key types, but an X server takes
// keycodes, and its keyboard layout may be a different one. A key is normally held down on the
// server for as long as in the browser. If it needs other modifiers than those held, it is tapped:
// pressed and released at once. For a character (keysym) that the layout lacks, an unused keycode
// is borrowed and mapped to it.

// Flags are a browser's modifiers, as ScreenInput carries them.
type Flags uint32

// The bits of Flags.
const (
	FlagShift Flags = 1 << iota
	FlagControl
	FlagAlt
	FlagMeta
	FlagAltGr
	FlagCapsLock
	FlagNumLock
)

// Event is a browser's report that a key was pressed, is repeating, or was released.
type Event struct {
	Code  string // KeyboardEvent.code: the physical key
	Key   string // KeyboardEvent.key: what the key types
	Down  bool
	Flags Flags
}

// Op is what a Stroke does.
type Op uint8

const (
	// Press and Release press and release Keycode.
	Press Op = iota
	Release
	// SetLocks sets the locking modifiers in Mods to the values that they have in On.
	SetLocks
	// Map makes Keycode type Keysym, or Shifted with Shift.
	Map
)

// Stroke is one operation on the server's keyboard. Strokes must be applied in order.
type Stroke struct {
	Op      Op
	Keycode Keycode
	Keysym  Keysym
	Shifted Keysym
	Mods    Mods // for SetLocks: the locks to change
	On      Mods // for SetLocks: the subset of Mods to turn on
	// Again marks a Map that replaces an earlier mapping. Programs must first have read the key
	// events that used the earlier one.
	Again bool
}

// maxHeld limits the keys that are down at once, and maxSpare the unused keycodes that may be
// borrowed for characters that the layout lacks.
const (
	maxHeld  = 32
	maxSpare = 64
)

// Translator turns one viewer's key events into strokes for a server's keyboard, and tracks which
// keys are down. It is not safe for concurrent use.
type Translator struct {
	layout       Layout
	pressed      []pressedKey
	suspended    []pressedKey          // modifiers that Rest released while the viewer is silent
	spare        []Keycode             // keycodes to borrow, the least recently used first
	mappings     map[Keycode][2]Keysym // the plain and shifted keysyms of borrowed keycodes
	locks        Mods                  // the layout's locking modifiers
	modifierKeys map[Mods]Keycode      // the key to press for each other modifier
	strokes      []Stroke              // the result of the current call
	state        State                 // the keyboard's state after the strokes are applied
}

// pressedKey is a key that is down in the browser, identified by its KeyboardEvent.code.
type pressedKey struct {
	code    string
	keycode Keycode // 0 if the key was only tapped on the server
	keysym  Keysym  // the keysym that the key stands for
	// repeatKeysyms is what to type when a tapped key repeats.
	repeatKeysyms []Keysym
}

// impliedCode is the code of a modifier that is down although the browser reported no press.
const impliedCode = " "

// NewTranslator returns a translator for a layout, with no key down.
func NewTranslator(l Layout) *Translator {
	t := &Translator{mappings: map[Keycode][2]Keysym{}}
	t.SetLayout(l)
	return t
}

// SetLayout replaces the layout. Borrowed keycodes stay borrowed if l still has their mapping.
func (t *Translator) SetLayout(l Layout) {
	t.layout = l
	for c, keysyms := range t.mappings {
		if stillMapped := l.Gives(c, keysyms[0], keysyms[1]); !stillMapped {
			delete(t.mappings, c)
		}
	}

	// Drop the spare keycodes that the new layout uses, and refill the list with unused ones.
	t.spare = slices.DeleteFunc(t.spare, func(c Keycode) bool { return !t.isBorrowed(c) && !l.Keys[c].isUnused() })
	for c := 255; c >= 8 && len(t.spare) < maxSpare; c-- {
		if k := Keycode(c); l.Keys[c].isUnused() && !slices.Contains(t.spare, k) {
			t.spare = append(t.spare, k)
		}
	}

	// Sort X's eight modifiers into locks, and modifiers that a key holds.
	t.locks = 0
	t.modifierKeys = map[Mods]Keycode{}
	for i := range 8 {
		bit := Mods(1) << i
		if l.isLockModifier(bit) {
			t.locks |= bit
		} else if c, ok := l.keycodeForModifier(bit); ok {
			t.modifierKeys[bit] = c
		}
	}
}

// Mapped returns the borrowed keycodes, which the caller unmaps when the session ends.
func (t *Translator) Mapped() []Keycode {
	return slices.Sorted(maps.Keys(t.mappings))
}

func (t *Translator) isBorrowed(c Keycode) bool {
	_, ok := t.mappings[c]
	return ok
}

func (t *Translator) beginStrokes(s State) {
	t.strokes = nil
	t.state = s
}

// Release returns the strokes that release all keys.
func (t *Translator) Release() []Stroke {
	t.strokes = nil
	t.suspended = nil
	t.releaseMatching(func(pressedKey) bool { return true })
	return t.strokes
}

// releaseMatching releases the pressed keys that match, the latest first.
func (t *Translator) releaseMatching(matches func(pressedKey) bool) {
	for i := len(t.pressed) - 1; i >= 0; i-- {
		p := t.pressed[i]
		if !matches(p) {
			continue
		}
		t.pressed = slices.Delete(t.pressed, i, i+1)
		t.releaseKeycode(p.keycode)
	}
}

// releaseKeycode releases a keycode unless another pressed key shares it.
func (t *Translator) releaseKeycode(c Keycode) {
	if c == 0 || slices.ContainsFunc(t.pressed, func(p pressedKey) bool { return p.keycode == c }) {
		return
	}
	t.strokes = append(t.strokes, Stroke{Op: Release, Keycode: c})
	t.state.Mods &^= t.layout.Keys[c].Mods &^ t.activeModifiers()
}

// activeModifiers returns the modifiers that are locked, or set by pressed keys.
func (t *Translator) activeModifiers() Mods {
	m := t.state.Locked
	for _, p := range t.pressed {
		if p.keycode != 0 {
			m |= t.layout.Keys[p.keycode].Mods &^ t.locks
		}
	}
	return m
}

// Key returns the strokes for a browser's key event. s is the keyboard's current state.
func (t *Translator) Key(e Event, s State) []Stroke {
	t.beginStrokes(s)
	if e.Code == "" { // an on-screen keyboard has no physical keys
		e.Code = " " + e.Key
	}

	// Forget the suspended modifiers that the event shows to be up. A key press restores the
	// others.
	t.suspended = slices.DeleteFunc(t.suspended, func(p pressedKey) bool {
		if e.Down {
			return modifierFlag(p.keysym)&e.Flags == 0
		}
		return p.code == e.Code
	})
	if e.Down {
		t.restoreModifiers()
	}

	i := slices.IndexFunc(t.pressed, func(p pressedKey) bool { return p.code == e.Code })
	wasDown := i >= 0
	switch {
	case !e.Down && wasDown:
		p := t.pressed[i]
		t.releaseMatching(func(o pressedKey) bool { return o.code == e.Code })
		if p.keysym == superL || p.keysym == superR {
			// Browsers on a Mac do not report the release of keys that were pressed while Meta was
			// held.
			t.releaseMatching(func(o pressedKey) bool { return modifierFlag(o.keysym) == 0 })
		}
	case !e.Down: // may release a modifier whose press was only implied
		if keysyms := namedKeysyms(e.Key, e.Code); len(keysyms) > 0 && modifierFlag(keysyms[0]) != 0 {
			t.releaseMatching(func(o pressedKey) bool {
				return modifierFlag(o.keysym) == modifierFlag(keysyms[0]) && o.code == impliedCode
			})
		}
	case wasDown && t.pressed[i].keycode != 0: // nothing to do: the server repeats a held key
	case wasDown: // the browser repeats a tapped key
		t.repeatTap(t.pressed[i].repeatKeysyms, e)
	default:
		t.handleKeyDown(e)
	}
	return t.strokes
}

// handleKeyDown presses a key that was up.
func (t *Translator) handleKeyDown(e Event) {
	wanted := t.wantedKeysyms(e)
	typesNothing := len(wanted) == 0 && !isUnidentified(e.Key)
	if typesNothing || len(t.pressed) >= maxHeld {
		return
	}

	// If the key is itself a modifier, it is simply held.
	keyFlag := Flags(0)
	if len(wanted) > 0 {
		keyFlag = modifierFlag(wanted[0])
	}
	t.syncModifiers(e.Flags | keyFlag)
	if keyFlag != 0 {
		t.holdKey(e.Code, wanted, t.findModifierKey(e.Code, wanted))
		return
	}

	// Prefer a key of the server's layout that types the wanted keysym.
	t.pressImpliedModifiers(e.Flags)
	shortcut := t.state.Mods&^t.locks&t.shortcutModifiers() != 0
	if len(wanted) > 0 && !e.IsDigitShortcut() {
		if combo, ok := t.findCombination(wanted, e.Code); ok {
			t.pressCombination(combo, e, wanted)
			return
		}
	}

	// Otherwise use the same physical key for a shortcut or an unidentified key, and borrow a
	// keycode for anything else.
	c, hasPhysical := physicalKeycode(e.Code)
	hasPhysical = hasPhysical && len(t.layout.Keys[c].Groups) > 0
	switch {
	case hasPhysical && (shortcut || len(wanted) == 0):
		t.holdKey(e.Code, wanted, c)
	case len(wanted) > 0:
		if combo, ok := t.borrowKeycode(wanted[0]); ok {
			t.pressCombination(combo, e, wanted)
		}
	}
}

// isUnidentified reports whether a browser could not say what a key types.
func isUnidentified(key string) bool { return key == "" || key == "Unidentified" }

// wantedKeysyms returns the keysyms that are acceptable for an event, the best first.
func (t *Translator) wantedKeysyms(e Event) []Keysym {
	r := singleRune(e.Key)
	if r == 0 {
		return namedKeysyms(e.Key, e.Code)
	}

	var out []Keysym
	if len(e.Code) > 6 && e.Code[:6] == "Numpad" {
		if s := keypadKeysym(r); s != noSymbol {
			out = append(out, s)
		}
	}
	return append(out, allKeysymsOf(r)...)
}

// modifierFlag returns the browser's flag for a modifier's keysym. It returns 0 for locks and for
// all other keys.
func modifierFlag(s Keysym) Flags {
	switch s {
	case shiftL, shiftR:
		return FlagShift
	case controlL, controlR:
		return FlagControl
	case altL, altR:
		return FlagAlt
	case superL, superR, metaL, metaR:
		return FlagMeta
	case isoLevel3, modeSwitch:
		return FlagAltGr
	default:
		return 0
	}
}

// syncModifiers releases the modifiers that are up in the browser, and copies its Caps Lock.
func (t *Translator) syncModifiers(f Flags) {
	t.releaseMatching(func(p pressedKey) bool { return modifierFlag(p.keysym) != 0 && modifierFlag(p.keysym)&f == 0 })

	on := Mods(0)
	if f&FlagCapsLock != 0 {
		on = Lock
	}
	if on != t.state.Locked&Lock {
		t.setLocks(Lock, on)
	}
}

// shortcutModifiers returns the modifiers that make a key a shortcut: Ctrl, Alt and Super.
func (t *Translator) shortcutModifiers() Mods {
	m := Control
	for c := range t.layout.Keys {
		if s := t.layout.Keys[c].symbolIn(State{}); s == altL || s == superL {
			m |= t.layout.Keys[c].Mods
		}
	}
	return m
}

// pressImpliedModifiers presses Ctrl, Alt and Meta if the flags show them down although no press
// was reported, because the page did not have the focus yet. The next event that shows them up
// releases them.
func (t *Translator) pressImpliedModifiers(f Flags) {
	if f&FlagAltGr != 0 { // some systems report AltGr as Ctrl and Alt
		return
	}

	for _, m := range []struct {
		flag   Flags
		keysym Keysym
	}{{FlagControl, controlL}, {FlagAlt, altL}, {FlagMeta, superL}} {
		if f&m.flag != 0 && !slices.ContainsFunc(t.pressed, func(p pressedKey) bool { return modifierFlag(p.keysym) == m.flag }) {
			t.holdKey(impliedCode, []Keysym{m.keysym}, t.findModifierKey("", []Keysym{m.keysym}))
		}
	}
}

// findModifierKey returns a key with one of the wanted keysyms, or 0. It prefers the physical key
// that code names.
func (t *Translator) findModifierKey(code string, wanted []Keysym) Keycode {
	if c, ok := physicalKeycode(code); ok && slices.Contains(wanted, t.layout.Keys[c].symbolIn(State{Group: t.state.Group})) {
		return c
	}

	for _, s := range wanted {
		for c := range t.layout.Keys {
			if k := &t.layout.Keys[c]; k.Mods != 0 && k.symbolIn(State{Group: t.state.Group}) == s {
				return Keycode(c)
			}
		}
	}
	return 0
}

func (t *Translator) pressKeycode(c Keycode) {
	t.strokes = append(t.strokes, Stroke{Op: Press, Keycode: c})
	t.state.Mods |= t.layout.Keys[c].Mods &^ t.locks
}

// holdKey presses keycode c until the browser releases the key named by code.
func (t *Translator) holdKey(code string, wanted []Keysym, c Keycode) {
	if c == 0 {
		return
	}

	if i := slices.IndexFunc(t.pressed, func(p pressedKey) bool { return p.keycode == c }); i >= 0 {
		if t.layout.Keys[c].Mods == 0 { // two browser keys share this keycode, so it is pressed a second time
			t.pressed = slices.Delete(t.pressed, i, i+1)
			t.releaseKeycode(c)
		}
	}

	p := pressedKey{code: code, keycode: c, repeatKeysyms: wanted}
	if len(wanted) > 0 {
		p.keysym = wanted[0]
	}
	t.pressKeycode(c)
	t.pressed = append(t.pressed, p)
}

// Repeats reports whether a key is down that the server repeats.
func (t *Translator) Repeats() bool {
	return slices.ContainsFunc(t.pressed, func(p pressedKey) bool { return p.keycode != 0 && modifierFlag(p.keysym) == 0 })
}

// Holds reports whether any key is down.
func (t *Translator) Holds() bool {
	return slices.ContainsFunc(t.pressed, func(p pressedKey) bool { return p.keycode != 0 })
}

// Rest releases all keys because the viewer is silent. The modifiers that the viewer still holds
// are pressed again with its next input.
func (t *Translator) Rest() []Stroke {
	modifiers := slices.DeleteFunc(slices.Clone(t.pressed), func(p pressedKey) bool { return modifierFlag(p.keysym) == 0 || p.code == impliedCode })
	out := t.Release()
	t.suspended = modifiers
	return out
}

// Wake presses the modifiers that Rest released. Call it before a button or wheel event; Key does
// the same by itself.
func (t *Translator) Wake() []Stroke {
	t.strokes = nil
	t.restoreModifiers()
	return t.strokes
}

func (t *Translator) restoreModifiers() {
	for _, p := range t.suspended {
		t.holdKey(p.code, p.repeatKeysyms, p.keycode)
	}
	t.suspended = nil
}

// Calm releases the keys that the server auto-repeats, and leaves the modifiers down.
func (t *Translator) Calm() []Stroke {
	t.strokes = nil
	t.releaseMatching(func(p pressedKey) bool { return modifierFlag(p.keysym) == 0 })
	return t.strokes
}
