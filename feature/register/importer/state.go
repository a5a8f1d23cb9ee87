package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/loans"
	"warren/feature/register/value"
)

const inUse, inStock = "in use", "in stock"

// takeFromStock sets the state in values to "in use" if the component is in stock although the line
// gives it a holder, as Snipe-IT does with "Ready to Deploy". stored is the component's row, or
// nil. An unchanged line of an export stays as it is.
func (p *planner) takeFromStock(l *line, values map[string]string, stored *book.Row) {
	state := values["state"]
	if state == "" && stored != nil {
		state = stored.Get("state")
	}
	unchanged := l.row != nil && l.row.Get("state") == inStock && l.row.Get("holder") == values["holder"]
	if state == inStock && l.hasHolder && !unchanged {
		values["state"] = inUse
		p.note("held-stock", p.headingOf("state"), "", "components with a holder, such as that of line %d, are in use and not in stock", l.Number)
	}
}

// reconcile compares a group's values with its stored row. It removes the values that would undo a
// loan, or would put into stock a component that somebody has, and completes the end of a warranty.
func (p *planner) reconcile(g *group) {
	switch p.table.Name {
	case book.Loans:
		p.protectLoan(g)
	case book.Components:
		p.deriveWarrantyEndOfRow(g)
		if loan := p.openLoans()[g.row.ID]; loan != nil {
			p.protectLentComponent(g, loan)
			return
		}
		for _, l := range g.lines {
			p.takeFromStock(l, g.values, g.row)
		}
		if g.values["state"] != inStock || g.row.Get("state") == inStock {
			return
		}
		if holder := p.book.First(g.row, "holder"); holder != nil {
			p.refuseValue(g, "state", "has-holder", fmt.Errorf("%.60q has it, so it is not in stock; if it is back, first run warren register set components %s holder=", holder.Name(), g.row.ID))
		}
	}
}

// openLoans returns the loans that keep a component out of stock, by the component's ID.
func (p *planner) openLoans() map[book.ID]*book.Row {
	if p.loanByComponent == nil {
		p.loanByComponent = map[book.ID]*book.Row{}
		for loan := range p.book.Rows(book.Loans) {
			if c := p.book.First(loan, "component"); c != nil && c.Customer == loan.Customer && loans.ComponentState(loan.Get("state")) != "" {
				p.loanByComponent[c.ID] = loan
			}
		}
	}
	return p.loanByComponent
}

// protectLentComponent lets a file change the state, the holder and the loan of a lent component
// only to the values that its loan implies.
func (p *planner) protectLentComponent(g *group, loan *book.Row) {
	state := loan.Get("state")
	ofLoan := map[string]string{"state": loans.ComponentState(state), "loan": loan.ID.String()}
	if state != "returned" {
		ofLoan["holder"] = loan.Get("person")
	}
	for _, key := range []string{"state", "holder", "loan"} {
		if text := g.values[key]; text != "" && text != g.row.Get(key) && text != ofLoan[key] {
			p.refuseValue(g, key, "on-loan", fmt.Errorf("the loan %.60q is %s, and decides the %s; end it first with warren loans", loan.Name(), state, key))
		}
	}
}

// protectLoan does not let a file change the state, the person or the component of a loan that has
// reached its state by a step of warren loans. Such a step has recorded its day in the field that
// is named like the state, and has changed the component too.
func (p *planner) protectLoan(g *group) {
	state := g.row.Get("state")
	if state == "" || g.row.Get(state) == "" {
		return
	}
	for _, key := range []string{"state", "person", "component"} {
		if text, stored := g.values[key], g.row.Get(key); text != "" && stored != "" && text != stored {
			p.refuseValue(g, key, "on-loan", fmt.Errorf("the loan has been %s since %s; take its next step with warren loans", state, g.row.Get(state)))
		}
	}
}

// refuseValue removes a value from a group, and adds a problem for the cell that the value came
// from.
func (p *planner) refuseValue(g *group, key, code string, err error) {
	delete(g.values, key)
	candidates := []*column{p.columnFor[key]}
	if key == "holder" {
		candidates = append(slices.Clone(p.holderColumns), p.columnFor[asLastName], p.columnFor[asFirstName])
	}
	for _, l := range g.lines {
		for _, c := range candidates {
			if c != nil && l.Cell(c.index).Text != "" {
				l.addProblem(c, code, err)
				return
			}
		}
	}
}

// deriveWarrantyEnd sets warranty_ends in values from the warranty's length and its first day. That
// day is the warranty's start, or else the purchase date in values, or else storedBought. It
// returns true if there is a length but no such day.
func (p *planner) deriveWarrantyEnd(values map[string]string, storedBought string) (lacksStart bool) {
	c := p.columnFor[asWarrantyLength]
	if c == nil || values["warranty_ends"] != "" {
		return false
	}
	length, err := value.ParsePeriod(values[c.key])
	if err != nil || length == (value.Period{}) {
		return false
	}
	var begins string
	if start := p.columnFor[asWarrantyStart]; start != nil {
		begins = values[start.key]
	}
	day, err := value.ParseDate(cmp.Or(begins, values["bought"], storedBought))
	if err != nil {
		return true
	}
	values["warranty_ends"] = due.LastDay(day, length).String()
	return false
}

// deriveWarrantyEndOfRow calls deriveWarrantyEnd with the purchase date of the stored row, and adds
// a problem if the end of the warranty stays unknown.
func (p *planner) deriveWarrantyEndOfRow(g *group) {
	lacksStart := p.deriveWarrantyEnd(g.values, g.row.Get("bought"))
	if !lacksStart || g.row.Get("warranty_ends") != "" {
		return
	}
	c := p.columnFor[asWarrantyLength]
	i := slices.IndexFunc(g.lines, func(l *line) bool { return l.Cell(c.index).Text != "" })
	g.lines[i].addProblem(c, "no-start", errors.New("the end of the warranty cannot be worked out without a purchase date; add one"))
}
