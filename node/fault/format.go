package fault

import (
	"strings"
	"unicode"
)

// maxText bounds the printed text of an error, in runes, because part of it may come from a remote
// machine.
const maxText = 2000

// Format returns err as one line for the user:
//
//	warren: what happened; try: what to do
//
// An internal error also shows its ID, under which the node's log has details. Line breaks become
// "; " and other control characters U+FFFD, so that no error can move a terminal's cursor. Format
// returns "" for nil.
func Format(err error) string {
	f := Of(err)
	if f == nil {
		return ""
	}

	line := "warren: " + oneLine(f.Error())
	if f.ID != "" && f.Kind == Internal {
		line += " (error " + oneLine(f.ID) + ")"
	}
	if f.Hint != "" {
		line += "; try: " + oneLine(f.Hint)
	}
	return line
}

func oneLine(s string) string {
	var b strings.Builder
	for n, r := range []rune(strings.TrimSpace(s)) {
		switch {
		case n == maxText:
			b.WriteString("...")
			return b.String()
		case r == '\n':
			b.WriteString("; ")
		case r == '\r': // dropped
		case r == '\t':
			b.WriteByte(' ')
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteRune(unicode.ReplacementChar)
		}
	}
	return b.String()
}
