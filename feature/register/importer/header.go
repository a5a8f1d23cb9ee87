package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// header is the line of headings, or two lines that are read as one.
type header struct {
	sheet.Line
	// first and last are the indexes of the header's lines among the sheet's lines.
	first, last int
}

// headerAt returns the header that includes lines[index], joined with the line below or above if
// the two fit together.
func (p *planner) headerAt(lines []sheet.Line, index int) header {
	for _, first := range []int{index, index - 1} {
		if first < 0 || first+1 >= len(lines) {
			continue
		}
		if joined, ok := p.joinHeadings(lines[first], lines[first+1]); ok {
			return header{joined, first, first + 1}
		}
	}
	return header{lines[index], index, index}
}

// joinHeadings reads two lines as one header, so that "Warranty" above "Start" and "End" becomes
// "Warranty Start" and "Warranty End". ok is false if the upper line is a title, or the lower line
// has values.
func (p *planner) joinHeadings(upper, lower sheet.Line) (_ sheet.Line, ok bool) {
	upperStart, _ := firstCell(upper)
	lowerStart, _ := firstCell(lower)
	isTitle := countFilled(upper) == 1 && upperStart <= lowerStart
	adjacent := lower.Number == upper.Number+1+countLineBreaks(upper)
	if isTitle || !adjacent || slices.ContainsFunc(upper.Cells, isLabel) {
		return sheet.Line{}, false
	}
	joined := sheet.Line{Number: upper.Number, Width: max(upper.Width, lower.Width)}
	var (
		hasMerged  bool   // an upper heading is merged with the cell below it
		hasSpan    bool   // an upper heading has several lower headings
		hasGap     bool   // an upper heading that identifies the row, such as "Name", has no lower heading
		knownPairs int    // headings that are known when both parts are read together
		knownLower int    // lower headings that are known by themselves
		group      string // the upper heading that applies to the current column
	)
	for index := range max(len(upper.Cells), len(lower.Cells)) {
		above, below := upper.Cell(index).Text, lower.Cell(index)
		if isBlank(below.Text) || below.Merged {
			m, _ := p.vocabulary.lookup(above)
			hasMerged = hasMerged || below.Merged
			hasGap = hasGap || p.identifies(m.field)
			group = ""
			joined.Cells = append(joined.Cells, sheet.Cell{Text: above})
			continue
		}
		if above != "" {
			group = above
		}
		hasSpan = hasSpan || above == "" && group != ""
		heading := strings.TrimSpace(group + " " + below.Text)
		whole, isWholeKnown := p.vocabulary.lookup(heading)
		_, isLowerKnown := p.vocabulary.lookup(below.Text)
		switch {
		case group != "" && isWholeKnown && whole.field != asCustomer && below.Text != "?":
			knownPairs++
		case isLowerKnown && !p.isOtherSubject(group):
			heading = below.Text
		}
		if isLowerKnown {
			knownLower++
		}
		joined.Cells = append(joined.Cells, sheet.Cell{Text: heading})
	}
	switch {
	case !p.hasIdentifyingHeading(joined): // "Customer" above "Name", or "Name" above a value
		return sheet.Line{}, false
	case hasMerged && hasGap:
		return joined, true
	}
	enoughEvidence := knownPairs >= 2 ||
		knownPairs == 1 && (hasGap || hasSpan) ||
		hasGap && hasSpan && knownLower >= 2
	return joined, hasOnlyWords(lower) && enoughEvidence
}

// hasIdentifyingHeading reports whether a line, read as a header, has a column that says which row
// a line is about.
func (p *planner) hasIdentifyingHeading(l sheet.Line) bool {
	return slices.ContainsFunc(l.Cells, func(c sheet.Cell) bool {
		m, _ := p.vocabulary.lookup(c.Text)
		return p.identifies(m.field) || p.identifies(p.chosenTargets[book.Fold(c.Text)])
	})
}

// isLabel reports whether a cell is a label such as "Customer:", which stands above a header with
// its value.
func isLabel(c sheet.Cell) bool { return strings.HasSuffix(c.Text, ":") }

// isOtherSubject reports whether the headings below an upper heading are about something other than
// the row itself, as "Name" below "Vendor" and "Cost" below "Warranty" are.
func (p *planner) isOtherSubject(group string) bool {
	m, _ := p.vocabulary.lookup(group)
	r := rateOf(group)
	return value.OneOf(m.field, "vendor holder customer contact manufacturer location contract "+asSeatHolder) || r.months != 0 || r.perSeat ||
		hasAny(splitWords(group), "warranty garantie gewaehrleistung support maintenance wartung lease leasing insurance versicherung renewal verlaengerung previous old")
}

// hasOnlyWords reports whether a line could be a header, in that it has no number, date, amount,
// e-mail address or long text.
func hasOnlyWords(l sheet.Line) bool {
	return !slices.ContainsFunc(l.Cells, func(c sheet.Cell) bool {
		return c.Kind != sheet.Text || len(c.Text) > maxKey || strings.ContainsAny(c.Text, "0123456789@")
	})
}
