package keys

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrMap means that a reply is not a valid keyboard map.
var ErrMap = errors.New("not a keyboard map")

// MapParts are the parts of a keyboard that XkbGetMap must be asked for: key
// types, symbols, the modifier map and actions.
const MapParts = 1<<0 | 1<<1 | 1<<2 | 1<<4

// The protocol's limits for a keyboard map.
const (
	maxTypes  = 255
	maxLevels = 255
	maxGroups = 4
)

// setMods is the action of a key that turns modifiers on.
const setMods = 1

// Decode parses an X server's keyboard layout from the reply to XkbGetMap (The X Keyboard
// Extension, appendix D).
func Decode(reply []byte) (Layout, error) {
	var l Layout
	r := reader{b: reply, le: binary.LittleEndian}
	head := r.readBytes(40)
	if r.truncated {
		return l, fmt.Errorf("%d bytes: %w", len(reply), ErrMap)
	}
	present := r.le.Uint16(head[12:])
	if present != MapParts {
		return l, fmt.Errorf("parts %#x: %w", present, ErrMap)
	}

	// The header says where each list begins and how long it is. The key types come first.
	firstType, typeCount := head[14], head[15]
	types := make([]Type, typeCount)
	if firstType != 0 {
		return l, fmt.Errorf("types from %d: %w", firstType, ErrMap)
	}
	for i := range types {
		types[i] = r.readKeyType()
	}

	// The symbols of each key follow.
	first := int(head[17])
	count := int(head[20])
	if first+count > len(l.Keys) {
		return l, fmt.Errorf("keys %d to %d: %w", first, first+count-1, ErrMap)
	}
	for c := first; c < first+count; c++ {
		if err := r.readKey(&l.Keys[c], types); err != nil {
			return Layout{}, fmt.Errorf("key %d: %w", c, err)
		}
	}

	// Of a key's actions, only the modifiers that it sets while down matter. The modifier map alone
	// is not enough, because AltGr is not in it.
	first = int(head[21])
	count = int(head[24])
	if first+count > len(l.Keys) {
		return Layout{}, fmt.Errorf("actions of keys %d to %d: %w", first, first+count-1, ErrMap)
	}
	counts := r.readBytes((count + 3) &^ 3) // the number of actions of each key, padded to 4 bytes
	for i, n := range counts[:count] {
		for j := range int(n) {
			if action := r.readBytes(8); j == 0 && action[0] == setMods {
				l.Keys[first+i].Mods |= Mods(action[2])
			}
		}
	}

	// The modifier map is a list of pairs: a keycode and its modifiers.
	for range int(head[33]) {
		pair := r.readBytes(2)
		if !r.truncated {
			l.Keys[pair[0]].Mods |= Mods(pair[1])
		}
	}

	if r.truncated {
		return Layout{}, fmt.Errorf("cut short at %d bytes: %w", len(reply), ErrMap)
	}
	return l, nil
}

// reader consumes bytes from the front of b. Past the end it returns zeros and sets truncated.
type reader struct {
	b         []byte
	le        binary.ByteOrder
	truncated bool
}

func (r *reader) readBytes(n int) []byte {
	if len(r.b) < n {
		r.truncated = true
		r.b = nil
		return make([]byte, n)
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

func (r *reader) readKeyType() Type {
	h := r.readBytes(8)
	t := Type{Mask: Mods(h[0])}
	entries := int(h[5])
	preserve := h[6] != 0
	for range entries {
		e := r.readBytes(8)
		if e[0] != 0 && int(e[2]) < maxLevels { // an entry is inactive if no key sets its modifiers
			t.Entries = append(t.Entries, Entry{Mods: Mods(e[1]), Level: int(e[2])})
		}
	}
	if preserve {
		r.readBytes(4 * entries)
	}
	return t
}

func (r *reader) readKey(k *Key, types []Type) error {
	h := r.readBytes(8)
	typeIndexes := h[:4]
	info := h[4]
	width := int(h[5])
	groups := int(info & 0xf)
	symbols := int(r.le.Uint16(h[6:]))
	if groups > maxGroups || symbols != groups*width {
		if r.truncated {
			return nil // Decode reports the truncation
		}
		return fmt.Errorf("%d symbols in %d groups of %d: %w", symbols, groups, width, ErrMap)
	}

	// Bits 6 and 7 say which group replaces one that the key does not have.
	k.Outside = -1 // wrap around
	switch info & 0xc0 {
	case 0x40: // clamp to the last group
		k.Outside = max(groups-1, 0)
	case 0x80: // redirect to the group in bits 4 and 5
		k.Outside = int(info>>4) & 3
	}

	list := r.readBytes(4 * symbols)
	for g := range groups {
		if int(typeIndexes[g]) >= len(types) {
			return fmt.Errorf("type %d of %d: %w", typeIndexes[g], len(types), ErrMap)
		}
		group := Group{Type: &types[typeIndexes[g]], Symbols: make([]Keysym, width)}
		for i := range group.Symbols {
			group.Symbols[i] = Keysym(r.le.Uint32(list[4*(g*width+i):]))
		}
		k.Groups = append(k.Groups, group)
	}
	return nil
}
