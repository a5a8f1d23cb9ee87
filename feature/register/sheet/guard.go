package sheet

import (
	"strings"
	"unicode"
)

// A spreadsheet treats a cell of a CSV file as a formula, a number or a date if the cell looks like
// one. A leading apostrophe, called a guard, prevents that. Text that already has apostrophes in
// that position gets one more, so that removing one apostrophe always restores the original.

// addGuards returns text with the apostrophes that it needs in a CSV file. removeGuards reverses
// this exactly.
func addGuards(text string) string {
	// Guard the whole text if a spreadsheet might misread it, unless it is a number that stays
	// unchanged. Otherwise guard each piece that looks like a formula.
	if trimmed := strings.TrimLeft(text, "'"); mayBeMisread(trimmed) && (trimmed != text || !survivesAsNumber(text)) {
		return "'" + text
	}
	return replacePieces(text, func(piece string) string {
		if looksLikeFormula(strings.TrimLeft(piece, "'")) {
			return "'" + piece
		}
		return piece
	})
}

func removeGuards(text string) string {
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

// replacePieces applies replace to each piece of text between semicolons, tabs and line feeds. Each
// piece would become a cell of its own in a spreadsheet that does not expect commas as separators,
// such as a German one.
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

// mayBeMisread reports whether a spreadsheet in any locale might read text as a number, a date, a
// time or an error value.
func mayBeMisread(text string) bool {
	if isErrorValue(text) {
		return true
	}

	onlyNumeric := strings.ContainsAny(text, "0123456789") && strings.Trim(text, "0123456789 .,:/%()+-eE") == ""
	// The e or E of an exponent cannot begin a number.
	return onlyNumeric && text[0]|0x20 != 'e'
}

// survivesAsNumber reports whether text is a number that a spreadsheet shows and saves unchanged.
func survivesAsNumber(text string) bool {
	isShortNumber := allDigits(text) && len(text) < 12
	return isShortNumber && (text[0] != '0' || text == "0")
}
