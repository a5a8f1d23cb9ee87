package vt

import (
	"bytes"
	"strings"
	"testing"
)

// escaped reads ^ as ESC.
func escaped(s string) []byte { return []byte(strings.ReplaceAll(s, "^", "\x1b")) }

func TestModes(t *testing.T) {
	for _, test := range []struct{ output, restore, reset string }{
		{"text ^[1;31m^[2J", "", ""},
		{"^[?1h^=^[?1049h^[2;9r", "^[?1049h^[2;9r^[?1h^=", "^>^[?1l^7^[r^8^[?1049l"},
		{"^[?1049h^[1;24r^[?1049l", "", ""},
		{"^[?1000;1006h^[?1002h", "^[?1002h^[?1006h", "^[?1006l^[?1002l"},
		{"^[?25l^[?2004h^[?7l^[?7h", "^[?25l^[?2004h", "^[?2004l^[?25h"},
		{"^[5 q^[>4;2m^[>1u", "^[5 q^[>4;2m^[>1u", "^[<u^[>4m^[0 q"},
		{"^[5 q^[ q^[>4;2m^[>4;m^[>1u^[<u^(0^(B", "", ""},
		{"^[?1049h^c", "", ""},
		{"^[4h^[?1004h^[!p", "^[?1004h", "^[?1004l"},
		{"^[?10", "^[?10", ""},
		{"^[" + strings.Repeat("1", 100), "", ""},
	} {
		var m Modes
		m.Follow(escaped(test.output))
		if restore, reset := m.Restore(), m.Reset(); !bytes.Equal(restore, escaped(test.restore)) || !bytes.Equal(reset, escaped(test.reset)) {
			t.Errorf("%s: restored by %q, reset by %q", test.output, restore, reset)
		}
	}
}

func TestMute(t *testing.T) {
	for output, want := range map[string]string{
		"a^[cb^[>0c^[6n^[?2026$p^[>q^[?u^[18t\x05\ac": "abc",
		"^]11;?\a^]52;c;eA==^\\^P+q544e^\\a":          "a",
		"^]0;title\a^[31mü^[2 q^[!p":                  "^]0;title\a^[31mü^[2 q^[!p",
		"^[?1049h^[1;24r^[?1049l^[?1049h^[1;9r":       "^[?1049h^[?1049l^[?1049h^[1;9r",
	} {
		got := escaped(output)
		Mute(Modes{}, got)
		if got = bytes.ReplaceAll(got, []byte{0}, nil); !bytes.Equal(got, escaped(want)) {
			t.Errorf("%q became %q", output, got)
		}
	}
}

// FuzzModes: a terminal that is restored at any point ends up like one that saw it all.
func FuzzModes(f *testing.F) {
	for cut := range uint(40) {
		f.Add(escaped("^[?1049h^[3;4r^]11;?\a^[?1;25l^(0^^[>4;1m^P"), cut)
	}
	f.Fuzz(func(t *testing.T, output []byte, cut uint) {
		cut %= uint(len(output) + 1)
		var whole, before, restored Modes
		whole.Follow(output)
		before.Follow(output[:cut])
		restored.Follow(before.Restore())
		restored.Follow(output[cut:])
		if restored != whole {
			t.Errorf("restored %q, want %q", restored.Restore(), whole.Restore())
		}
		muted := bytes.Clone(output)
		Mute(before, muted)
		for i, c := range muted {
			if c != 0 && c != output[i] {
				t.Fatalf("muted to %q", muted)
			}
		}
	})
}
