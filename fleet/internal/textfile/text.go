package textfile

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Plain undoes what editors do to a script: UTF-16, a byte-order mark, and line ends
// of CRLF or CR. A script whose first line ends in LF alone keeps its other bytes, which
// may be an archive.
func Plain(text []byte) []byte {
	text = WithoutMark(text)
	line, rest, ended := bytes.Cut(text, []byte("\n"))
	inner := bytes.TrimRight(line, "\r")
	// A CR within a command may be meant. It is not in a comment, or where no LF follows.
	crEndsLines := !ended || bytes.Contains(inner, []byte("\r")) && (len(rest) == 0 && !quotesCR(inner) || bytes.HasPrefix(inner, []byte("#")))
	if !crEndsLines && len(inner) == len(line) {
		return text
	}
	lines := bytes.Split(text, []byte("\n"))
	for i := range len(lines) - 1 {
		lines[i] = bytes.TrimRight(lines[i], "\r")
	}
	text = bytes.Join(lines, []byte("\n"))
	if crEndsLines {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}

// quotesCR reports whether the first CR of a line stands within quotes.
func quotesCR(line []byte) bool {
	before, _, _ := bytes.Cut(line, []byte("\r"))
	return bytes.Count(before, []byte("'"))%2 == 1 || bytes.Count(before, []byte(`"`))%2 == 1
}

// WithoutMark is UTF-8 where the text has a byte-order mark, or is UTF-16 without one.
// That shows in the zero byte of an ASCII first character.
func WithoutMark(text []byte) []byte {
	unmarked := len(text) >= 2 && len(text)%2 == 0
	switch {
	case bytes.HasPrefix(text, []byte("\xff\xfe")), unmarked && text[0] != 0 && text[1] == 0:
		text = fromUTF16(text, binary.LittleEndian)
	case bytes.HasPrefix(text, []byte("\xfe\xff")), unmarked && text[0] == 0 && text[1] != 0:
		text = fromUTF16(text, binary.BigEndian)
	}
	return bytes.TrimLeft(text, "\ufeff")
}

// fromUTF16 gives UTF-8. It keeps a byte-order mark, and drops an odd last byte.
func fromUTF16(text []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = order.Uint16(text[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}
