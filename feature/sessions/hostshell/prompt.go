package hostshell

import (
	"errors"
	"io"
	"strings"
	"unicode"

	"warren/internal/safetext"
)

// maxAnswer bounds what is typed at a prompt, in characters.
const maxAnswer = 1024

// The control keys of a prompt.
const (
	ctrlC = 0x03
	ctrlD = 0x04
	ctrlU = 0x15

	backspace, del = 0x08, 0x7f
	escape         = 0x1b
)

var errCancelled = errors.New("the login was cancelled")

// prompter asks questions on a raw terminal. Unlike x/term it reads no further than
// the answer, so that what was typed ahead reaches the shell.
type prompter struct {
	in  io.RuneReader
	out io.Writer
}

// say prints text, which may be the host's, without its control characters.
func (p prompter) say(text string) {
	lines := strings.Split(strings.ReplaceAll(text, "\r", ""), "\n")
	for i, line := range lines {
		lines[i] = safetext.Printable(line, ' ')
	}
	_, _ = io.WriteString(p.out, strings.Join(lines, "\r\n")) // the next read fails too
}

func (p prompter) ask(question string, echo bool) (string, error) {
	p.say(question)
	defer p.say("\n")
	shown := io.Discard
	if echo {
		shown = p.out
	}
	var line []rune
	erase := func(n int) {
		line = line[:len(line)-n]
		_, _ = io.WriteString(shown, strings.Repeat("\b \b", n))
	}
	for inSequence := false; ; {
		switch r, _, err := p.in.ReadRune(); {
		case err != nil, r == ctrlC, r == ctrlD:
			return "", errCancelled
		case r == '\r', r == '\n':
			return string(line), nil
		case r == escape, inSequence: // an arrow or function key
			inSequence = r < '@' || r == '[' || r == 'O'
		case r == backspace, r == del:
			erase(min(1, len(line)))
		case r == ctrlU:
			erase(len(line))
		case !unicode.IsControl(r) && len(line) < maxAnswer:
			line = append(line, r)
			_, _ = io.WriteString(shown, string(r))
		}
	}
}
