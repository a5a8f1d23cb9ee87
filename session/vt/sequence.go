package vt

import (
	"bytes"
	"unicode/utf8"
)

const (
	esc  = 0x1b
	bell = 0x07
	// maxSequence is the longest escape or control sequence that is recognised.
	maxSequence = 64
)

// sequenceLength returns the length of the escape or control sequence that b starts with: 0 if it
// is incomplete, 1 if it is malformed.
func sequenceLength(b []byte) int {
	first := 1
	final := byte('0')
	if len(b) > 1 && b[1] == '[' {
		first = 2
		final = '@'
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

// stringLength returns the length of the OSC, DCS or APC string that b starts with, including its
// terminator.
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

// maxUnfinished is how far back Unfinished looks for the start of a string, in bytes.
const maxUnfinished = 4096

// Unfinished returns how many bytes at the end of output begin a sequence or a character that the
// next piece may complete.
func Unfinished(output []byte) int {
	tail := output[max(0, len(output)-maxUnfinished):]
	at := bytes.LastIndexByte(tail, esc)
	if at >= 0 && at == len(tail)-1 { // it may begin the terminator of a string
		if before := bytes.LastIndexByte(tail[:at], esc); before >= 0 && isOpenString(tail[before:at]) {
			at = before
		}
	}
	if at >= 0 && (sequenceLength(tail[at:]) == 0 || isOpenString(tail[at:])) {
		return len(tail) - at
	}

	for n := 1; n < utf8.UTFMax && n <= len(tail); n++ {
		if rest := tail[len(tail)-n:]; utf8.RuneStart(rest[0]) && !utf8.FullRune(rest) {
			return n
		}
	}
	return 0
}

// isOpenString reports whether b begins an OSC, DCS or APC string, and has no bell to end it.
func isOpenString(b []byte) bool {
	return len(b) > 1 && bytes.ContainsAny(b[1:2], "]P_") && bytes.IndexByte(b, bell) < 0
}
