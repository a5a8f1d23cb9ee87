package vt

import "bytes"

// setClipboard begins OSC 52. The name of a selection, a semicolon and the content in base64
// follow.
const setClipboard = "\x1b]52;"

// ClipboardFilter removes from output the content that programs put on the terminal's clipboard.
// The zero value is at the start of output.
type ClipboardFilter struct {
	// matched is how many bytes of setClipboard the output so far ends with, not counting content.
	matched int
}

// Filter returns the next piece of output without clipboard content. It does not modify piece, and
// returns piece itself if there is nothing to remove.
func (f *ClipboardFilter) Filter(piece []byte) []byte {
	var kept []byte
	copied := 0 // piece[:copied] is dealt with
	for i := 0; i < len(piece); i++ {
		if f.matched == 0 {
			next := bytes.IndexByte(piece[i:], esc)
			if next < 0 {
				break
			}
			i += next
		}

		switch c := piece[i]; {
		case f.matched == len(setClipboard) && isContent(c):
			kept = append(kept, piece[copied:i]...)
			copied = i + 1
		case c == esc:
			f.matched = 1
		case f.matched < len(setClipboard) && c == setClipboard[f.matched]:
			f.matched++
		default:
			f.matched = 0
		}
	}

	if copied == 0 {
		return piece
	}
	return append(kept, piece[copied:]...)
}

// isContent reports whether c is base64 or a semicolon. It is false for a line's end, so that a
// sequence without a terminator hides one word at most.
func isContent(c byte) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		return true
	case c == '+', c == '/', c == '=', c == ';':
		return true
	}
	return false
}
