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

// billedMonths returns the number of months between two bills, for each choice of the field billed.
func billedMonths() map[string]int {
	return map[string]int{"monthly": 1, "quarterly": 3, "half-yearly": 6, "yearly": 12}
}

// billedEvery returns the choice of the field billed for a number of months, or "" if there is
// none.
func billedEvery(months int) string {
	for choice, n := range billedMonths() {
		if n == months {
			return choice
		}
	}
	return ""
}

// rankCosts ranks the columns that may hold a contract's cost by how much their headings say. A
// plain cost beside a column for billed is best, then a cost for a period, then a cost for a period
// and a seat, then any other plain cost, then a price for a seat, and last a one-time cost.
func (p *planner) rankCosts() {
	costs := p.columnsWhere(func(c *column) bool { return c.target == "cost" && c.rank >= 0 && c.rank < rankLastResort })
	hasTotal := slices.ContainsFunc(costs, func(c *column) bool { return c.rate.total })
	for _, c := range costs {
		if hasTotal && !c.rate.total && hasAny(splitWords(c.heading), "price preis") {
			c.rate.perSeat = true
		}
		switch r := c.rate; {
		case r.months == 0 && !r.once && !r.perSeat && !r.total && p.hasTarget("billed"): // the amount of one bill keeps its rank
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

// readCost sets a line's cost to the amount of one bill for all its seats, from the best column
// that has a value. If it cannot, it adds a problem to the line.
func (p *planner) readCost(l *line) {
	i := slices.IndexFunc(p.costColumns, func(c *column) bool {
		return l.values[c.key] != "" && c.role == "" || !isPlaceholder(l.Cell(c.index).Text)
	})
	if i < 0 || l.values[p.costColumns[i].key] == "" {
		return
	}
	c := p.costColumns[i]
	paidFor, err := c.rateIn(l)
	if err == nil && paidFor == (rate{}) {
		l.values["cost"] = l.values[c.key]
		return
	}
	amount, parseErr := value.ParseMoney(l.values[c.key])
	delete(l.values, "cost")
	switch {
	case parseErr != nil: // readCells has reported that problem
		return
	case err != nil: // reported below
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

// rateIn combines what the heading and the line's cell say that the amount pays for. It returns the
// zero rate if neither says anything.
func (c *column) rateIn(l *line) (rate, error) {
	var ofCell rate
	if _, tail := splitRate(l.Cell(c.index)); tail != "" {
		ofCell = rateOf(tail)
	}
	combined := rate{
		months:  cmp.Or(ofCell.months, c.rate.months),
		once:    ofCell.once || c.rate.once,
		perSeat: ofCell.perSeat || c.rate.perSeat,
		total:   c.rate.total,
	}
	switch {
	case c.rate.unusable:
		return combined, errUnclearRate()
	case c.rate.months != 0 && combined.months != c.rate.months, combined.once && combined.months != 0, ofCell.total && c.rate.perSeat:
		return combined, errors.New("it contradicts its heading about what the amount is for")
	}
	return combined, nil
}

// setBill sets the fields cost and billed of a contract's line, from an amount and what it pays
// for.
func (p *planner) setBill(l *line, c *column, amount value.Money, paidFor rate) error {
	if paidFor.perSeat {
		seats, err := strconv.ParseInt(l.values["seats"], 10, 64)
		if err != nil {
			return errors.New("it is the price of one seat, and the line has no number of seats; add that, or write the whole amount")
		}
		if amount, err = multiply(amount, seats); err != nil {
			return err
		}
		p.note("per-seat", c.heading, "", "the amounts in the column %q are for one seat, so the cost is that times the seats", c.heading)
	}
	billed := l.values["billed"]
	monthsPerBill := billedMonths()[billed]
	termMonths, _ := strconv.Atoi(l.values["term_months"])
	// A total without a period is unclear unless one bill, a year and the whole term may be the same.
	unclearTotal := paidFor.months == 0 && paidFor.total && c.rank >= 0 && len(p.costColumns) == 1 &&
		monthsPerBill != 0 && (monthsPerBill < 12 || termMonths > 12)
	switch {
	case paidFor.once && monthsPerBill != 0, paidFor.months != 0 && billed == "once":
		return fmt.Errorf("it does not fit a contract that is billed %s; correct one of the two", billed)
	case paidFor.once:
		billed = "once"
	case unclearTotal:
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

// bill is the amount of one bill, with its choice of the field billed.
type bill struct {
	amount value.Money
	billed string
}

// convertToBill turns an amount that pays for a number of months into the amount of one bill.
// monthsPerBill is 0 if the line does not say how often it is billed. It never rounds, since the
// yearly cost would then be wrong: if the amount does not divide evenly, it tries a bill for the
// amount's own period, and then for a year.
func (p *planner) convertToBill(l *line, c *column, amount value.Money, months, monthsPerBill int) (bill, error) {
	for _, n := range []int{monthsPerBill, months, 12} {
		product, err := multiply(amount, int64(n))
		if err != nil || billedEvery(n) == "" || product.Minor%int64(months) != 0 {
			continue
		}
		product.Minor /= int64(months)
		switch {
		case monthsPerBill != 0 && n != monthsPerBill:
			l.addProblem(p.columnFor["billed"], "uneven", fmt.Errorf("%s does not divide into equal bills, so it is recorded as billed %s", amount, billedEvery(n)))
		case n != months:
			p.note("per-bill", c.heading, "", "the amounts in the column %q are converted to what one bill is", c.heading)
		}
		return bill{product, billedEvery(n)}, nil
	}
	return bill{}, errors.New("it does not divide into equal bills; write the amount of one bill")
}

// multiply returns m times n, or an error if that is more than the register stores.
func multiply(m value.Money, n int64) (value.Money, error) {
	const maxMinor = 1e15 - 1
	if n != 0 && max(m.Minor, -m.Minor) > maxMinor/n {
		return m, errors.New("the amount is too large")
	}
	m.Minor *= n
	return m, nil
}

// dropMerged removes from a line the amounts and numbers of seats that it shares with other lines
// in one merged cell. The first of those lines is not marked as merged, so dropMerged also looks at
// the next line, which may be nil.
func (p *planner) dropMerged(l, next *line) {
	for _, c := range p.columns {
		isSummable := c.field.Type == book.Money || c.key == "seats"
		if !isSummable || c.rate.perSeat || l.values[c.key] == "" {
			continue
		}
		continuation := l // the line into which the cell of the line above it extends
		if !l.Cell(c.index).Merged {
			continuation = next
		}
		if continuation == nil || !continuation.Cell(c.index).Merged || p.isSeatOfLineAbove(continuation) {
			continue
		}
		delete(l.values, c.key)
		l.addProblem(c, "merged", errors.New("the cell is merged over several lines, so it may be their sum; give each line its own"))
	}
}

// isSeatOfLineAbove reports whether a line shares its name and seats with the licence above it, and
// adds only who has a seat.
func (p *planner) isSeatOfLineAbove(l *line) bool {
	seats := p.cell(l.Line, "seats")
	isNotSeatLine := p.columnFor[asSeatHolder] == nil || !p.cell(l.Line, "name").Merged
	if isNotSeatLine || !seats.Merged || seats.Text == "1" {
		return false
	}
	hasOwnLicenceCell := slices.ContainsFunc(p.columns, func(c *column) bool {
		cell := l.Cell(c.index)
		return p.describesLicence(c) && cell.Text != "" && !cell.Merged
	})
	return !hasOwnLicenceCell
}
