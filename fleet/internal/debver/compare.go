package debver

import (
	"cmp"
	"slices"
	"strings"
)

// Compare orders [EPOCH:]UPSTREAM[-REVISION]. It takes any text.
func Compare(a, b string) int {
	x := split(a)
	y := split(b)
	return slices.CompareFunc(x[:], y[:], CompareText)
}

func split(v string) (parts [3]string) {
	if len(v) > 1 && v[0] == 'v' && isDigit(v[1]) {
		v = v[1:]
	}
	if epoch, rest := cutNumber(v); strings.HasPrefix(rest, ":") {
		parts[0], v = epoch, rest[1:]
	}
	if i := strings.LastIndexByte(v, '-'); i >= 0 {
		v, parts[2] = v[:i], v[i+1:]
	}
	parts[1] = v
	return parts
}

// CompareText compares runs of digits as numbers, and what is between them by rank.
func CompareText(a, b string) int {
	for a != "" || b != "" {
		x := rank(a)
		y := rank(b)
		if x != y {
			return cmp.Compare(x, y)
		}
		if x != 0 {
			a = a[1:]
			b = b[1:]
			continue
		}
		var m, n string
		m, a = cutNumber(a)
		n, b = cutNumber(b)
		if order := cmp.Or(cmp.Compare(len(m), len(n)), strings.Compare(m, n)); order != 0 {
			return order
		}
	}
	return 0
}

// rank orders the start of s: a tilde, then the end or a digit, letters, all else.
func rank(s string) int {
	switch {
	case s == "" || isDigit(s[0]):
		return 0
	case s[0] == '~':
		return -1
	case 'a' <= s[0] && s[0] <= 'z', 'A' <= s[0] && s[0] <= 'Z':
		return int(s[0])
	}
	return int(s[0]) + 256
}

// cutNumber takes the digits off the start of s, and drops their leading zeros.
func cutNumber(s string) (number, rest string) {
	end := 0
	for end < len(s) && isDigit(s[end]) {
		end++
	}
	return strings.TrimLeft(s[:end], "0"), s[end:]
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
