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
	// first and last are its places among the sheet's lines.
	first, last int
}

// headerAt returns the header that includes lines[at], joined with the line below or above if they fit.
func (p *planner) headerAt(lines []sheet.Line, at int) header {
	for _, first := range []int{at, at - 1} {
		if first < 0 || first+1 >= len(lines) {
			continue
		}
		if joined, ok := p.joinHeadings(lines[first], lines[first+1]); ok {
			return header{joined, first, first + 1}
		}
	}
	return header{lines[at], at, at}
}

// joinHeadings reads "Warranty" above "Start" and "End" as two headings. It is not ok where the
// upper line is a title, or the lower one has values.
func (p *planner) joinHeadings(upper, lower sheet.Line) (_ sheet.Line, ok bool) {
	start, _ := label(upper)
	lowerStart, _ := label(lower)
	isTitle := filled(upper) == 1 && start <= lowerStart
	if isTitle || lower.Number != upper.Number+1+breaks(upper) || slices.ContainsFunc(upper.Cells, isLabel) {
		return sheet.Line{}, false
	}
	out := sheet.Line{Number: upper.Number, Width: max(upper.Width, lower.Width)}
	// spans is set if an upper heading has several lower ones. gap is set if an upper heading that
	// identifies the row, such as "Name", has none.
	var merged, spans, gap bool
	var joins, known int
	var group string
	for at := range max(len(upper.Cells), len(lower.Cells)) {
		above, below := upper.Cell(at).Text, lower.Cell(at)
		if isBlank(below.Text) || below.Merged {
			m, _ := p.vocabulary.of(above)
			merged = merged || below.Merged
			gap = gap || p.identifies(m.field)
			group = ""
			out.Cells = append(out.Cells, sheet.Cell{Text: above})
			continue
		}
		if above != "" {
			group = above
		}
		spans = spans || above == "" && group != ""
		heading := strings.TrimSpace(group + " " + below.Text)
		whole, isWholeKnown := p.vocabulary.of(heading)
		_, isOwnKnown := p.vocabulary.of(below.Text)
		switch {
		case group != "" && isWholeKnown && whole.field != asCustomer && below.Text != "?":
			joins++
		case isOwnKnown && !p.isSubject(group):
			heading = below.Text
		}
		if isOwnKnown {
			known++
		}
		out.Cells = append(out.Cells, sheet.Cell{Text: heading})
	}
	switch {
	case !p.namesRows(out): // "Customer" above "Name", or "Name" above a value
		return sheet.Line{}, false
	case merged && gap:
		return out, true
	}
	return out, hasOnlyWords(lower) && (joins >= 2 || joins == 1 && (gap || spans) || gap && spans && known >= 2)
}

// namesRows tells whether one of a line's headings says which row a line is about.
func (p *planner) namesRows(l sheet.Line) bool {
	return slices.ContainsFunc(l.Cells, func(c sheet.Cell) bool {
		m, _ := p.vocabulary.of(c.Text)
		return p.identifies(m.field) || p.identifies(p.chosen[book.Fold(c.Text)])
	})
}

// isLabel knows "Customer:" and the like, which stand above a header with their values.
func isLabel(c sheet.Cell) bool { return strings.HasSuffix(c.Text, ":") }

// isSubject tells whether the headings below one are about something other than the row itself,
// as "Name" below "Vendor" and "Cost" below "Warranty" are.
func (p *planner) isSubject(group string) bool {
	m, _ := p.vocabulary.of(group)
	r := rateOf(group)
	return value.OneOf(m.field, "vendor holder customer contact manufacturer location contract "+asSeatHolder) || r.months != 0 || r.perSeat ||
		hasAny(words(group), "warranty garantie gewaehrleistung support maintenance wartung lease leasing insurance versicherung renewal verlaengerung previous old")
}

// hasOnlyWords tells whether a line could be headings: it has no number, date, amount or address.
func hasOnlyWords(l sheet.Line) bool {
	return !slices.ContainsFunc(l.Cells, func(c sheet.Cell) bool {
		return c.Kind != sheet.Text || len(c.Text) > maxKey || strings.ContainsAny(c.Text, "0123456789@")
	})
}
