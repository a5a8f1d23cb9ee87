package keys

import (
	"strings"
	"unicode"
)

// isShortcut reports whether Ctrl or Super is held. Some systems report AltGr as Ctrl and Alt.
func (e Event) isShortcut() bool {
	return e.Flags&(FlagControl|FlagMeta) != 0 && e.Flags&FlagAltGr == 0
}

// IsDigitShortcut reports whether the event is a shortcut on the row of digits. It means its
// physical key, because the other characters of that row differ from layout to layout.
func (e Event) IsDigitShortcut() bool {
	return e.isShortcut() && strings.HasPrefix(e.Code, "Digit")
}

// isForeignShortcut reports whether the event is a shortcut with a character beyond ASCII, such as
// Ctrl+C or Alt+F on a Cyrillic keyboard.
func (e Event) isForeignShortcut() bool {
	hasAlt := e.Flags&(FlagAlt|FlagAltGr) == FlagAlt
	return (e.isShortcut() || hasAlt) && singleRune(e.Key) > unicode.MaxASCII
}
