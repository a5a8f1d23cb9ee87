package hostshell

import (
	"io"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestPromptEditsALine(t *testing.T) {
	in := strings.NewReader("junk\x15\x7fjö\x7fü\x1b[D\x1bOPrgen\rahead")
	if got, err := (prompter{in, io.Discard}).askLine("", true); got != "jürgen" || err != nil || in.Len() != len("ahead") {
		t.Errorf("got %q, %v, with %d bytes left", got, err, in.Len())
	}
}

func FuzzPrompt(f *testing.F) {
	f.Add("\x1b]0;title\a", "a\x7f\x7f\x1b[1;5Cb\xff\r")
	f.Add("Password: ", strings.Repeat("x", 2*maxAnswerLength)+"\r")
	f.Fuzz(func(t *testing.T, question, typed string) {
		var shown, bare strings.Builder
		answer, _ := prompter{strings.NewReader(typed), &shown}.askLine(question, false)
		prompter{out: &bare}.printText(question + "\n")
		if shown.String() != bare.String() || strings.Contains(shown.String(), "\x1b") ||
			utf8.RuneCountInString(answer) > maxAnswerLength || strings.ContainsFunc(answer, unicode.IsControl) {
			t.Errorf("showed %q, and read %q", shown.String(), answer)
		}
	})
}
