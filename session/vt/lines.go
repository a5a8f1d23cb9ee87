package vt

import (
	"bytes"
	"unicode/utf8"
)

const (
	// maxLine is the length at which a line is handed on although it has not ended, in bytes. The
	// next line repeats the last LineOverlap bytes.
	maxLine = 4096
	// LineOverlap is the longest text that is always within one line of Lines.
	LineOverlap = 256
)

// lineState is where in a control sequence the output is.
type lineState uint8

const (
	inText lineState = iota
	afterReturn
	inEscape
	inControl
	inString
)

// Lines turns output into lines of plain text. It follows backspaces and the wrapping of a shell's
// line editor, and takes every other move of the cursor for the end of a line.
type Lines struct {
	// Line is given each line that is not empty. The slice is good until it returns.
	Line func([]byte)

	state lineState
	line  []byte
}

// Add takes the next piece of output.
func (l *Lines) Add(piece []byte) {
	for _, c := range piece {
		switch {
		case l.state == afterReturn:
			l.returned(c)
		case l.state == inText || c < ' ': // a control character also ends any sequence
			l.text(c)
		case l.state == inEscape:
			l.escape(c)
		case l.state == inControl && c >= '@':
			l.control(c)
		}
	}
}

// End hands on the line that is begun.
func (l *Lines) End() {
	if len(l.line) > 0 {
		l.Line(l.line)
	}
	l.line = l.line[:0]
}

func (l *Lines) text(c byte) {
	l.state = inText
	switch {
	case c == esc:
		l.state = inEscape
	case c == '\r':
		l.state = afterReturn
	case c == '\n':
		l.End()
	case c == '\b':
		_, size := utf8.DecodeLastRune(l.line)
		l.line = l.line[:len(l.line)-size]
	case c == '\t':
		l.add(' ')
	case c >= ' ' && c != 0x7f:
		l.add(c)
	}
}

func (l *Lines) add(c byte) {
	if len(l.line) == maxLine {
		l.Line(l.line)
		l.line = append(l.line[:0], l.line[maxLine-LineOverlap:]...)
	}
	l.line = append(l.line, c)
}

// returned takes the byte after a carriage return. At the right margin readline prints a space and
// a carriage return, and goes on with the same line.
func (l *Lines) returned(c byte) {
	wrapped, spaced := bytes.CutSuffix(l.line, []byte(" "))
	if spaced && c >= ' ' {
		l.line = wrapped
	} else {
		l.End()
	}
	l.text(c)
}

func (l *Lines) escape(c byte) {
	switch {
	case c == '[':
		l.state = inControl
	case c == ']' || c == 'P' || c == '_':
		l.state = inString
	case c >= '0':
		l.state = inText
	}
}

// control takes the final byte of a control sequence.
func (l *Lines) control(final byte) {
	l.state = inText
	switch final {
	case 'C': // Windows' console moves the cursor in place of spaces
		l.add(' ')
	case 'A', 'B', 'E', 'F', 'H', 'J', 'd', 'f':
		l.End()
	}
}
