package profile

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"warren/internal/textfile"
)

// tabIndentation matches the start of a line that is indented with tabs.
var tabIndentation = regexp.MustCompile(`(?m)^[ \t-]*\t[ \t]*`)

// normalizeText turns a file, as an editor has saved it, into text that the YAML parser accepts.
// The file may have any line endings, be indented with tabs, or contain a word processor's spaces
// and quotes. A profile that an earlier release stored may also be in UTF-16 or Latin-1. Line
// numbers are preserved.
func normalizeText(file []byte) string {
	if bytes.IndexByte(file, 0) >= 0 {
		file = file[:len(file)&^1] // a NUL means UTF-16, so drop an odd byte at the end
	}
	if file = textfile.DecodeStored(file); !utf8.Valid(file) {
		file, _ = charmap.ISO8859_1.NewDecoder().Bytes(file) // cannot fail: every byte is a character
	}

	text := strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n", "\u00a0", " ", "“", `"`, "”", `"`, "‘", "'", "’", "'").Replace(string(file))
	// A tab is two columns wide, so that the keys after "- " line up with those below them.
	return tabIndentation.ReplaceAllStringFunc(text, func(indent string) string {
		return strings.NewReplacer("-\t", "- ", "\t", "  ").Replace(indent)
	})
}
