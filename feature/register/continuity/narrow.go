package continuity

import (
	"strings"
	"unicode/utf8"

	"warren/fleet/report"
)

// maxWidth is what a report's indentation leaves of 80 columns.
const maxWidth = 78

// narrow turns a table that is too wide for a terminal into one column: each row's first cell, and
// below it the other cells with their headings. A table of one column, such as a runbook, stays as
// it is.
func narrow(s report.Section) report.Section {
	width := 2 * (len(s.Heading) - 1)
	for i, heading := range s.Heading {
		widest := utf8.RuneCountInString(heading)
		for _, row := range s.Rows {
			widest = max(widest, utf8.RuneCountInString(row[i]))
		}
		width += widest
	}
	if width <= maxWidth || len(s.Heading) == 1 {
		return s
	}
	narrowed := report.Section{Title: s.Title, Heading: s.Heading[:1]}
	for _, row := range s.Rows {
		narrowed.Rows = append(narrowed.Rows, wrap("", row[0])...)
		for i, cell := range row {
			if i > 0 && cell != "" {
				narrowed.Rows = append(narrowed.Rows, wrap("  ", s.Heading[i]+": "+cell)...)
			}
		}
	}
	return narrowed
}

// wrap breaks text between words, into rows of one cell. The rows after the first are indented
// twice.
func wrap(indent, text string) (rows [][]string) {
	line := indent
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line+word) < maxWidth:
			line += " " + word
		default:
			rows = append(rows, []string{line})
			line = indent + indent + word
		}
	}
	return append(rows, []string{line})
}
