package profile

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// indentation matches the start of a line that is indented with tabs.
var indentation = regexp.MustCompile(`(?m)^[ \t-]*\t[ \t]*`)

// normalizeText turns a file as an editor has saved it into text that the YAML parser accepts. The
// file may be in UTF-16 or Latin-1, have a byte order mark or any line ends, be indented by tabs,
// or have a word processor's spaces and quotes. Lines keep their numbers.
func normalizeText(file []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(file, []byte{0xff, 0xfe}), len(file) > 1 && file[0] != 0 && file[1] == 0:
		order = binary.LittleEndian
	case bytes.HasPrefix(file, []byte{0xfe, 0xff}), len(file) > 1 && file[0] == 0:
		order = binary.BigEndian
	}
	text := string(file)
	if order != nil {
		units := make([]uint16, len(file)/2)
		for i := range units {
			units[i] = order.Uint16(file[2*i:])
		}
		text = string(utf16.Decode(units))
	} else if !utf8.Valid(file) {
		runes := make([]rune, len(file))
		for i, b := range file {
			runes[i] = rune(b)
		}
		text = string(runes)
	}
	text = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n", "\u00a0", " ", "“", `"`, "”", `"`, "‘", "'", "’", "'").Replace(text)
	// A tab is two columns wide, so that the keys after "- " line up with those below them.
	return indentation.ReplaceAllStringFunc(text, func(lead string) string {
		return strings.NewReplacer("-\t", "- ", "\t", "  ").Replace(lead)
	})
}
