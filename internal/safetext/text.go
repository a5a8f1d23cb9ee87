package safetext

import (
	"strings"
	"unicode"
)

// Printable replaces each character that unicode.IsPrint rejects, so that the text can neither drive
// a terminal, nor begin a line, nor change the direction of writing. Bytes that are not UTF-8 become
// U+FFFD.
func Printable(text string, replacement rune) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return replacement
	}, text)
}

// Line returns the printable words of a text, with one space between them.
func Line(text string) string {
	return strings.Join(strings.Fields(Printable(text, ' ')), " ")
}

// WithoutControls replaces only control characters, by spaces. It is for names and paths that are
// stored or compared, in which a non-breaking space or a joiner has to stay.
func WithoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}

// Cut returns the whole characters in the first limit bytes of a text.
func Cut(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// Shorten is Cut for text that people read. If it has to cut, it ends the text with an ellipsis, which
// counts towards the limit.
func Shorten(text string, limit int) string {
	const ellipsis = "…"
	if len(text) > limit && limit >= len(ellipsis) {
		return Cut(text, limit-len(ellipsis)) + ellipsis
	}
	return Cut(text, limit)
}
