package continuity

import (
	"strings"
	"unicode/utf8"

	"warren/fleet/report"
)

// room is what a report's indentation leaves of 80 columns.
const room = 78

// narrow turns a table that is too wide for a terminal into one column: each row's first cell,
// and below it the others with their headings. A runbook's lines stay whole.
func narrow(s report.Section) report.Section {
	width := 2 * (len(s.Heading) - 1)
	for i, heading := range s.Heading {
		widest := utf8.RuneCountInString(heading)
		for _, row := range s.Rows {
			widest = max(widest, utf8.RuneCountInString(row[i]))
		}
		width += widest
	}
	if width <= room || len(s.Heading) == 1 {
		return s
	}
	out := report.Section{Title: s.Title, Heading: s.Heading[:1]}
	for _, row := range s.Rows {
		out.Rows = append(out.Rows, wrapped("", row[0])...)
		for i, cell := range row {
			if i > 0 && cell != "" {
				out.Rows = append(out.Rows, wrapped("  ", s.Heading[i]+": "+cell)...)
			}
		}
	}
	return out
}

// wrapped breaks text between words, into rows of one cell.
func wrapped(indent, text string) (rows [][]string) {
	line := indent
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line+word) < room:
			line += " " + word
		default:
			rows = append(rows, []string{line})
			line = indent + indent + word
		}
	}
	return append(rows, []string{line})
}
