package vt

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

const (
	// maxLine is the length at which a line is emitted although it has not ended, in bytes. The
	// next line repeats the last LineOverlap bytes.
	maxLine = 4096
	// LineOverlap is the longest text that is always within one line of Lines.
	LineOverlap = 256
)

// lineState is the parser's position within a control sequence.
type lineState uint8

const (
	inText      lineState = iota
	afterReturn           // after a carriage return
	inEscape              // after ESC
	inControl             // in a CSI sequence
	inString              // in an OSC, DCS or APC string, which is skipped
)

// Lines turns terminal output into lines of plain text. It follows a shell's line editor within one
// row, and its wrapping at the right margin. It treats every move to another row as a line's end.
type Lines struct {
	// Line is called with each line that is not empty, and again if the line changes after a
	// carriage return. The slice is valid only during the call.
	Line func([]byte)

	state     lineState
	parameter int // of the control sequence so far
	line      []byte
	// row and cursor are indexes into line: the start of its last row, and the place of the next
	// character.
	row, cursor int
	changed     bool // since the last call of Line
}

// Add parses the next piece of output.
func (l *Lines) Add(piece []byte) {
	for _, c := range piece {
		switch {
		case l.state == afterReturn:
			l.parseAfterReturn(c)
		case l.state == inText || c < ' ': // a control character also ends any sequence
			l.parseText(c)
		case l.state == inEscape:
			l.parseEscape(c)
		case l.state == inControl && c >= '@':
			l.applyControl(c)
		case l.state == inControl && '0' <= c && c <= '9':
			l.parameter = min(10*l.parameter+int(c-'0'), maxLine)
		}
	}
}

// End emits the current line and starts a new one.
func (l *Lines) End() {
	l.emitLine()
	l.line = l.line[:0]
	l.row = 0
	l.cursor = 0
}

// Unfinished returns the current line if Line has not been called with it as it is now. The slice is
// valid until the next call of Add.
func (l *Lines) Unfinished() []byte {
	if !l.changed {
		return nil
	}
	return l.line
}

// emitLine passes a changed line to Line. It omits trailing spaces after the cursor, which an
// editor writes to erase text.
func (l *Lines) emitLine() {
	end := max(l.cursor, len(bytes.TrimRight(l.line, " ")))
	if l.changed && end > 0 {
		l.Line(l.line[:end])
	}
	l.changed = false
}

func (l *Lines) parseText(c byte) {
	l.state = inText
	switch {
	case c == esc:
		l.state = inEscape
	case c == '\r':
		l.state = afterReturn
	case c == '\n':
		l.End()
	case c == '\b':
		l.moveLeft(1)
	case c == '\t':
		l.putByte(' ')
	case c >= ' ' && c != 0x7f:
		l.putByte(c)
	}
}

// putByte writes a byte at the cursor. A character's first byte replaces the character that is
// there.
func (l *Lines) putByte(c byte) {
	if len(l.line) >= maxLine {
		l.emitLine()
		l.line = append(l.line[:0], l.line[len(l.line)-LineOverlap:]...)
		l.row = 0
		l.cursor = len(l.line)
	}

	switch {
	case l.cursor == len(l.line):
		l.line = append(l.line, c)
	case utf8.RuneStart(c):
		l.line = slices.Replace(l.line, l.cursor, l.indexAhead(1), c)
	default:
		l.line = slices.Insert(l.line, l.cursor, c)
	}

	l.cursor++
	l.changed = true
}

// indexAhead returns the index n characters after the cursor, or the line's end.
func (l *Lines) indexAhead(n int) int {
	at := l.cursor
	for ; n > 0 && at < len(l.line); n-- {
		_, size := utf8.DecodeRune(l.line[at:])
		at += size
	}
	return at
}

func (l *Lines) moveLeft(n int) {
	for ; n > 0 && l.cursor > l.row; n-- {
		_, size := utf8.DecodeLastRune(l.line[l.row:l.cursor])
		l.cursor -= size
	}
}

// parseAfterReturn parses the byte after a carriage return. At the right margin readline prints a
// space and a carriage return, and continues the same line.
func (l *Lines) parseAfterReturn(c byte) {
	wrapped, spaced := bytes.CutSuffix(l.line, []byte(" "))
	if spaced && c >= ' ' && l.cursor == len(l.line) {
		l.line = wrapped
		l.row = len(wrapped)
	} else {
		l.emitLine()
	}

	l.cursor = l.row
	l.parseText(c)
}

func (l *Lines) parseEscape(c byte) {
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

// applyControl applies a control sequence (CSI), given its final byte.
func (l *Lines) applyControl(final byte) {
	l.state = inText
	n := max(l.parameter, 1)
	switch final {
	case 'C': // cursor forward
		if l.cursor == len(l.line) { // Windows' console moves the cursor in place of spaces
			l.putByte(' ')
		} else {
			l.cursor = l.indexAhead(n)
		}
	case 'D': // cursor back
		l.moveLeft(n)
	case '@': // insert spaces
		l.line = slices.Insert(l.line, l.cursor, bytes.Repeat([]byte(" "), min(n, maxLine-len(l.line)))...)
	case 'P': // delete characters
		l.line = slices.Delete(l.line, l.cursor, l.indexAhead(n))
		l.changed = true
	case 'K':
		l.eraseInLine()
	case 'A', 'B', 'E', 'F', 'H', 'J', 'd', 'f': // move to another row, or erase the screen
		l.End()
	}
}

// eraseInLine erases from the cursor on. The sequence's other forms erase the start of the line,
// and count as the line's end.
func (l *Lines) eraseInLine() {
	if l.parameter != 0 {
		l.End()
		return
	}

	l.changed = l.changed || l.cursor < len(l.line)
	l.line = l.line[:l.cursor]
}
