package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// header is the line of column headings. It may be joined from two lines of the sheet.
type header struct {
	sheet.Line
	// firstIndex and lastIndex locate the header among the sheet's lines. They are equal for a
	// header of one line.
	firstIndex, lastIndex int
}

// headerAt returns the header that includes lines[index]. If that line forms a two-line header with
// the line below or above it, the two are joined.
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
// "Warranty Start" and "Warranty End". ok is false if the lines do not form a header, for example
// because the upper line is a title or the lower line holds values.
func (p *planner) joinHeadings(upper, lower sheet.Line) (_ sheet.Line, ok bool) {
	upperStart, _ := firstFilledCell(upper)
	lowerStart, _ := firstFilledCell(lower)
	isTitle := countFilledCells(upper) == 1 && upperStart <= lowerStart
	adjacent := lower.Number == upper.Number+1
	if isTitle || !adjacent || slices.ContainsFunc(upper.Cells, isLabel) {
		return sheet.Line{}, false
	}

	// Join the headings column by column, and collect evidence that the lines belong together.
	joined := sheet.Line{Number: upper.Number, Width: max(upper.Width, lower.Width)}
	var (
		hasMerged         bool   // an upper heading is merged with the cell below it
		hasSpan           bool   // an upper heading has several lower headings
		hasLoneIdentifier bool   // an identifying upper heading, such as "Name", has no lower heading
		knownPairs        int    // the number of headings that are known once both parts are joined
		knownLower        int    // the number of lower headings that are known by themselves
		upperHeading      string // the upper heading that spans the current column
	)

	for index := range max(len(upper.Cells), len(lower.Cells)) {
		above, below := upper.Cell(index).Text, lower.Cell(index)
		if isBlank(below.Text) || below.MergedAbove {
			m, _ := p.vocabulary.lookUpHeading(above)
			hasMerged = hasMerged || below.MergedAbove
			hasLoneIdentifier = hasLoneIdentifier || p.identifiesRow(m.target)
			upperHeading = ""
			joined.Cells = append(joined.Cells, sheet.Cell{Text: above})
			continue
		}

		if above != "" {
			upperHeading = above
		}
		hasSpan = hasSpan || above == "" && upperHeading != ""
		heading := strings.TrimSpace(upperHeading + " " + below.Text)
		meaning, isJoinedKnown := p.vocabulary.lookUpHeading(heading)
		_, isLowerKnown := p.vocabulary.lookUpHeading(below.Text)
		switch {
		case upperHeading != "" && isJoinedKnown && meaning.target != targetCustomer && below.Text != "?":
			knownPairs++
		case isLowerKnown && !p.isOtherSubject(upperHeading):
			heading = below.Text
		}

		if isLowerKnown {
			knownLower++
		}
		joined.Cells = append(joined.Cells, sheet.Cell{Text: heading})
	}

	switch {
	case !p.hasIdentifyingHeading(joined):
		// The joined line has no heading that identifies rows, so the lines do not belong together.
		// Examples are "Customer" above "Name", and "Name" above a value.
		return sheet.Line{}, false
	case hasMerged && hasLoneIdentifier:
		return joined, true
	}

	// Two joined headings that are known are enough. With fewer, the layout must also suggest a
	// header of two lines.
	enoughEvidence := knownPairs >= 2 ||
		knownPairs == 1 && (hasLoneIdentifier || hasSpan) ||
		hasLoneIdentifier && hasSpan && knownLower >= 2
	return joined, hasOnlyWords(lower) && enoughEvidence
}

// hasIdentifyingHeading reports whether l, read as a header, has a column that identifies rows,
// such as a name or a serial number.
func (p *planner) hasIdentifyingHeading(l sheet.Line) bool {
	return slices.ContainsFunc(l.Cells, func(c sheet.Cell) bool {
		m, _ := p.vocabulary.lookUpHeading(c.Text)
		return p.identifiesRow(m.target) || p.identifiesRow(p.chosenTargets[book.Fold(c.Text)])
	})
}

// isLabel reports whether a cell is a label such as "Customer:". Such labels and their values often
// precede the header.
func isLabel(c sheet.Cell) bool { return strings.HasSuffix(c.Text, ":") }

// isOtherSubject reports whether the columns under an upper heading describe something other than
// the row itself. For example, "Name" under "Vendor" is not the row's name, and "Cost" under
// "Warranty" is not the row's cost.
func (p *planner) isOtherSubject(upperHeading string) bool {
	m, _ := p.vocabulary.lookUpHeading(upperHeading)
	r := parseRate(upperHeading)
	return value.OneOf(m.target, "vendor holder customer contact manufacturer location contract "+roleSeatHolder) || r.months != 0 || r.perSeat ||
		hasAnyWord(splitWords(upperHeading), "warranty garantie gewaehrleistung support maintenance wartung lease leasing insurance versicherung renewal verlaengerung previous old")
}

// hasOnlyWords reports whether a line is free of numbers, dates, amounts, e-mail addresses and long
// texts, as a header would be.
func hasOnlyWords(l sheet.Line) bool {
	return !slices.ContainsFunc(l.Cells, func(c sheet.Cell) bool {
		return c.Kind != sheet.Text || len(c.Text) > maxKeyBytes || strings.ContainsAny(c.Text, "0123456789@")
	})
}
