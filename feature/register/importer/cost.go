package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

// monthsByBillingCycle maps each recurring choice of the field "billed" to the number of months
// between two bills.
func monthsByBillingCycle() map[string]int {
	return map[string]int{"monthly": 1, "quarterly": 3, "half-yearly": 6, "yearly": 12}
}

// billingCycleOf returns the choice of the field "billed" whose bills are the given number of
// months apart, or "" if there is no such choice.
func billingCycleOf(months int) string {
	for choice, n := range monthsByBillingCycle() {
		if n == months {
			return choice
		}
	}
	return ""
}

// rankCosts ranks the columns that may hold a contract's cost by how much their headings say. From
// best to worst, the order is:
//
//  1. a plain cost, if the file also has a column for the billing cycle
//  2. a cost for a period, such as "Annual cost"
//  3. a cost for a period and one seat
//  4. any other plain cost
//  5. a price for one seat
//  6. a one-time cost
func (p *planner) rankCosts() {
	costs := p.columnsWhere(func(c *column) bool { return c.target == "cost" && c.rank >= 0 && c.rank < rankLastResort })
	hasTotal := slices.ContainsFunc(costs, func(c *column) bool { return c.rate.isTotal })
	for _, c := range costs {
		// Beside a column of totals, a price is the price of one seat.
		if hasTotal && !c.rate.isTotal && hasAnyWord(splitWords(c.heading), "price preis") {
			c.rate.perSeat = true
		}

		switch r := c.rate; {
		case r.months == 0 && !r.once && !r.perSeat && !r.isTotal && p.hasTarget("billed"):
			// The column holds the amount of one bill, and keeps its rank.
		case r.months != 0 && !r.perSeat:
			c.rank = 200
		case r.months != 0:
			c.rank = 210
		case r.once:
			c.rank = 500
		case r.perSeat:
			c.rank = 490
		default:
			c.rank += 220
		}
	}
}

// readCost sets a line's cost from the best-ranked cost column that has a value in the line. For a
// contract, the cost is the amount of one bill for all seats. If the cost cannot be worked out,
// readCost adds a problem to the line.
func (p *planner) readCost(l *line) {
	// Find the first cost column whose cell is not empty or a placeholder. If that cell could not
	// be read, the line gets no cost.
	i := slices.IndexFunc(p.costColumns, func(c *column) bool {
		return l.values[c.fieldKey] != "" && c.role == "" || !isPlaceholder(l.Cell(c.index).Text)
	})
	if i < 0 || l.values[p.costColumns[i].fieldKey] == "" {
		return
	}

	c := p.costColumns[i]
	paidFor, err := c.combinedRate(l)
	// If neither the heading nor the cell says what the amount pays for, the amount is the cost.
	if err == nil && paidFor == (rate{}) {
		l.values["cost"] = l.values[c.fieldKey]
		return
	}

	amount, parseErr := value.ParseMoney(l.values[c.fieldKey])
	delete(l.values, "cost")
	switch {
	case parseErr != nil: // readCells has already reported this
		return
	case err != nil: // the error is reported after the switch
	case p.table.Name == book.Contracts:
		err = p.setBill(l, c, amount, paidFor)
	case paidFor.months != 0:
		err = errors.New("it is paid again and again, and the cost of a component is its purchase price; import it as a contract")
	default:
		l.values["cost"] = amount.String()
	}

	if err != nil {
		l.addProblem(c, "rate", err)
	}
}

// combinedRate returns what the line's amount pays for, according to both the column's heading and
// the words in the cell. It returns the zero rate if neither says anything.
func (c *column) combinedRate(l *line) (rate, error) {
	var cellRate rate
	if _, suffix := cutRateSuffix(l.Cell(c.index)); suffix != "" {
		cellRate = parseRate(suffix)
	}

	combined := rate{
		months:  cmp.Or(cellRate.months, c.rate.months),
		once:    cellRate.once || c.rate.once,
		perSeat: cellRate.perSeat || c.rate.perSeat,
		isTotal: c.rate.isTotal,
	}

	switch {
	case c.rate.isUnusable:
		return combined, errUnclearRate()
	// The cell contradicts the heading if they name different periods, if the amount is both
	// one-time and recurring, or if the cell is a total in a column of prices for one seat.
	case c.rate.months != 0 && combined.months != c.rate.months, combined.once && combined.months != 0, cellRate.isTotal && c.rate.perSeat:
		return combined, errors.New("it contradicts its heading about what the amount is for")
	}
	return combined, nil
}

