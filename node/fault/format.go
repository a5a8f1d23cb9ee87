package fault

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"warren/internal/safetext"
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
	s = strings.TrimSpace(s)
	if utf8.RuneCountInString(s) > maxText {
		s = fmt.Sprintf("%.*s...", maxText, s)
	}
	s = strings.NewReplacer("\n", "; ", "\r", "", "\t", " ").Replace(s)
	return safetext.Printable(s, utf8.RuneError)
}
