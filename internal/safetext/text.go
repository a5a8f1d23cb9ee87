package safetext

import (
	"strings"
	"unicode"
)

// Printable replaces each character that unicode.IsPrint rejects, so that the text can neither drive
// a terminal, nor begin a line, nor change the direction of writing. Bytes that are not UTF-8 become
// U+FFFD. A negative replacement drops the character.
func Printable(text string, replacement rune) string {
	return replaceUnless(unicode.IsPrint, text, replacement)
}

// Typeset is like Printable, for text in documents. It keeps typographic spaces, such as the
// non-breaking space, and replaces all other unprintable characters by plain spaces.
func Typeset(text string) string { return replaceUnless(unicode.IsGraphic, text, ' ') }

// Line returns the printable words of a text, with one space between them.
func Line(text string) string {
	return strings.Join(strings.Fields(Printable(text, ' ')), " ")
}

// WithoutControls replaces only control characters, by spaces. It is for names and paths that are
// stored or compared, in which a non-breaking space or a joiner has to stay.
func WithoutControls(text string) string {
	return replaceUnless(func(r rune) bool { return !unicode.IsControl(r) }, text, ' ')
}

func replaceUnless(keep func(rune) bool, text string, replacement rune) string {
	return strings.Map(func(r rune) rune {
		if keep(r) {
			return r
		}
		return replacement
	}, text)
}

// Cut returns the first limit bytes of a text, without any incomplete or invalid characters.
func Cut(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// Shorten is like Cut, for text that people read. If it has to cut, it ends the text with an
// ellipsis, which counts towards the limit.
func Shorten(text string, limit int) string {
	const ellipsis = "…"
	if len(text) > limit && limit >= len(ellipsis) {
		return Cut(text, limit-len(ellipsis)) + ellipsis
	}
	return Cut(text, limit)
}
