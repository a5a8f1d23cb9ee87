package importer

import (
	"iter"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// textCells yields the line number and the text of each cell in the given columns that the file
// stores as text. It removes words such as "per month" after an amount.
func textCells(lines []sheet.Line, columns ...*column) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for _, l := range lines {
			for _, c := range columns {
				cell := l.Cell(c.index)
				if c.field.Type == book.Money {
					cell, _ = cutRateSuffix(cell)
				}
				if cell.Kind == sheet.Text && cell.Text != "" && !yield(l.Number, cell.Text) {
					return
				}
			}
		}
	}
}

// detectDateOrder works out whether the day or the month comes first in the file's dates, and asks
// the user if it cannot. Extra fields that hold dates count as evidence, although they are stored
// as text.
func (p *planner) detectDateOrder(lines []sheet.Line) {
	dateColumns := p.columnsWhere(func(c *column) bool { return c.field.Type == book.Date })
	order := p.Dates
	_, dateColumnsFinding := value.DetectOrder(textCells(lines, dateColumns...))
	// Examples holds dates whose reading depends on the order. Without any, there is nothing to
	// decide.
	if orderMatters := len(dateColumnsFinding.Examples) > 0; order == "" && orderMatters {
		evidenceColumns := slices.Clone(dateColumns)
		for _, c := range p.columns {
			if c.target == targetExtra && c.role == "" && mostCellsPass(c, lines, p.readabilityTest(dateColumns[0].field)) {
				evidenceColumns = append(evidenceColumns, c)
			}
		}

		var finding value.Finding
		order, finding = value.DetectOrder(textCells(lines, evidenceColumns...))
		first := finding.Examples[0]
		switch finding.Verdict {
		case value.Undecided:
			p.addQuestion("dates", first.Line, first.Text, "nothing in the file says whether the day or the month comes first in dates such as %.40q (line %d)", first.Text, first.Line)
		case value.Contradictory:
			other := finding.Examples[1]
			p.addQuestion("dates", first.Line, first.Text, "the dates %.40q (line %d) and %.40q (line %d) have day and month in different orders", first.Text, first.Line, other.Text, other.Line)
		case value.Decided:
			firstPart := map[value.Order]string{value.DMY: "day", value.MDY: "month"}[order]
			p.addNote(string(order), "", first.Text, "dates are read with the %s first, as in %.40q (line %d)", firstPart, first.Text, first.Line)
		}
	}

	for _, c := range dateColumns {
		c.notation.Order = order
	}
}

// detectTimeUnits finds the unit for columns of terms and warranties whose heading names no unit.
// Such a column counts months if it has a typical number such as 12 or 36, or if its target is not
// a guess. Otherwise the unit stays unknown, because 3 could mean months or years.
func (p *planner) detectTimeUnits(lines []sheet.Line) {
	for _, c := range p.columns {
		if c.timeUnit != "" || !c.countsMonths() && c.role != roleWarrantyLength {
			continue
		}

		usualTermIndex := slices.IndexFunc(lines, func(l sheet.Line) bool {
			n, err := l.Cell(c.index).Number(c.notation)
			isUsualTerm := n == 18 || n > 0 && n <= 120 && n%12 == 0
			return err == nil && l.Cell(c.index).Unit() == "" && isUsualTerm
		})

		// A negative rank means that the column's target is not a guess.
		if c.rank < 0 || usualTermIndex >= 0 {
			c.timeUnit = "months"
		}
		if c.rank >= 0 && usualTermIndex >= 0 {
			example := lines[usualTermIndex].Cell(c.index).Text
			p.addNote("months", c.heading, example, "in the column %q, numbers such as %.40q are taken as months", c.heading, example)
		}
	}
}

// detectAmountNotation finds the decimal sign of each column of amounts or numbers, and the
// currency of each column of amounts. It may ask the user for the currency.
func (p *planner) detectAmountNotation(lines []sheet.Line) {
	for _, c := range p.columns {
		if c.field.Type != book.Money && c.field.Type != book.Number {
			continue
		}

		decimal, finding := value.DetectDecimal(textCells(lines, c))
		c.notation.Decimal = decimal
		if finding.Verdict == value.Undecided {
			// The column has only ambiguous numbers such as 1.250. Neither prices nor counts have
			// three decimals, so the separator marks thousands, and the decimal sign is the other
			// one.
			example := finding.Examples[0].Text
			c.notation.Decimal = '.'
			if !strings.Contains(example, ",") {
				c.notation.Decimal = ','
			}
			p.addNote("thousands", c.heading, example, "in the column %q, the sign in %.40q is taken to mark thousands", c.heading, example)
		}

		if c.field.Type == book.Money {
			p.detectCurrencies(c, lines)
		}
	}
}

