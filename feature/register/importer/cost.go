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

// billedMonths is the time between two bills, by the choice of the field billed.
func billedMonths() map[string]int {
	return map[string]int{"monthly": 1, "quarterly": 3, "half-yearly": 6, "yearly": 12}
}

// billedEvery is the choice of the field billed for a number of months, or empty.
func billedEvery(months int) string {
	for choice, n := range billedMonths() {
		if n == months {
			return choice
		}
	}
	return ""
}

// rankCosts orders the columns with a contract's cost by how much their headings say.
func (p *planner) rankCosts() {
	costs := slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return c.target != "cost" || c.rank < 0 || c.rank >= lastResort })
	hasTotal := slices.ContainsFunc(costs, func(c *column) bool { return c.rate.total })
	for _, c := range costs {
		if hasTotal && !c.rate.total && hasAny(words(c.heading), "price preis") {
			c.rate.perSeat = true
		}
		switch r := c.rate; {
		case r.months == 0 && !r.once && !r.perSeat && !r.total && p.hasTarget("billed"): // it is what one bill is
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

// readCost makes the cost of a line that of one bill for all its seats, or reports why it cannot.
func (p *planner) readCost(l *line) {
	i := slices.IndexFunc(p.costs, func(c *column) bool {
		return l.values[c.key] != "" && c.role == "" || !isPlaceholder(l.Cell(c.at).Text)
	})
	if i < 0 || l.values[p.costs[i].key] == "" {
		return
	}
	c := p.costs[i]
	r, err := c.rateIn(l)
	if err == nil && r == (rate{}) {
		l.values["cost"] = l.values[c.key]
		return
	}
	amount, unreadable := value.ParseMoney(l.values[c.key])
	delete(l.values, "cost")
	switch {
	case unreadable != nil: // it is a problem already
		return
	case err != nil:
	case p.table.Name == book.Contracts:
		err = p.setBill(l, c, amount, r)
	case r.months != 0:
		err = errors.New("it is paid again and again, and the cost of a component is its purchase price; import it as a contract")
	default:
		l.values["cost"] = amount.String()
	}
	if err != nil {
		l.problem(c, "rate", err)
	}
}

// rateIn joins what the heading and a line's cell say. It is zero where they say nothing.
func (c *column) rateIn(l *line) (rate, error) {
	var own rate
	if _, tail := splitRate(l.Cell(c.at)); tail != "" {
		own = rateOf(tail)
	}
	r := rate{months: cmp.Or(own.months, c.rate.months), once: own.once || c.rate.once, perSeat: own.perSeat || c.rate.perSeat, total: c.rate.total}
	switch {
	case c.rate.unusable:
		return r, unclearRate()
	case c.rate.months != 0 && r.months != c.rate.months, r.once && r.months != 0, own.total && c.rate.perSeat:
		return r, errors.New("it contradicts its heading about what the amount is for")
	}
	return r, nil
}

// setBill gives a contract the cost and the billing that follow from an amount and its rate.
func (p *planner) setBill(l *line, c *column, amount value.Money, r rate) error {
	if r.perSeat {
		seats, err := strconv.ParseInt(l.values["seats"], 10, 64)
		if err != nil {
			return errors.New("it is the price of one seat, and the line has no number of seats; add that, or write the whole amount")
		}
		if amount, err = times(amount, seats); err != nil {
			return err
		}
		p.note("per-seat", c.heading, "", "the amounts in the column %q are for one seat, so the cost is that times the seats", c.heading)
	}
	billed := l.values["billed"]
	every := billedMonths()[billed]
	term, _ := strconv.Atoi(l.values["term_months"])
	switch {
	case r.once && every != 0, r.months != 0 && billed == "once":
		return fmt.Errorf("it does not fit a contract that is billed %s; correct one of the two", billed)
	case r.once:
		billed = "once"
	case r.months == 0 && r.total && c.rank >= 0 && len(p.costs) == 1 && every != 0 && (every < 12 || term > 12):
		return fmt.Errorf("a total may be that of one bill, of a year or of the term; if it is that of one bill, add --map %s", mapArgument(c.heading, "cost"))
	case r.months != 0 && r.months != every:
		bill, err := p.convert(l, c, amount, r.months, every)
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

// bill is an amount with its choice of the field billed.
type bill struct {
	amount value.Money
	billed string
}

// convert turns an amount that pays for months into the amount of one bill. every is the number of
// months between two bills, or 0 if the line does not say. It never rounds, since the cost a year
// would then be wrong.
func (p *planner) convert(l *line, c *column, amount value.Money, months, every int) (bill, error) {
	for _, n := range []int{every, months, 12} {
		product, err := times(amount, int64(n))
		if err != nil || billedEvery(n) == "" || product.Minor%int64(months) != 0 {
			continue
		}
		product.Minor /= int64(months)
		switch {
		case every != 0 && n != every:
			l.problem(p.column["billed"], "uneven", fmt.Errorf("%s does not divide into equal bills, so it is recorded as billed %s", amount, billedEvery(n)))
		case n != months:
			p.note("per-bill", c.heading, "", "the amounts in the column %q are converted to what one bill is", c.heading)
		}
		return bill{product, billedEvery(n)}, nil
	}
	return bill{}, errors.New("it does not divide into equal bills; write the amount of one bill")
}

// times keeps an amount within what the register stores.
func times(m value.Money, n int64) (value.Money, error) {
	const most = 1e15 - 1
	if n != 0 && max(m.Minor, -m.Minor) > most/n {
		return m, errors.New("the amount is too large")
	}
	m.Minor *= n
	return m, nil
}

// dropMerged takes out the amounts and numbers of seats that several lines share in one merged
// cell. The first of those lines is not marked as merged, so it looks at next too, which may be nil.
func (p *planner) dropMerged(l, next *line) {
	for _, c := range p.columns {
		if c.field.Type != book.Money && c.key != "seats" || c.rate.perSeat || l.values[c.key] == "" {
			continue
		}
		below := l
		if !l.Cell(c.at).Merged {
			below = next
		}
		if below == nil || !below.Cell(c.at).Merged || p.isSeatOfLineAbove(below) {
			continue
		}
		delete(l.values, c.key)
		l.problem(c, "merged", errors.New("the cell is merged over several lines, so it may be their sum; give each line its own"))
	}
}

// isSeatOfLineAbove tells whether a line shares its name and seats with the licence above it, and
// adds only who has a seat.
func (p *planner) isSeatOfLineAbove(l *line) bool {
	seats := p.cell(l.Line, "seats")
	return p.column[asSeatHolder] != nil && p.cell(l.Line, "name").Merged && seats.Merged && seats.Text != "1" &&
		!slices.ContainsFunc(p.columns, func(c *column) bool { return p.describesLicence(c) && l.Cell(c.at).Text != "" && !l.Cell(c.at).Merged })
}
