package main

import (
	"bytes"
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

// withoutSoleLineEnd removes the line end of a text that has one line. Several lines stay as they are.
func withoutSoleLineEnd(text []byte) []byte {
	if line, rest, found := bytes.Cut(text, []byte("\n")); found && len(rest) == 0 {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return text
}
