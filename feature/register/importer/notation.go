package importer

import (
	"iter"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// textCells yields the cells of some columns that were written as text, each with the number of its
// line. It leaves out the words after an amount.
func textCells(lines []sheet.Line, columns ...*column) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for _, l := range lines {
			for _, c := range columns {
				cell := l.Cell(c.index)
				if c.field.Type == book.Money {
					cell, _ = splitRate(cell)
				}
				if cell.Kind == sheet.Text && cell.Text != "" && !yield(l.Number, cell.Text) {
					return
				}
			}
		}
	}
}

// settleDates finds the order of day and month, or asks for it. Extra fields that hold dates
// count as evidence, though they stay text.
func (p *planner) settleDates(lines []sheet.Line) {
	dateColumns := p.columnsWhere(func(c *column) bool { return c.field.Type == book.Date })
	order := p.Dates
	_, ofDateColumns := value.OrderOf(textCells(lines, dateColumns...))
	if orderMatters := len(ofDateColumns.Examples) > 0; order == "" && orderMatters {
		evidence := slices.Clone(dateColumns)
		for _, c := range p.columns {
			if c.target == asExtra && c.role == "" && mostCellsPass(c, lines, p.readableAs(dateColumns[0].field)) {
				evidence = append(evidence, c)
			}
		}
		var finding value.Finding
		order, finding = value.OrderOf(textCells(lines, evidence...))
		first := finding.Examples[0]
		switch finding.Verdict {
		case value.Undecided:
			p.ask("dates", first.Line, first.Text, "nothing in the file says whether the day or the month comes first in dates such as %.40q (line %d)", first.Text, first.Line)
		case value.Contradictory:
			other := finding.Examples[1]
			p.ask("dates", first.Line, first.Text, "the dates %.40q (line %d) and %.40q (line %d) have day and month in different orders", first.Text, first.Line, other.Text, other.Line)
		case value.Decided:
			firstPart := map[value.Order]string{value.DMY: "day", value.MDY: "month"}[order]
			p.note(string(order), "", first.Text, "dates are read with the %s first, as in %.40q (line %d)", firstPart, first.Text, first.Line)
		}
	}
	for _, c := range dateColumns {
		c.notation.Order = order
	}
}

// settleLengths finds the unit of the terms and warranties whose heading names none. A column
// counts months if it has a number such as 12 or 36, or if its target was not guessed. In other
// columns, 3 may be months or years, and the unit stays unknown.
func (p *planner) settleLengths(lines []sheet.Line) {
	for _, c := range p.columns {
		if c.unit != "" || !c.countsMonths() && c.role != asWarrantyLength {
			continue
		}
		i := slices.IndexFunc(lines, func(l sheet.Line) bool {
			n, err := l.Cell(c.index).Number(c.notation)
			isUsualTerm := n == 18 || n > 0 && n <= 120 && n%12 == 0
			return err == nil && l.Cell(c.index).Unit() == "" && isUsualTerm
		})
		if c.rank < 0 || i >= 0 {
			c.unit = "months"
		}
		if c.rank >= 0 && i >= 0 {
			example := lines[i].Cell(c.index).Text
			p.note("months", c.heading, example, "in the column %q, numbers such as %.40q are taken as months", c.heading, example)
		}
	}
}

// settleAmounts finds the decimal sign of each column of amounts or numbers, and the currency of
// each column of amounts. It may ask for the currency.
func (p *planner) settleAmounts(lines []sheet.Line) {
	for _, c := range p.columns {
		if c.field.Type != book.Money && c.field.Type != book.Number {
			continue
		}
		decimal, finding := value.DecimalOf(textCells(lines, c))
		c.notation.Decimal = decimal
		if finding.Verdict == value.Undecided {
			// Neither prices nor counts have three decimals, so the example's sign marks thousands.
			example := finding.Examples[0].Text
			c.notation.Decimal = '.'
			if !strings.Contains(example, ",") {
				c.notation.Decimal = ','
			}
			p.note("thousands", c.heading, example, "in the column %q, the sign in %.40q is taken to mark thousands", c.heading, example)
		}
		if c.field.Type == book.Money {
			p.settleCurrency(c, lines)
		}
	}
}

