package importer

import (
	"iter"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// texts are the cells of some columns that were written as text, by line.
func texts(lines []sheet.Line, columns ...*column) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for _, l := range lines {
			for _, c := range columns {
				cell := l.Cell(c.at)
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
	dates := slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return c.field.Type != book.Date })
	order := p.Dates
	if _, own := value.OrderOf(texts(lines, dates...)); order == "" && len(own.Examples) > 0 {
		evidence := slices.Clone(dates)
		for _, c := range p.columns {
			if c.target == asExtra && c.role == "" && mostly(c, lines, p.suits(dates[0].field)) {
				evidence = append(evidence, c)
			}
		}
		var f value.Finding
		order, f = value.OrderOf(texts(lines, evidence...))
		first := f.Examples[0]
		switch f.Verdict {
		case value.Undecided:
			p.ask("dates", first.Line, first.Text, "nothing in the file says whether the day or the month comes first in dates such as %.40q (line %d)", first.Text, first.Line)
		case value.Contradictory:
			other := f.Examples[1]
			p.ask("dates", first.Line, first.Text, "the dates %.40q (line %d) and %.40q (line %d) have day and month in different orders", first.Text, first.Line, other.Text, other.Line)
		case value.Decided:
			p.note(string(order), "", first.Text, "dates are read with the %s first, as in %.40q (line %d)", map[value.Order]string{value.DMY: "day", value.MDY: "month"}[order], first.Text, first.Line)
		}
	}
	for _, c := range dates {
		c.notation.Order = order
	}
}

// settleLengths finds the unit of terms and warranties whose heading names none. A column with a
// number such as 12 or 36 counts months. In others, 3 may be months or years.
func (p *planner) settleLengths(lines []sheet.Line) {
	for _, c := range p.columns {
		if c.unit != "" || !c.countsMonths() && c.role != asWarrantyLength {
			continue
		}
		i := slices.IndexFunc(lines, func(l sheet.Line) bool {
			n, err := l.Cell(c.at).Number(c.notation)
			return err == nil && l.Cell(c.at).Unit() == "" && (n == 18 || n > 0 && n <= 120 && n%12 == 0)
		})
		if c.rank < 0 || i >= 0 {
			c.unit = "months"
		}
		if c.rank >= 0 && i >= 0 {
			example := lines[i].Cell(c.at).Text
			p.note("months", c.heading, example, "in the column %q, numbers such as %.40q are taken as months", c.heading, example)
		}
	}
}

// settleAmounts finds the decimal sign and the currency of each column, or asks for the currency.
func (p *planner) settleAmounts(lines []sheet.Line) {
	for _, c := range p.columns {
		if c.field.Type != book.Money && c.field.Type != book.Number {
			continue
		}
		var f value.Finding
		if c.notation.Decimal, f = value.DecimalOf(texts(lines, c)); f.Verdict == value.Undecided {
			// Neither prices nor counts have three decimals.
			example := f.Examples[0].Text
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

func (p *planner) settleCurrency(c *column, lines []sheet.Line) {
	var named []string
	var open []sheet.Line
	for _, l := range lines {
		if l.Cell(c.at).Text == "" {
			continue
		}
		if m, err := p.withCurrency(c, l).amount(l.Cell(c.at)); err != nil {
			open = append(open, l)
		} else if !slices.Contains(named, m.Currency) {
			named = append(named, m.Currency)
		}
	}
	if code, _ := value.CurrencyIn(c.heading); code != "" {
		c.currencies = append(c.currencies, code)
	}
	if len(named) == 1 {
		c.currencies = append(c.currencies, named[0])
	}
	for _, l := range open {
		cell, anyCurrency := l.Cell(c.at), column{notation: c.notation, currencies: []string{"USD", "JPY", "SEK", "CHF"}}
		if _, err := c.amount(cell); err == nil || cell.Kind == sheet.Error {
			continue
		}
		if _, err := anyCurrency.amount(cell); err != nil {
			continue
		}
		if p.Currency == "" {
			p.ask("currency", l.Number, cell.Amount(), "the file does not name the currency of amounts such as %.40q (line %d)", cell.Amount(), l.Number)
			return
		}
		plain := column{notation: c.notation, currencies: []string{p.Currency}}
		if _, err := plain.amount(cell); err == nil {
			continue
		}
		plain.given = p.Currency
		if _, err := plain.amount(cell); err == nil {
			p.note("other-sign", c.heading, cell.Amount(), "amounts such as %.40q are taken as %s, which has another sign", cell.Amount(), p.Currency)
			break
		}
	}
	if c.given = p.Currency; c.given != "" {
		c.currencies = append(c.currencies, c.given)
	}
}

// withCurrency is a column of amounts for a line whose currency has a cell of its own.
func (p *planner) withCurrency(c *column, l sheet.Line) *column {
	text := p.cell(l, asCurrency).Text
	if isBlank(text) {
		return c
	}
	own := *c
	switch code := value.Currency(text); {
	case code != "":
		own.currencies = append([]string{code}, c.currencies...)
	case c.given != "":
		own.currencies = []string{c.given}
	default: // such as "$", which is not the currency of the other lines
		own.currencies = nil
	}
	return &own
}

// amount reads a cell with the first of the column's currencies that its sign allows. A sign that
// several currencies share names none, so the one that a person has given counts for it anyway.
func (c *column) amount(cell sheet.Cell) (m value.Money, err error) {
	cell, tail := splitRate(cell)
	if tail != "" {
		// An unknown word in a number format, such as "Ft", may be the currency that a person has given.
		if r := rateOf(tail); r.unusable || r.unknown && (cell.Kind != sheet.Number || c.given == "") {
			return value.Money{}, unclearRate()
		}
	}
	n := c.notation
	if len(c.currencies) == 0 {
		return cell.Money(n)
	}
	for _, n.Currency = range c.currencies {
		if m, err = cell.Money(n); err == nil {
			return m, nil
		}
	}
	if c.given != "" && strings.Contains(cell.Amount(), "$") {
		if m, again := (sheet.Cell{Text: strings.Replace(cell.Text, "$", " ", 1), Kind: cell.Kind}).Money(n); again == nil {
			return m, nil
		}
	}
	return m, err
}
