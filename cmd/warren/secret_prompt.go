package main

import (
	"bytes"
	"slices"
	"time"

	"golang.org/x/term"

	"warren/node/fault"
)

const (
	// The lines of a pasted text arrive within pasteStart of the first, and within pastePause of each other.
	pasteStart, pastePause = 100 * time.Millisecond, 500 * time.Millisecond
	// A terminal drops what follows so many bytes of a line.
	macLineLimit, linuxLineLimit = 1023, 4095
)

// unseenText is unseen for a secret that may have several lines. It takes all that was pasted, whose
// further lines would otherwise go to the shell.
func (a *app) unseenText() ([]byte, error) {
	fd := int(a.in.Fd())
	text, err := a.unseen()
	if err != nil {
		return nil, err
	}
	isCut := len(text) == macLineLimit || len(text) == linuxLineLimit

	before, err := term.MakeRaw(fd) // the last line may have no end
	if err != nil {
		return nil, err
	}
	defer func() { _ = term.Restore(fd, before) }()
	var rest []byte
	piece := make([]byte, 4096)
	for wait := pasteStart; hasInput(fd, wait); wait = pastePause {
		n, err := a.in.Read(piece)
		if err != nil {
			break
		}
		rest = append(rest, piece[:n]...)
	}

	if isCut {
		return nil, fault.New(fault.Invalid, "the terminal may have cut the secret short, because its line is so long").Try("again from a file")
	}
	rest = bytes.ReplaceAll(bytes.ReplaceAll(rest, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	if len(bytes.TrimSpace(rest)) == 0 {
		return text, nil
	}
	return append(append(text, '\n'), rest...), nil
}

// readSecretText reads a secret from a file, or from standard input for "-". A single line loses its line
// end and the blank lines around it. Several lines stay as they are.
func (a *app) readSecretText(file string) ([]byte, error) {
	text, err := a.readSettings(file)
	if err != nil {
		return nil, err
	}

	lines := bytes.FieldsFunc(text, func(r rune) bool { return r == '\r' || r == '\n' })
	lines = slices.DeleteFunc(lines, func(line []byte) bool { return len(bytes.TrimSpace(line)) == 0 })
	switch {
	case len(lines) == 0:
		return nil, fault.New(fault.Invalid, "the secret file %s is empty", file).Try("a file that holds the secret")
	case len(lines) > 1:
		return text, nil
	case len(bytes.TrimSpace(lines[0])) < len(lines[0]):
		a.say("warning: the secret in %s begins or ends with a space, which counts as part of it", printable(file))
	}
	return lines[0], nil
}