// settleCurrency sets the currencies of a column of amounts: the one in its heading, the only one
// that its cells name, and the one that the person has given. If an amount is readable but for its
// currency, and none is given, it asks.
func (p *planner) settleCurrency(c *column, lines []sheet.Line) {
	var namedInCells []string
	var unread []sheet.Line
	for _, l := range lines {
		if l.Cell(c.index).Text == "" {
			continue
		}
		if m, err := p.withCurrency(c, l).readAmount(l.Cell(c.index)); err != nil {
			unread = append(unread, l)
		} else if !slices.Contains(namedInCells, m.Currency) {
			namedInCells = append(namedInCells, m.Currency)
		}
	}
	if code, _ := value.CurrencyIn(c.heading); code != "" {
		c.currencies = append(c.currencies, code)
	}
	if len(namedInCells) == 1 {
		c.currencies = append(c.currencies, namedInCells[0])
	}
	for _, l := range unread {
		cell := l.Cell(c.index)
		// Between them, these currencies have every sign that several currencies share.
		anyCurrency := column{notation: c.notation, currencies: []string{"USD", "JPY", "SEK", "CHF"}}
		if _, err := c.readAmount(cell); err == nil || cell.Kind == sheet.Error {
			continue
		}
		if _, err := anyCurrency.readAmount(cell); err != nil {
			continue
		}
		if p.Currency == "" {
			p.ask("currency", l.Number, cell.Amount(), "the file does not name the currency of amounts such as %.40q (line %d)", cell.Amount(), l.Number)
			return
		}
		withGiven := column{notation: c.notation, currencies: []string{p.Currency}}
		if _, err := withGiven.readAmount(cell); err == nil {
			continue
		}
		withGiven.givenCurrency = p.Currency
		if _, err := withGiven.readAmount(cell); err == nil {
			p.note("other-sign", c.heading, cell.Amount(), "amounts such as %.40q are taken as %s, which has another sign", cell.Amount(), p.Currency)
			break
		}
	}
	c.givenCurrency = p.Currency
	if c.givenCurrency != "" {
		c.currencies = append(c.currencies, c.givenCurrency)
	}
}

// withCurrency returns the column with which a line's amount is read. If the line has a cell for
// its currency, that is a copy of c with other currencies.
func (p *planner) withCurrency(c *column, l sheet.Line) *column {
	text := p.cell(l, asCurrency).Text
	if isBlank(text) {
		return c
	}
	forLine := *c
	switch code := value.Currency(text); {
	case code != "":
		forLine.currencies = append([]string{code}, c.currencies...)
	case c.givenCurrency != "":
		forLine.currencies = []string{c.givenCurrency}
	default: // a sign such as "$", which need not be the currency of the other lines
		forLine.currencies = nil
	}
	return &forLine
}

// readAmount reads a cell with the first of the column's currencies that fits its currency symbol. A
// dollar sign names no currency in particular, so the currency that the person has given counts for
// it, even if that currency has another sign.
func (c *column) readAmount(cell sheet.Cell) (m value.Money, err error) {
	cell, tail := splitRate(cell)
	if tail != "" {
		// An unknown word in a number format, such as "Ft", may be the currency that a person has given.
		if r := rateOf(tail); r.unusable || r.unknown && (cell.Kind != sheet.Number || c.givenCurrency == "") {
			return value.Money{}, errUnclearRate()
		}
	}
	notation := c.notation
	if len(c.currencies) == 0 {
		return cell.Money(notation)
	}
	for _, currency := range c.currencies {
		notation.Currency = currency
		if m, err = cell.Money(notation); err == nil {
			return m, nil
		}
	}
	if c.givenCurrency != "" && strings.Contains(cell.Amount(), "$") {
		notation.Currency = c.givenCurrency
		withoutSign := sheet.Cell{Text: strings.Replace(cell.Text, "$", " ", 1), Kind: cell.Kind}
		if m, err := withoutSign.Money(notation); err == nil {
			return m, nil
		}
	}
	return m, err
}
