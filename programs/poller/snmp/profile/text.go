package profile

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"warren/internal/textfile"
)

// indentation matches the start of a line that is indented with tabs.
var indentation = regexp.MustCompile(`(?m)^[ \t-]*\t[ \t]*`)

// normalizeText turns a file as an editor has saved it into text that the YAML parser accepts. The
// file may have any line ends, be indented by tabs, or have a word processor's spaces and quotes. A
// profile that an earlier release stored may also be in UTF-16 or Latin-1. Lines keep their numbers.
func normalizeText(file []byte) string {
	if bytes.IndexByte(file, 0) >= 0 {
		file = file[:len(file)&^1] // UTF-16 with half a character at its end
	}
	if file = textfile.DecodeStored(file); !utf8.Valid(file) {
		file, _ = charmap.ISO8859_1.NewDecoder().Bytes(file) // every byte is a character
	}
	text := strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n", "\u00a0", " ", "“", `"`, "”", `"`, "‘", "'", "’", "'").Replace(string(file))
	// A tab is two columns wide, so that the keys after "- " line up with those below them.
	return indentation.ReplaceAllStringFunc(text, func(lead string) string {
		return strings.NewReplacer("-\t", "- ", "\t", "  ").Replace(lead)
	})
}
