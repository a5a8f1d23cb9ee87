package vt

import (
	"bytes"
	"slices"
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

// Lines turns output into lines of plain text. It follows a shell's line editor within one row, and
// its wrapping at the right margin. It takes every move to another row for the end of a line.
type Lines struct {
	// Line is given each line that is not empty, and again if it changes after a carriage return.
	// The slice is good until it returns.
	Line func([]byte)

	state     lineState
	parameter int // of the control sequence so far
	line      []byte
	// row and cursor are indexes into line: where its last row begins, and where the next character goes.
	row, cursor int
	changed     bool // since Line was given it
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
		case l.state == inControl && '0' <= c && c <= '9':
			l.parameter = min(10*l.parameter+int(c-'0'), maxLine)
		}
	}
}

// End hands on the line that is begun.
func (l *Lines) End() {
	l.handOn()
	l.line = l.line[:0]
	l.row = 0
	l.cursor = 0
}

// handOn leaves out the spaces with which an editor has erased what was behind the cursor.
func (l *Lines) handOn() {
	end := max(l.cursor, len(bytes.TrimRight(l.line, " ")))
	if l.changed && end > 0 {
		l.Line(l.line[:end])
	}
	l.changed = false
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
		l.left(1)
	case c == '\t':
		l.put(' ')
	case c >= ' ' && c != 0x7f:
		l.put(c)
	}
}

// put writes a byte at the cursor. A character's first byte replaces the character that is there.
func (l *Lines) put(c byte) {
	if len(l.line) >= maxLine {
		l.handOn()
		l.line = append(l.line[:0], l.line[len(l.line)-LineOverlap:]...)
		l.row = 0
		l.cursor = len(l.line)
	}
	switch {
	case l.cursor == len(l.line):
		l.line = append(l.line, c)
	case utf8.RuneStart(c):
		l.line = slices.Replace(l.line, l.cursor, l.ahead(1), c)
	default:
		l.line = slices.Insert(l.line, l.cursor, c)
	}
	l.cursor++
	l.changed = true
}

// ahead is the index n characters behind the cursor, or the line's end.
func (l *Lines) ahead(n int) int {
	at := l.cursor
	for ; n > 0 && at < len(l.line); n-- {
		_, size := utf8.DecodeRune(l.line[at:])
		at += size
	}
	return at
}

func (l *Lines) left(n int) {
	for ; n > 0 && l.cursor > l.row; n-- {
		_, size := utf8.DecodeLastRune(l.line[l.row:l.cursor])
		l.cursor -= size
	}
}

// returned takes the byte after a carriage return. At the right margin readline prints a space and
// a carriage return, and goes on with the same line.
func (l *Lines) returned(c byte) {
	wrapped, spaced := bytes.CutSuffix(l.line, []byte(" "))
	if spaced && c >= ' ' && l.cursor == len(l.line) {
		l.line = wrapped
		l.row = len(wrapped)
	} else {
		l.handOn()
	}
	l.cursor = l.row
	l.text(c)
}

func (l *Lines) escape(c byte) {
	switch {
	case c == '[':
		l.state = inControl
		l.parameter = 0
	case c == ']' || c == 'P' || c == '_':
		l.state = inString
	case c >= '0':
		l.state = inText
	}
}

// control takes the final byte of a control sequence.
func (l *Lines) control(final byte) {
	l.state = inText
	n := max(l.parameter, 1)
	switch final {
	case 'C':
		if l.cursor == len(l.line) { // Windows' console moves the cursor in place of spaces
			l.put(' ')
		} else {
			l.cursor = l.ahead(n)
		}
	case 'D':
		l.left(n)
	case '@':
		l.line = slices.Insert(l.line, l.cursor, bytes.Repeat([]byte(" "), min(n, maxLine-len(l.line)))...)
	case 'P':
		l.line = slices.Delete(l.line, l.cursor, l.ahead(n))
		l.changed = true
	case 'K':
		l.eraseInLine()
	case 'A', 'B', 'E', 'F', 'H', 'J', 'd', 'f':
		l.End()
	}
}

// eraseInLine erases from the cursor on. Its other forms erase the start of the line, which ends it.
func (l *Lines) eraseInLine() {
	if l.parameter != 0 {
		l.End()
		return
	}
	l.changed = l.changed || l.cursor < len(l.line)
	l.line = l.line[:l.cursor]
}
