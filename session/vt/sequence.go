package vt

import "bytes"

const (
	esc  = 0x1b
	bell = 0x07
	// maxSequence is the longest escape or control sequence that is recognised.
	maxSequence = 64
)

// sequenceLength is the length of the escape or control sequence that b starts
// with: 0 if it is incomplete, 1 if it is malformed.
func sequenceLength(b []byte) int {
	first, final := 1, byte('0')
	if len(b) > 1 && b[1] == '[' {
		first, final = 2, '@'
	}
	for i := first; i < len(b); i++ {
		switch c := b[i]; {
		case c < ' ' || c > '~' || i == maxSequence-1:
			return 1
		case c >= final:
			return i + 1
		}
	}
	return 0
}

// stringLength is the length of the OSC, DCS or APC string that b starts with,
// including its terminator.
func stringLength(b []byte) int {
	n := 2 + bytes.IndexAny(b[2:], "\a\x1b")
	switch {
	case n < 2:
		return len(b)
	case b[n] == bell:
		return n + 1
	case n+1 < len(b) && b[n+1] == '\\':
		return n + 2
	}
	return n
}
