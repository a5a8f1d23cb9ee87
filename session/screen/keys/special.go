package keys

import (
	"slices"
	"strings"
)

// Special returns the key events for a named combination such as "ctrl-alt-del", and reports
// whether the name is valid. A browser cannot capture such keys, because its system intercepts
// them.
func Special(name string) ([]Event, bool) {
	words := strings.Split(name, "-")
	if name == "" || len(words) > 5 {
		return nil, false
	}

	var down []Event
	var flags Flags
	for i, w := range words {
		code, key, flag := specialKey(w)
		needsModifier := i < len(words)-1
		if code == "" || (needsModifier && flag == 0) {
			return nil, false
		}
		flags |= flag
		down = append(down, Event{Code: "special " + code, Key: key, Down: true, Flags: flags})
	}

	out := slices.Clone(down)
	for i := len(down) - 1; i >= 0; i-- {
		e := down[i]
		e.Down = false
		out = append(out, e)
	}
	return out, true
}

// specialKey returns the browser's code and key for one part of a combination's name, and its flag
// if it is a modifier. code is empty for an unknown part.
func specialKey(w string) (code, key string, flag Flags) {
	switch w {
	case "ctrl":
		return "ControlLeft", "Control", FlagControl
	case "alt":
		return "AltLeft", "Alt", FlagAlt
	case "shift":
		return "ShiftLeft", "Shift", FlagShift
	case "super", "meta", "win":
		return "MetaLeft", "Meta", FlagMeta
	case "altgr":
		return "AltRight", "AltGraph", FlagAltGr
	case "del", "delete":
		return "Delete", "Delete", 0
	case "backspace":
		return "Backspace", "Backspace", 0
	case "tab":
		return "Tab", "Tab", 0
	case "esc", "escape":
		return "Escape", "Escape", 0
	case "enter":
		return "Enter", "Enter", 0
	case "space":
		return "Space", " ", 0
	case "print":
		return "PrintScreen", "PrintScreen", 0
	case "pause":
		return "Pause", "Pause", 0
	case "insert":
		return "Insert", "Insert", 0
	case "home", "end":
		name := strings.ToUpper(w[:1]) + w[1:]
		return name, name, 0
	case "pageup":
		return "PageUp", "PageUp", 0
	case "pagedown":
		return "PageDown", "PageDown", 0
	case "up", "down", "left", "right":
		name := "Arrow" + strings.ToUpper(w[:1]) + w[1:]
		return name, name, 0
	}

	if len(w) == 1 && w[0] >= 'a' && w[0] <= 'z' {
		return "Key" + strings.ToUpper(w), w, 0
	}
	if len(w) == 1 && w[0] >= '0' && w[0] <= '9' {
		return "Digit" + w, w, 0
	}
	hasFunctionPrefix := len(w) >= 2 && len(w) <= 3 && w[0] == 'f'
	if hasFunctionPrefix && strings.Trim(w[1:], "0123456789") == "" {
		return "F" + w[1:], "F" + w[1:], 0
	}
	return "", "", 0
}
