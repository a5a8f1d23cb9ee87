package fold

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Words returns the folded words of what somebody searches for.
func Words(search string) []string { return strings.Fields(string(Append(nil, search))) }

// HasAll reports whether text has each of the words, which Words has returned.
func HasAll(text string, words []string) bool {
	spellings := string(AppendSpellings(nil, text))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(spellings, word) })
}

// Append appends text in lower case and without accents.
func Append(out []byte, text string) []byte {
	out, _ = appendPlain(out, text, false)
	return out
}

// AppendSpellings appends one line for each plain spelling of a text. For example, "München" gives
// "munchen" and "muenchen".
func AppendSpellings(out []byte, text string) []byte {
	out, hasUmlaut := appendPlain(out, text, false)
	if hasUmlaut {
		out, _ = appendPlain(append(out, '\n'), text, true)
	}
	return append(out, '\n')
}

// appendPlain appends text in lower case and without diacritics, and reports whether text has an
// umlaut. If expandUmlauts is set, ä becomes ae instead of a, and likewise for ö and ü.
func appendPlain(out []byte, text string, expandUmlauts bool) (_ []byte, hasUmlaut bool) {
	for i, r := range text {
		if r < utf8.RuneSelf {
			if 'A' <= r && r <= 'Z' {
				r += 'a' - 'A'
			}
			out = append(out, byte(r))
			continue
		}

		out = appendBaseLetter(out, r, norm.NFD.PropertiesString(text[i:]).Decomposition())
		if strings.ContainsRune("äöüÄÖÜ", r) {
			hasUmlaut = true
			if expandUmlauts {
				out = append(out, 'e')
			}
		}
	}
	return out, hasUmlaut
}

// appendBaseLetter appends r in lower case and without its accents. decomposed is the canonical
// decomposition of r, if it has one. The marks of scripts such as Japanese and Devanagari stay,
// because they make different letters.
func appendBaseLetter(out []byte, r rune, decomposed []byte) []byte {
	// Accents are the characters of the Unicode block Combining Diacritical Marks.
	isAccent := func(r rune) bool { return r >= 0x300 && r <= 0x36f }
	if last, _ := utf8.DecodeLastRune(decomposed); isAccent(last) {
		r, _ = utf8.DecodeRune(decomposed)
	}
	if isAccent(r) {
		return out
	}

	// Unicode does not decompose these letters.
	switch r = unicode.ToLower(r); r {
	case 'ß':
		return append(out, "ss"...)
	case 'æ':
		return append(out, "ae"...)
	case 'œ':
		return append(out, "oe"...)
	case 'þ':
		return append(out, "th"...)
	case 'đ', 'ð':
		r = 'd'
	case 'ħ':
		r = 'h'
	case 'ı':
		r = 'i'
	case 'ł':
		r = 'l'
	case 'ø':
		r = 'o'
	case 'ς':
		r = 'σ'
	}
	return utf8.AppendRune(out, r)
}
