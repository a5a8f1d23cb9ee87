package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
)

// dropSections returns rows without the lines that only head a section of the list, such as
// "Laptops". It reports those lines as skipped.
func (p *planner) dropSections(rows []sheet.Line, h header) []sheet.Line {
	if countFilled(h.Line) < 2 {
		return rows
	}
	kind, _ := p.table.Field("kind")
	kinds := &column{choices: choicesOf(p.table.Name, kind)}
	sectioned := p.isSectioned(rows)
	kept := make([]sheet.Line, 0, len(rows))
	for i, l := range rows {
		index, text := firstCell(l)
		switch {
		case countFilled(l) > 1:
		case l.Cell(index).Wide && !h.Cell(index).Wide:
			p.skip(l, "section", "it is the title of a section")
			continue
		case !mayHeadSection(rows, i):
		case sectioned || kinds.readChoice(text) != "" || strings.HasSuffix(text, ":"):
			p.skip(l, "section", "it is the title of a section")
			continue
		case countFilled(rows[i+1]) > 2:
			p.note("name-only", "", text, "lines such as %.40q (line %d) have only a name, and are imported; remove them if they are titles", text, l.Number)
		}
		kept = append(kept, l)
	}
	return kept
}

// mayHeadSection reports whether rows[i] has a single cell without digits, and is followed by a
// fuller line.
func mayHeadSection(rows []sheet.Line, i int) bool {
	_, text := firstCell(rows[i])
	looksLikeTitle := countFilled(rows[i]) == 1 && !strings.ContainsAny(text, "0123456789")
	return looksLikeTitle && i+1 < len(rows) && countFilled(rows[i+1]) > 1
}

// isSectioned reports whether a list of components or contracts begins with a title and has more
// titles, while each of its other lines has a key or an amount.
func (p *planner) isSectioned(rows []sheet.Line) bool {
	hasNoSections := p.table.Name != book.Components && p.table.Name != book.Contracts
	if len(rows) == 0 || !mayHeadSection(rows, 0) || hasNoSections {
		return false
	}
	titles := 0
	for i, l := range rows {
		if mayHeadSection(rows, i) {
			titles++
		} else if !slices.ContainsFunc([]string{"tag", "serial", "reference", "cost"}, func(key string) bool { return p.cell(l, key).Text != "" }) {
			return false
		}
	}
	return titles > 1
}