// setBill sets the fields "cost" and "billed" of a contract's line. amount comes from column c, and
// paidFor says which period or seat the amount pays for.
func (p *planner) setBill(l *line, c *column, amount value.Money, paidFor rate) error {
	if paidFor.perSeat {
		seats, err := strconv.ParseInt(l.values["seats"], 10, 64)
		if err != nil {
			return errors.New("it is the price of one seat, and the line has no number of seats; add that, or write the whole amount")
		}
		if amount, err = multiplyMoney(amount, seats); err != nil {
			return err
		}
		p.addNote("per-seat", c.heading, "", "the amounts in the column %q are for one seat, so the cost is that times the seats", c.heading)
	}

	billed := l.values["billed"]
	monthsPerBill := monthsByBillingCycle()[billed]
	termMonths, _ := strconv.Atoi(l.values["term_months"])
	// A total without a period could be for one bill, for a year or for the whole term. The total
	// is unclear when these periods have different lengths.
	isUnclearTotal := paidFor.months == 0 && paidFor.isTotal && c.rank >= 0 && len(p.costColumns) == 1 &&
		monthsPerBill != 0 && (monthsPerBill < 12 || termMonths > 12)

	switch {
	case paidFor.once && monthsPerBill != 0, paidFor.months != 0 && billed == "once":
		return fmt.Errorf("it does not fit a contract that is billed %s; correct one of the two", billed)
	case paidFor.once:
		billed = "once"
	case isUnclearTotal:
		return fmt.Errorf("a total may be that of one bill, of a year or of the term; if it is that of one bill, add --map %s", mapArgument(c.heading, "cost"))
	case paidFor.months != 0 && paidFor.months != monthsPerBill:
		bill, err := p.convertToBill(l, c, amount, paidFor.months, monthsPerBill)
		if err != nil {
			return err
		}
		amount = bill.amount
		billed = bill.billed
	}

	l.values["cost"] = amount.String()
	if billed != "" {
		l.values["billed"] = billed
	}
	return nil
}

// bill is the amount of one bill, with the billing cycle as a choice of the field "billed".
type bill struct {
	amount value.Money
	billed string
}

// convertToBill converts an amount that pays for the given number of months into the amount of one
// bill. monthsPerBill is 0 if the line does not say how often it is billed.
//
// It never rounds, because the yearly cost would then be wrong. If the amount does not divide
// evenly into the line's bills, it tries one bill for the amount's own period, and then one bill a
// year.
func (p *planner) convertToBill(l *line, c *column, amount value.Money, months, monthsPerBill int) (bill, error) {
	for _, cycleMonths := range []int{monthsPerBill, months, 12} {
		billAmount, err := multiplyMoney(amount, int64(cycleMonths))
		if err != nil || billingCycleOf(cycleMonths) == "" || billAmount.Minor%int64(months) != 0 {
			continue
		}
		billAmount.Minor /= int64(months)

		switch {
		case monthsPerBill != 0 && cycleMonths != monthsPerBill:
			l.addProblem(p.columnByTarget["billed"], "uneven", fmt.Errorf("%s does not divide into equal bills, so it is recorded as billed %s", amount, billingCycleOf(cycleMonths)))
		case cycleMonths != months:
			p.addNote("per-bill", c.heading, "", "the amounts in the column %q are converted to what one bill is", c.heading)
		}
		return bill{billAmount, billingCycleOf(cycleMonths)}, nil
	}
	return bill{}, errors.New("it does not divide into equal bills; write the amount of one bill")
}

// multiplyMoney returns m times n, or an error if the result is too large for the register.
func multiplyMoney(m value.Money, n int64) (value.Money, error) {
	const maxMinor = 1e15 - 1
	if n != 0 && max(m.Minor, -m.Minor) > maxMinor/n {
		return m, errors.New("the amount is too large")
	}
	m.Minor *= n
	return m, nil
}

// dropMergedAmounts removes a line's amounts and seat counts that are in a cell merged over several
// lines, because such a value may be the sum for all those lines. The first line of a merged cell
// is not marked as merged, so the function also looks at the next line, which may be nil.
func (p *planner) dropMergedAmounts(l, next *line) {
	for _, c := range p.columns {
		isSummable := c.field.Type == book.Money || c.fieldKey == "seats"
		if !isSummable || c.rate.perSeat || l.values[c.fieldKey] == "" {
			continue
		}

		lowerLine := l // A merge shows in the lower of two lines, which is either l or next.
		if !l.Cell(c.index).MergedAbove {
			lowerLine = next
		}
		if lowerLine == nil || !lowerLine.Cell(c.index).MergedAbove || p.isSeatOfLineAbove(lowerLine) {
			continue
		}

		delete(l.values, c.fieldKey)
		l.addProblem(c, "merged", errors.New("the cell is merged over several lines, so it may be their sum; give each line its own"))
	}
}

// isSeatOfLineAbove reports whether a line only names another seat holder of the licence in the
// line above. In such a line, the cells for the name and the seat count are merged with the line
// above, and no other cell describes the licence.
func (p *planner) isSeatOfLineAbove(l *line) bool {
	seats := p.cellForTarget(l.Line, "seats")
	isNotSeatLine := p.columnByTarget[roleSeatHolder] == nil || !p.cellForTarget(l.Line, "name").MergedAbove
	if isNotSeatLine || !seats.MergedAbove || seats.Text == "1" {
		return false
	}

	hasOwnLicenceCell := slices.ContainsFunc(p.columns, func(c *column) bool {
		cell := l.Cell(c.index)
		return p.describesLicence(c) && cell.Text != "" && !cell.MergedAbove
	})
	return !hasOwnLicenceCell
}
