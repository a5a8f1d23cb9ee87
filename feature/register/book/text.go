package book

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Clean returns text as rows store it: trimmed, in Unicode NFC, and without control characters
// other than line feeds and tabs.
func Clean(text string) string {
	text = strings.Map(func(r rune) rune {
		switch {
		case r == '\r' || r == '\v':
			return '\n'
		case r != '\n' && r != '\t' && unicode.IsControl(r):
			return -1
		}
		return r
	}, strings.ReplaceAll(text, "\r\n", "\n"))
	return norm.NFC.String(strings.TrimSpace(text))
}

// Fold returns text in lower case and without white space, for matching.
func Fold(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, text)
}

// foldsTo reports whether Fold(text) == folded, without allocating a string.
func foldsTo(text, folded string) bool {
	for _, r := range text {
		if !unicode.IsSpace(r) {
			var ok bool
			if folded, ok = strings.CutPrefix(folded, string(unicode.ToLower(r))); !ok {
				return false
			}
		}
	}
	return folded == ""
}

// SerialKey returns the form in which serial numbers are compared. It returns "" for the
// placeholders that firmware and people put in place of a missing serial number.
func SerialKey(serial string) string {
	key := Fold(serial)
	placeholders := [...]string{
		"tobefilledbyo.e.m.", "tobefilledbyoem", "defaultstring", "systemserialnumber", "chassisserialnumber", "serialnumber",
		"notspecified", "notapplicable", "notavailable", "invalid", "unknown", "none", "null", "empty", "oem", "tbd",
		"n/a", "na", "n.a.", "k.a.", "keine", "unbekannt", "0123456789", "123456789", "1234567890",
	}
	// Fillers such as "0000", "xxx" and "FFFF-FFFF" are placeholders too.
	if strings.Trim(key, "0-.?x") == "" || strings.Trim(key, "f-") == "" || slices.Contains(placeholders[:], key) {
		return ""
	}
	return key
}