// detectCurrencies sets c.currencies for a column of amounts. The candidates are, in order, the
// currency in the heading, the currency in the cells if they name just one, and the user's
// --currency. If an amount lacks only its currency and the user has given none, it asks the user.
func (p *planner) detectCurrencies(c *column, lines []sheet.Line) {
	var cellCurrencies []string
	var unreadableLines []sheet.Line
	for _, l := range lines {
		if l.Cell(c.index).Text == "" {
			continue
		}
		if m, err := p.withLineCurrency(c, l).readAmount(l.Cell(c.index)); err != nil {
			unreadableLines = append(unreadableLines, l)
		} else if !slices.Contains(cellCurrencies, m.Currency) {
			cellCurrencies = append(cellCurrencies, m.Currency)
		}
	}

	if code, _ := value.CurrencyIn(c.heading); code != "" {
		c.currencies = append(c.currencies, code)
	}
	if len(cellCurrencies) == 1 {
		c.currencies = append(c.currencies, cellCurrencies[0])
	}

	// Look for an amount that is unreadable only because its currency is unknown.
	for _, l := range unreadableLines {
		cell := l.Cell(c.index)
		// Together, these currencies cover every shared symbol: $, ¥, kr and Fr.
		anyCurrency := column{notation: c.notation, currencies: []string{"USD", "JPY", "SEK", "CHF"}}
		if _, err := c.readAmount(cell); err == nil || cell.Kind == sheet.Error {
			continue
		}
		if _, err := anyCurrency.readAmount(cell); err != nil {
			continue
		}

		if p.Currency == "" {
			p.addQuestion("currency", l.Number, cell.WithCurrency(), "the file does not name the currency of amounts such as %.40q (line %d)", cell.WithCurrency(), l.Number)
			return
		}
		withUserCurrency := column{notation: c.notation, currencies: []string{p.Currency}}
		if _, err := withUserCurrency.readAmount(cell); err == nil {
			continue
		}

		// Setting userCurrency lets readAmount accept a dollar sign for any currency.
		withUserCurrency.userCurrency = p.Currency
		if _, err := withUserCurrency.readAmount(cell); err == nil {
			p.addNote("other-sign", c.heading, cell.WithCurrency(), "amounts such as %.40q are taken as %s, which has another sign", cell.WithCurrency(), p.Currency)
			break
		}
	}

	c.userCurrency = p.Currency
	if c.userCurrency != "" {
		c.currencies = append(c.currencies, c.userCurrency)
	}
}

// withLineCurrency returns the column to use for reading a line's amount. If the line has a value
// in the file's currency column, the result is a copy of c with adjusted currencies. Otherwise it
// is c.
func (p *planner) withLineCurrency(c *column, l sheet.Line) *column {
	text := p.cellForTarget(l, targetCurrency).Text
	if isBlank(text) {
		return c
	}

	adjusted := *c
	switch code := value.Currency(text); {
	case code != "":
		adjusted.currencies = append([]string{code}, c.currencies...)
	case c.userCurrency != "":
		adjusted.currencies = []string{c.userCurrency}
	default: // The cell has a symbol such as "$", which need not mean the currency of the other lines.
		adjusted.currencies = nil
	}
	return &adjusted
}

// readAmount reads an amount with the first of the column's currencies that fits the cell's
// currency symbol. A dollar sign names no particular currency, so the user's currency applies to it
// even if that currency has a different symbol.
func (c *column) readAmount(cell sheet.Cell) (m value.Money, err error) {
	cell, suffix := cutRateSuffix(cell)
	if suffix != "" {
		// An unknown word in a number format, such as "Ft", is tolerated if the user has given a
		// currency, because the word may be that currency's symbol.
		if r := parseRate(suffix); r.isUnusable || r.hasUnknownWord && (cell.Kind != sheet.Number || c.userCurrency == "") {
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

	if c.userCurrency != "" && strings.Contains(cell.WithCurrency(), "$") {
		notation.Currency = c.userCurrency
		withoutSymbol := sheet.Cell{Text: strings.Replace(cell.Text, "$", " ", 1), Kind: cell.Kind}
		if m, err := withoutSymbol.Money(notation); err == nil {
			return m, nil
		}
	}
	return m, err
}
