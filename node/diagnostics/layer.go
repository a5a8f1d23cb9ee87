package diagnostics

import (
	"strconv"
	"unicode/utf8"
)

// layer is a text after unquoting or normalising, with each byte mapped back to its range in the
// original text. The Redactor finds secrets in a layer, and removes them from the original.
type layer struct {
	text     []byte
	from, to []int32 // each byte's range in the original; nil if text is the original
}

func originalLayer(s string) layer { return layer{text: []byte(s)} }

// originalSpan returns the range of the original text from which text[i:j] came.
func (l layer) originalSpan(i, j int) span {
	if l.from == nil || i == j {
		return span{i, j}
	}
	return span{int(l.from[i]), int(l.to[j-1])}
}

// appendMapped appends b to out, as the replacement for l.text[i:j].
func (l layer) appendMapped(out *layer, i, j int, b ...byte) {
	at := l.originalSpan(i, j)
	for _, c := range b {
		out.text = append(out.text, c)
		out.from = append(out.from, int32(at.from))
		out.to = append(out.to, int32(at.to))
	}
}

// mapBytes returns a layer with the byte that keep returns for each index of the text. It drops the
// bytes for which keep returns false.
func (l layer) mapBytes(keep func(i int) (byte, bool)) layer {
	n := len(l.text)
	out := layer{text: make([]byte, 0, n), from: make([]int32, 0, n), to: make([]int32, 0, n)}
	for i := range l.text {
		if c, ok := keep(i); ok {
			l.appendMapped(&out, i, i+1, c)
		}
	}
	return out
}

// unquoteLayer removes one level of quoting: percent escapes (RFC 3986), backslash escapes (Go,
// JSON, C) and HTML entities. It reports whether it found any.
func unquoteLayer(l layer) (out layer, quoted bool) {
	n := len(l.text)
	out = layer{text: make([]byte, 0, n), from: make([]int32, 0, n), to: make([]int32, 0, n)}

	for i := 0; i < n; {
		b, used := decodeEscape(l.text[i:])
		if used == 0 {
			b = l.text[i : i+1]
			used = 1
		} else {
			quoted = true
		}
		l.appendMapped(&out, i, i+used, b...)
		i += used
	}
	return out, quoted
}

// decodeEscape decodes the escape sequence at the beginning of s. used is its length, or 0 if s
// does not begin with one.
func decodeEscape(s []byte) (b []byte, used int) {
	const asByte, asRune = false, true

	switch s[0] {
	case '%':
		return decodeNumericEscape(s, 1, 2, 16, asByte)
	case '&':
		return decodeEntity(s)
	case '\\':
		if len(s) < 2 {
			return nil, 0
		}
	default:
		return nil, 0
	}

	// s begins with a backslash.
	switch c := s[1]; c {
	case 'x':
		return decodeNumericEscape(s, 2, 2, 16, asByte)
	case 'u':
		return decodeNumericEscape(s, 2, 4, 16, asRune)
	case 'U':
		return decodeNumericEscape(s, 2, 8, 16, asRune)
	case '0', '1', '2', '3':
		return decodeNumericEscape(s, 1, 3, 8, asByte)
	case '"', '\'', '\\', '/', '`':
		return s[1:2], 2
	case 'a', 'b', 'f', 'n', 'r', 't', 'v':
		const names, values = "abfnrtv", "\a\b\f\n\r\t\v"
		for i := range names {
			if names[i] == c {
				return []byte{values[i]}, 2
			}
		}
	}
	return nil, 0
}

// decodeNumericEscape decodes a byte or a rune that is written as a fixed number of digits at
// s[at:].
func decodeNumericEscape(s []byte, at, digits, base int, isRune bool) (b []byte, used int) {
	if len(s) < at+digits {
		return nil, 0
	}

	n, err := strconv.ParseUint(string(s[at:at+digits]), base, 32)
	switch {
	case err != nil, !isRune && n > 255:
		return nil, 0
	case isRune:
		return utf8.AppendRune(nil, rune(n)), at + digits
	}
	return []byte{byte(n)}, at + digits
}

// decodeEntity decodes the HTML entity at the beginning of s.
func decodeEntity(s []byte) (b []byte, used int) {
	const longest = 10
	for end := 2; end < min(len(s), longest); end++ {
		if s[end] != ';' {
			continue
		}

		name := string(s[1:end])
		switch name {
		case "amp":
			return []byte("&"), end + 1
		case "lt":
			return []byte("<"), end + 1
		case "gt":
			return []byte(">"), end + 1
		case "quot":
			return []byte(`"`), end + 1
		case "apos":
			return []byte("'"), end + 1
		}

		if name[0] == '#' {
			digits := name[1:]
			base := 10
			if digits != "" && (digits[0] == 'x' || digits[0] == 'X') {
				digits = digits[1:]
				base = 16
			}
			if n, err := strconv.ParseUint(digits, base, 21); err == nil {
				return utf8.AppendRune(nil, rune(n)), end + 1
			}
		}
		return nil, 0
	}
	return nil, 0
}
