package sheet

import (
	"strings"
	"unicode"
)

// A spreadsheet takes a cell of a CSV file for a formula, a number or a date if it looks like
// one. An apostrophe before it prevents that. So that a reader can take exactly that apostrophe
// away again, text that already has apostrophes in such a place gets one more.

// guard returns text with the apostrophes that it needs in a CSV file. unguard(guard(text)) is
// text.
func guard(text string) string {
	if bare := strings.TrimLeft(text, "'"); mayBeMisread(bare) && (bare != text || !survivesAsNumber(text)) {
		return "'" + text
	}
	return replacePieces(text, func(piece string) string {
		if looksLikeFormula(strings.TrimLeft(piece, "'")) {
			return "'" + piece
		}
		return piece
	})
}

func unguard(text string) string {
	if !strings.Contains(text, "'") {
		return text
	}
	if text[0] == '\'' && mayBeMisread(strings.TrimLeft(text, "'")) {
		return text[1:]
	}
	return replacePieces(text, func(piece string) string {
		if looksLikeFormula(strings.TrimLeft(piece, "'")) {
			return strings.TrimPrefix(piece, "'")
		}
		return piece
	})
}

// replacePieces applies replace to each piece of a cell that would become a cell of its own in a
// spreadsheet that expects another separator, as a German one does.
func replacePieces(text string, replace func(string) string) string {
	var b strings.Builder
	for {
		i := strings.IndexAny(text, ";\t\n")
		if i < 0 && b.Len() == 0 {
			return replace(text)
		} else if i < 0 {
			return b.String() + replace(text)
		}
		b.WriteString(replace(text[:i]))
		b.WriteByte(text[i])
		text = text[i+1:]
	}
}

func looksLikeFormula(text string) bool {
	text = strings.TrimLeftFunc(text, func(r rune) bool { return r == '"' || unicode.IsSpace(r) })
	return strings.IndexAny(text, "=+-@＝＋－＠") == 0 && text != "-"
}

// mayBeMisread reports whether a spreadsheet in some language may take text for a number, a date, a
// time or an error.
func mayBeMisread(text string) bool {
	if isError(text) {
		return true
	}
	onlyNumeric := strings.ContainsAny(text, "0123456789") && strings.Trim(text, "0123456789 .,:/%()+-eE") == ""
	return onlyNumeric && text[0]|0x20 != 'e'
}

// survivesAsNumber reports whether text is a number that a spreadsheet shows and saves unchanged.
func survivesAsNumber(text string) bool {
	isShortNumber := allDigits(text) && len(text) < 12
	return isShortNumber && (text[0] != '0' || text == "0")
}
