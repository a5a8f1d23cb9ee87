package main

import (
	"fmt"
	"slices"
	"strings"
)

// dash returns s, or "-" for an empty cell of a table.
func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// dashed puts a dash into the empty cells of rows.
func dashed(rows [][]string) [][]string {
	for _, row := range rows {
		for i := range row {
			row[i] = dash(row[i])
		}
	}
	return rows
}

// onlyIf returns text if shown is true, and otherwise nothing.
func onlyIf(shown bool, text string) string {
	if !shown {
		return ""
	}
	return text
}

// prefixed puts prefix before text, unless text is empty.
func prefixed(prefix, text string) string { return onlyIf(text != "", prefix+text) }

// commas joins the parts that are not empty.
func commas(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), ", ")
}

// validText replaces bytes that are not UTF-8, which a protobuf string may not hold.
func validText(s string) string { return strings.ToValidUTF8(s, "?") }

// oneLine replaces each run of spaces and line breaks by one space.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// count writes a number with its noun, such as "1 job" or "2 jobs".
func count(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// size writes bytes in powers of 1,000, as the console and reports do.
func size(n uint64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	value := float64(n)
	for _, unit := range []string{"kB", "MB", "GB"} {
		if value /= 1000; value < 999.95 {
			return fmt.Sprintf("%.1f %s", value, unit)
		}
	}
	return fmt.Sprintf("%.1f TB", value/1000)
}

// short returns the beginning of an ID, which is what people copy.
func short(id string) string { return id[:min(len(id), 8)] }
