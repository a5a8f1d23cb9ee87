package vkey

import (
	"strconv"
	"strings"

	"warren/session/screen/keys"
)

// Key is a Windows virtual-key code (winuser.h), combined with the Extended bit.
type Key uint16

// Extended marks a key whose scan code has the prefix E0.
const Extended Key = 0x100

// The keys that the code refers to by name.
const (
	Tab        Key = 0x09
	Enter      Key = 0x0d
	Win            = 0x5b | Extended
	Shift      Key = 0xa0
	Control    Key = 0xa2
	Alt        Key = 0xa4
	Unassigned Key = 0xe8
)

// Code returns the virtual-key code without the Extended bit.
func (k Key) Code() uint8 { return uint8(k & 0xff) }

// Of returns the key for a virtual-key code. If two keys share the code, it chooses the key outside
// the numeric keypad.
func Of(code uint8) Key {
	k := Key(code)
	switch {
	case k >= 0x21 && k <= 0x28, k >= 0x2c && k <= 0x2e: // Page Up to Down; Print Screen, Insert, Delete
		return k | Extended
	case k >= 0x5b && k <= 0x5d, k == 0x6f, k == 0x90: // both Windows keys, Menu; the keypad's slash, Num Lock
		return k | Extended
	case k == 0xa3, k >= 0xa5 && k <= 0xb7: // right Ctrl; right Alt, and the keys for browser and media
		return k | Extended
	default:
		return k
	}
}

// modifierOf returns the flag for a browser's name of a modifier key, or 0.
func modifierOf(key string) keys.Flags {
	switch key {
	case "Shift":
		return keys.FlagShift
	case "Control":
		return keys.FlagControl
	case "Alt":
		return keys.FlagAlt
	case "Meta", "OS", "Super":
		return keys.FlagMeta
	}
	return 0
}

// namedKey returns the key for a KeyboardEvent.key that is a name and not a character (UI Events
// KeyboardEvent key Values).
func namedKey(e keys.Event) (Key, bool) {
	if e.Key == "Enter" && e.Code == "NumpadEnter" {
		return Enter | Extended, true
	}

	if number, ok := strings.CutPrefix(e.Key, "F"); ok {
		if n, err := strconv.ParseUint(number, 10, 8); err == nil && n >= 1 && n <= 24 {
			return 0x6f + Key(n), true
		}
	}

	// The names in each run have consecutive codes.
	for _, run := range []struct {
		first uint8
		names string
	}{
		{0x08, "Backspace Tab"},
		{0x0c, "Clear Enter"},
		{0x13, "Pause"},
		{0x15, "KanaMode"},
		{0x15, "HangulMode"},
		{0x19, "HanjaMode"},
		{0x19, "KanjiMode"},
		{0x1b, "Escape Convert NonConvert"},
		{0x21, "PageUp PageDown End Home ArrowLeft ArrowUp ArrowRight ArrowDown"},
		{0x2c, "PrintScreen Insert Delete Help"},
		{0x5d, "ContextMenu"},
		{0x91, "ScrollLock"},
		{0xa6, "BrowserBack BrowserForward BrowserRefresh BrowserStop BrowserSearch BrowserFavorites BrowserHome"},
		{0xad, "AudioVolumeMute AudioVolumeDown AudioVolumeUp MediaTrackNext MediaTrackPrevious MediaStop MediaPlayPause"},
	} {
		code := run.first
		for name := range strings.FieldsSeq(run.names) {
			if name == e.Key {
				return Of(code), true
			}
			code++
		}
	}
	return 0, false
}

// keypadKey returns the numeric keypad's key for a character. The decimal sign is left out, because
// the character that it types depends on the layout.
func keypadKey(r rune) (Key, bool) {
	i := strings.IndexRune("0123456789*+", r)
	switch {
	case i >= 0:
		return 0x60 + Key(i), true
	case r == '-':
		return 0x6d, true
	case r == '/':
		return Of(0x6f), true
	}
	return 0, false
}

// physicalKey returns the key for the KeyboardEvent.code of a letter or a digit. Their virtual-key
// codes equal their ASCII codes.
func physicalKey(code string) (Key, bool) {
	code = strings.TrimPrefix(code, "special ") // marks the keys of a named combination, such as "ctrl-c"
	if c, ok := strings.CutPrefix(code, "Key"); ok && isOneByteIn(c, 'A', 'Z') {
		return Key(c[0]), true
	}
	if c, ok := strings.CutPrefix(code, "Digit"); ok && isOneByteIn(c, '0', '9') {
		return Key(c[0]), true
	}
	return 0, false
}

func isOneByteIn(s string, first, last byte) bool {
	return len(s) == 1 && s[0] >= first && s[0] <= last
}
