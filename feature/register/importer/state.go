package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/value"
)

const inUse, inStock = "in use", "in stock"

// takeFromStock gives the state "in use" to a component that a line calls stock and gives a holder,
// as Snipe-IT does with "Ready to Deploy". An export's unchanged line stays as it is.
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

// reconcile takes out of a group's values what would undo a loan, or put into stock what somebody has.
func (p *planner) reconcile(g *group) {
	switch p.table.Name {
	case book.Loans:
		p.keepLoan(g)
	case book.Components:
		p.endWarrantyOfRow(g)
		if loan := p.openLoans()[g.row.ID]; loan != nil {
			p.keepLent(g, loan)
			return
		}
		for _, l := range g.lines {
			p.takeFromStock(l, g.values, g.row)
		}
		if g.values["state"] != inStock || g.row.Get("state") == inStock {
			return
		}
		if holder := p.book.First(g.row, "holder"); holder != nil {
			p.refuse(g, "state", "has-holder", fmt.Errorf("%.60q has it, so it is not in stock; if it is back, first run warren register set components %s holder=", holder.Name(), g.row.ID))
		}
	}
}

// componentStates are those that a loan gives its component, by the state of the loan.
func componentStates() map[string]string {
	return map[string]string{"approved": "reserved", "shipped": inUse, "received": inUse, "returned": "to wipe"}
}

// openLoans has the loans that keep a component out of stock, by the component.
func (p *planner) openLoans() map[book.ID]*book.Row {
	if p.loans == nil {
		p.loans = map[book.ID]*book.Row{}
		states := componentStates()
		for loan := range p.book.Rows(book.Loans) {
			if c := p.book.First(loan, "component"); c != nil && c.Customer == loan.Customer && states[loan.Get("state")] != "" {
				p.loans[c.ID] = loan
			}
		}
	}
	return p.loans
}

// keepLent lets a file change the state and the holder of a lent component only to those of its loan.
func (p *planner) keepLent(g *group, loan *book.Row) {
	state := loan.Get("state")
	ofLoan := map[string]string{"state": componentStates()[state], "loan": loan.ID.String()}
	if state != "returned" {
		ofLoan["holder"] = loan.Get("person")
	}
	for _, key := range []string{"state", "holder", "loan"} {
		if text := g.values[key]; text != "" && text != g.row.Get(key) && text != ofLoan[key] {
			p.refuse(g, key, "on-loan", fmt.Errorf("the loan %.60q is %s, and decides the %s; end it first with warren loans", loan.Name(), state, key))
		}
	}
}

// keepLoan does not let a file change a loan that has come to its state by a step, which has
// recorded the day and moved the component too.
func (p *planner) keepLoan(g *group) {
	state := g.row.Get("state")
	if state == "" || g.row.Get(state) == "" {
		return
	}
	for _, key := range []string{"state", "person", "component"} {
		if text, had := g.values[key], g.row.Get(key); text != "" && had != "" && text != had {
			p.refuse(g, key, "on-loan", fmt.Errorf("the loan has been %s since %s; take its next step with warren loans", state, g.row.Get(state)))
		}
	}
}

// refuse makes a problem of the cell that has given a group a value.
func (p *planner) refuse(g *group, key, code string, err error) {
	delete(g.values, key)
	candidates := []*column{p.column[key]}
	if key == "holder" {
		candidates = append(slices.Clone(p.holders), p.column[asLastName], p.column[asFirstName])
	}
	for _, l := range g.lines {
		for _, c := range candidates {
			if c != nil && l.Cell(c.at).Text != "" {
				l.problem(c, code, err)
				return
			}
		}
	}
}

// endWarranty works out the end of a warranty from its length, and its start or the day of the
// purchase. It tells whether that day is missing.
func (p *planner) endWarranty(values map[string]string, bought string) (lacksStart bool) {
	c := p.column[asWarrantyLength]
	if c == nil || values["warranty_ends"] != "" {
		return false
	}
	length, err := value.ParsePeriod(values[c.key])
	if err != nil || length == (value.Period{}) {
		return false
	}
	var begins string
	if start := p.column[asWarrantyStart]; start != nil {
		begins = values[start.key]
	}
	day, err := value.ParseDate(cmp.Or(begins, values["bought"], bought))
	if err != nil {
		return true
	}
	values["warranty_ends"] = due.LastDay(day, length).String()
	return false
}

// endWarrantyOfRow is endWarranty with the day of the purchase that the register has.
func (p *planner) endWarrantyOfRow(g *group) {
	if !p.endWarranty(g.values, g.row.Get("bought")) || g.row.Get("warranty_ends") != "" {
		return
	}
	c := p.column[asWarrantyLength]
	i := slices.IndexFunc(g.lines, func(l *line) bool { return l.Cell(c.at).Text != "" })
	g.lines[i].problem(c, "no-start", errors.New("the end of the warranty cannot be worked out without a purchase date; add one"))
}
