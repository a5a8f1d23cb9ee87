package debver

import (
	"cmp"
	"slices"
	"strings"
)

// Compare returns -1, 0 or 1 as version a is older than, equal to or newer than b. Versions have
// the form [EPOCH:]UPSTREAM[-REVISION], but any text is accepted.
func Compare(a, b string) int {
	x := splitVersion(a)
	y := splitVersion(b)
	return slices.CompareFunc(x[:], y[:], CompareText)
}

// splitVersion returns the epoch, the upstream version and the revision of v. It drops the "v" of a
// version such as v1.2.
func splitVersion(v string) (parts [3]string) {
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

// CompareText compares one part of two versions. Runs of digits are compared as numbers, and the
// other characters one by one, in the order of firstCharRank.
func CompareText(a, b string) int {
	for a != "" || b != "" {
		rankA := firstCharRank(a)
		rankB := firstCharRank(b)
		if rankA != rankB {
			return cmp.Compare(rankA, rankB)
		}
		if rankA != 0 {
			a = a[1:]
			b = b[1:]
			continue
		}

		// Both texts are now at a digit or at their end. Without leading zeros, the longer number
		// is the larger one.
		var numberA, numberB string
		numberA, a = cutNumber(a)
		numberB, b = cutNumber(b)
		if order := cmp.Or(cmp.Compare(len(numberA), len(numberB)), strings.Compare(numberA, numberB)); order != 0 {
			return order
		}
	}
	return 0
}

// firstCharRank returns the sort position of the first character of s. A tilde sorts first. It is
// followed by a digit or the end of the text, which both have rank 0, then by letters, and then by
// all other characters.
func firstCharRank(s string) int {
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

// cutNumber splits s after its leading digits, and returns those digits without leading zeros.
func cutNumber(s string) (number, rest string) {
	end := 0
	for end < len(s) && isDigit(s[end]) {
		end++
	}
	return strings.TrimLeft(s[:end], "0"), s[end:]
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
