package continuity

import (
	"strings"
	"unicode/utf8"

	"warren/fleet/report"
)

// maxWidth is the width of a terminal, 80 columns, minus a report's indentation.
const maxWidth = 78

// fitToTerminal turns a table that is too wide for a terminal into a single column. Each row
// becomes its first cell, followed by the other cells on lines of their own, each with its heading.
// A table that has only one column, such as a runbook, stays as it is.
func fitToTerminal(s report.Section) report.Section {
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
		narrowed.Rows = append(narrowed.Rows, wrapText("", row[0])...)
		for i, cell := range row {
			if i > 0 && cell != "" {
				narrowed.Rows = append(narrowed.Rows, wrapText("  ", s.Heading[i]+": "+cell)...)
			}
		}
	}
	return narrowed
}

// wrapText breaks text between words, and returns each line as a table row with one cell. The lines
// after the first are indented twice.
func wrapText(indent, text string) (rows [][]string) {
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
