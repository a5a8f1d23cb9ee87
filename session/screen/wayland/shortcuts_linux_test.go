package wayland

import (
	"testing"

	"warren/session/screen/keys"
)

func TestSwaysShortcutsWorkUnderEveryLayout(t *testing.T) {
	d := startSway(t, 1, "input * xkb_layout de",
		"bindsym Mod4+Shift+2 exec touch two", "bindsym Mod4+Shift+8 exec touch eight", "bindsym Mod4+1 exec touch one",
		"bindsym Ctrl+Shift+c exec touch copy", "bindsym Ctrl+z exec touch undo",
		"bindsym Mod1+f exec touch menu", "bindsym Ctrl+bracketleft exec touch bracket")
	w := d.control()
	for _, c := range []struct {
		code, key string
		flags     keys.Flags
		file      string
	}{
		{"Digit2", `"`, keys.FlagMeta | keys.FlagShift, "two"},
		{"Digit8", "(", keys.FlagMeta | keys.FlagShift, "eight"},
		{"Digit1", "&", keys.FlagMeta, "one"},
		{"KeyC", "С", keys.FlagControl | keys.FlagShift, "copy"},
		{"KeyY", "Z", keys.FlagControl | keys.FlagCapsLock, "undo"},
		{"KeyF", "а", keys.FlagAlt, "menu"},
		{"BracketLeft", "х", keys.FlagControl, "bracket"},
	} {
		w.key(c.code, c.key, true, uint32(c.flags))
		w.key(c.code, c.key, false, uint32(c.flags))
		d.await(c.file)
	}
}
