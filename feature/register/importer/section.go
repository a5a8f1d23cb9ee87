package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
)

// dropSectionTitles returns lines without the titles of sections, such as a line that only says
// "Laptops". It reports those titles as skipped.
func (p *planner) dropSectionTitles(lines []sheet.Line, h header) []sheet.Line {
	if countFilledCells(h.Line) < 2 {
		return lines
	}

	kind, _ := p.table.Field("kind")
	kindReader := &column{choices: choicesBySynonym(p.table.Name, kind)}
	isSectioned := p.hasSections(lines)

	kept := make([]sheet.Line, 0, len(lines))
	for i, l := range lines {
		index, text := firstFilledCell(l)
		switch {
		// A line with several cells is not a title.
		case countFilledCells(l) > 1:
		case l.Cell(index).MergedRight && !h.Cell(index).MergedRight:
			p.skipLine(l, "section", "it is the title of a section")
			continue
		// A line that cannot be a title is kept.
		case !mayBeSectionTitle(lines, i):
		case isSectioned || kindReader.readChoice(text) != "" || strings.HasSuffix(text, ":"):
			p.skipLine(l, "section", "it is the title of a section")
			continue
		case countFilledCells(lines[i+1]) > 2:
			p.addNote("name-only", "", text, "lines such as %.40q (line %d) have only a name, and are imported; remove them if they are titles", text, l.Number)
		}
		kept = append(kept, l)
	}
	return kept
}

// mayBeSectionTitle reports whether lines[i] has a single cell, without digits, and the next line
// has several cells.
func mayBeSectionTitle(lines []sheet.Line, i int) bool {
	_, text := firstFilledCell(lines[i])
	looksLikeTitle := countFilledCells(lines[i]) == 1 && !strings.ContainsAny(text, "0123456789")
	return looksLikeTitle && i+1 < len(lines) && countFilledCells(lines[i+1]) > 1
}

// hasSections reports whether a list of components or contracts is clearly divided into sections.
// Such a list begins with a title and has at least one more title. Each of its other lines has an
// asset tag, a serial number, a reference or a cost.
func (p *planner) hasSections(lines []sheet.Line) bool {
	isOtherTable := p.table.Name != book.Components && p.table.Name != book.Contracts
	if len(lines) == 0 || !mayBeSectionTitle(lines, 0) || isOtherTable {
		return false
	}

	titleCount := 0
	for i, l := range lines {
		if mayBeSectionTitle(lines, i) {
			titleCount++
		} else if !slices.ContainsFunc([]string{"tag", "serial", "reference", "cost"}, func(key string) bool { return p.cellForTarget(l, key).Text != "" }) {
			return false
		}
	}
	return titleCount > 1
}
