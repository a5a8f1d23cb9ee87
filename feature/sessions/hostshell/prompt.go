package hostshell

import (
	"errors"
	"io"
	"strings"
	"unicode"

	"warren/internal/safetext"
)

// maxAnswerLength limits the answer to a prompt, in characters.
const maxAnswerLength = 1024

// The control keys of a prompt.
const (
	ctrlC = 0x03
	ctrlD = 0x04
	ctrlU = 0x15

	backspace, del = 0x08, 0x7f
	escape         = 0x1b
)

var errCancelled = errors.New("the login was cancelled")

// prompter asks questions on a raw terminal. Unlike x/term, it reads no further than the answer, so
// that input that was typed ahead reaches the shell.
type prompter struct {
	in  io.RuneReader
	out io.Writer
}

// printText prints text without its control characters, because the text may come from the host.
func (p prompter) printText(text string) {
	lines := strings.Split(strings.ReplaceAll(text, "\r", ""), "\n")
	for i, line := range lines {
		lines[i] = safetext.Printable(line, ' ')
	}
	_, _ = io.WriteString(p.out, strings.Join(lines, "\r\n")) // if this fails, so does the next read
}

// askLine prints a question and reads one line, with basic editing. It shows the typed characters
// only if echo is true.
func (p prompter) askLine(question string, echo bool) (string, error) {
	p.printText(question)
	defer p.printText("\n")

	echoOut := io.Discard
	if echo {
		echoOut = p.out
	}
	var line []rune
	erase := func(n int) {
		line = line[:len(line)-n]
		_, _ = io.WriteString(echoOut, strings.Repeat("\b \b", n))
	}

	for inEscapeSequence := false; ; {
		switch r, _, err := p.in.ReadRune(); {
		case err != nil, r == ctrlC, r == ctrlD:
			return "", errCancelled
		case r == '\r', r == '\n':
			return string(line), nil
		case r == escape, inEscapeSequence: // skip the escape sequence of an arrow or function key
			// The sequence ends with a character from @ upwards, other than the [ or O that follows
			// the escape.
			inEscapeSequence = r < '@' || r == '[' || r == 'O'
		case r == backspace, r == del:
			erase(min(1, len(line)))
		case r == ctrlU:
			erase(len(line))
		case !unicode.IsControl(r) && len(line) < maxAnswerLength:
			line = append(line, r)
			_, _ = io.WriteString(echoOut, string(r))
		}
	}
}
