package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxErrors is how many mistakes one Parse or Check reports.
const MaxErrors = 20

// Error is a mistake at a place in a policy's text. Line and Column count from 1, the column in
// characters (runes), not bytes.
type Error struct {
	Line, Column int
	Msg          string
}

func (e *Error) Error() string { return fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Msg) }

// Errors lists a text's mistakes in the order of the text: at least one, and at most MaxErrors.
// errors.As finds the first as an *Error.
type Errors []*Error

func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, one := range e {
		lines[i] = one.Error()
	}
	return strings.Join(lines, "\n")
}

// Unwrap lets errors.As and errors.Is inspect each error.
func (e Errors) Unwrap() []error {
	out := make([]error, len(e))
	for i, one := range e {
		out[i] = one
	}
	return out
}

// sortAndLimit returns the first MaxErrors in the order of the text, or nil if there are none.
func (e Errors) sortAndLimit() error {
	if len(e) == 0 {
		return nil
	}
	slices.SortStableFunc(e, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return e[:min(len(e), MaxErrors)]
}

// Place is a position in a policy's text, counted as in Error.
type Place struct{ Line, Column int }

func (p Place) errorf(format string, args ...any) *Error {
	return &Error{Line: p.Line, Column: p.Column, Msg: fmt.Sprintf(format, args...)}
}

// placeFinder converts byte offsets to places. It remembers the last result and counts on from
// there, because a text may be a single line of 256 KiB.
type placeFinder struct {
	text  string
	lines []int // offset of each line's first byte

	lastOffset int
	lastPlace  Place
}

func newPlaceFinder(text string) *placeFinder {
	p := &placeFinder{text: text, lines: []int{0}, lastPlace: Place{1, 1}}
	for i := range len(text) {
		if text[i] == '\n' {
			p.lines = append(p.lines, i+1)
		}
	}
	return p
}

func (p *placeFinder) placeAt(offset int) Place {
	offset = min(max(offset, 0), len(p.text))
	line, _ := slices.BinarySearch(p.lines, offset+1) // counts the lines that begin at or before offset
	from := p.lines[line-1]
	column := 1
	if line == p.lastPlace.Line && offset >= p.lastOffset {
		from = p.lastOffset
		column = p.lastPlace.Column
	}

	p.lastOffset = offset
	p.lastPlace = Place{line, column + utf8.RuneCountInString(p.text[from:offset])}
	return p.lastPlace
}

// quote quotes a piece of the text for a message. It shortens it, since it may be long and hostile.
func quote(s string) string { return fmt.Sprintf("%q", truncateText(s, 60)) }

func truncateText(s string, limit int) string {
	if utf8.RuneCountInString(s) > limit {
		return string([]rune(s)[:limit]) + "..."
	}
	return s
}
