package safetext

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestFilters(t *testing.T) {
	const text = " Köln\x1b[2J\r\n\u202eb\u00a0c\xff "
	for got, want := range map[string]string{
		Printable(text, '?'):  " Köln?[2J???b?c\ufffd ",
		Line(text):            "Köln [2J b c\ufffd",
		Typeset(text):         " Köln [2J   b\u00a0c\ufffd ",
		WithoutControls(text): " Köln [2J  \u202eb\u00a0c\ufffd ",
		Cut("Köln", 2):        "K",
		Shorten("Köln", 5):    "Köln",
		Shorten("Kölner", 6):  "Kö…",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add("a\tb \u2028 東京\xe6", uint8(11))
	f.Add("東京", uint8(2))
	f.Fuzz(func(t *testing.T, text string, limit uint8) {
		for _, shown := range []string{Printable(text, '?'), Line(text)} {
			if !utf8.ValidString(shown) || strings.ContainsFunc(shown, func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Errorf("%q is shown as %q", text, shown)
			}
		}
		for _, short := range []string{Cut(text, int(limit)), Shorten(text, int(limit))} {
			fits := utf8.ValidString(text) && len(text) <= int(limit)
			if !utf8.ValidString(short) || len(short) > int(limit) || fits && short != text {
				t.Errorf("%q in %d bytes is %q", text, limit, short)
			}
		}
	})
}
