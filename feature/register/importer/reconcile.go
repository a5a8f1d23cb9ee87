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

// These are two choices of a component's field "state".
const inUse, inStock = "in use", "in stock"

// markInUseIfHeld changes the state in values from "in stock" to "in use" if the line names a
// holder. Snipe-IT, for example, exports components that have a holder as "Ready to Deploy". stored
// is the component's row, or nil; its state applies if values has none. An unchanged line of an
// export is left alone.
func (p *planner) markInUseIfHeld(l *line, values map[string]string, stored *book.Row) {
	state := values["state"]
	if state == "" && stored != nil {
		state = stored.Get("state")
	}

	unchanged := l.rowByID != nil && l.rowByID.Get("state") == inStock && l.rowByID.Get("holder") == values["holder"]
	if state == inStock && l.hasHolder && !unchanged {
		values["state"] = inUse
		p.addNote("held-stock", p.headingOf("state"), "", "components with a holder, such as that of line %d, are in use and not in stock", l.Number)
	}
}

// reconcileWithRow checks a group's values against its stored row. It removes values that would
// undo a loan, or would put a component into stock while somebody holds it. It also works out the
// end of a component's warranty.
func (p *planner) reconcileWithRow(g *group) {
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
			p.markInUseIfHeld(l, g.values, g.row)
		}

		// Refuse to put a component into stock while its stored row has a holder.
		if g.values["state"] != inStock || g.row.Get("state") == inStock {
			return
		}
		if holder := p.book.FirstLinked(g.row, "holder"); holder != nil {
			p.refuseValue(g, "state", "has-holder", fmt.Errorf("%.60q has it, so it is not in stock; if it is back, first run warren register set components %s holder=", holder.Name(), g.row.ID))
		}
	}
}

// openLoans returns the loans that keep a component out of stock, keyed by the component's ID.
func (p *planner) openLoans() map[book.ID]*book.Row {
	if p.loanByComponent == nil {
		p.loanByComponent = map[book.ID]*book.Row{}
		for loan := range p.book.Rows(book.Loans) {
			if c := p.book.FirstLinked(loan, "component"); c != nil && c.Customer == loan.Customer && loans.ComponentState(loan.Get("state")) != "" {
				p.loanByComponent[c.ID] = loan
			}
		}
	}
	return p.loanByComponent
}

// protectLentComponent refuses changes to the state, the holder and the loan of a lent component,
// unless the new value is the one that the loan implies.
func (p *planner) protectLentComponent(g *group, loan *book.Row) {
	state := loan.Get("state")
	impliedByLoan := map[string]string{"state": loans.ComponentState(state), "loan": loan.ID.String()}
	if state != "returned" {
		impliedByLoan["holder"] = loan.Get("person")
	}

	for _, key := range []string{"state", "holder", "loan"} {
		if text := g.values[key]; text != "" && text != g.row.Get(key) && text != impliedByLoan[key] {
			p.refuseValue(g, key, "on-loan", fmt.Errorf("the loan %.60q is %s, and decides the %s; end it first with warren loans", loan.Name(), state, key))
		}
	}
}

// protectLoan refuses changes to the state, the person and the component of a loan whose state was
// set by the command "warren loans", because that command has changed the component too. Such a
// loan is recognised by a date in the field that has the same name as its state.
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
	candidates := []*column{p.columnByTarget[key]}
	if key == "holder" {
		candidates = append(slices.Clone(p.holderColumns), p.columnByTarget[targetLastName], p.columnByTarget[targetFirstName])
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

// deriveWarrantyEnd sets "warranty_ends" in values from the warranty's length and its first day.
// The first day is the warranty's start, or else the purchase date in values, or else
// storedPurchaseDate. lacksStart is true if values has a length but the first day is unknown.
func (p *planner) deriveWarrantyEnd(values map[string]string, storedPurchaseDate string) (lacksStart bool) {
	c := p.columnByTarget[roleWarrantyLength]
	if c == nil || values["warranty_ends"] != "" {
		return false
	}
	length, err := value.ParsePeriod(values[c.fieldKey])
	if err != nil || length == (value.Period{}) {
		return false
	}

	var warrantyStart string
	if startColumn := p.columnByTarget[roleWarrantyStart]; startColumn != nil {
		warrantyStart = values[startColumn.fieldKey]
	}
	firstDay, err := value.ParseDate(cmp.Or(warrantyStart, values["bought"], storedPurchaseDate))
	if err != nil {
		return true
	}

	values["warranty_ends"] = due.LastDay(firstDay, length).String()
	return false
}

// deriveWarrantyEndOfRow calls deriveWarrantyEnd with the purchase date of the stored row, and adds
// a problem if the end of the warranty stays unknown.
func (p *planner) deriveWarrantyEndOfRow(g *group) {
	lacksStart := p.deriveWarrantyEnd(g.values, g.row.Get("bought"))
	if !lacksStart || g.row.Get("warranty_ends") != "" {
		return
	}

	c := p.columnByTarget[roleWarrantyLength]
	i := slices.IndexFunc(g.lines, func(l *line) bool { return l.Cell(c.index).Text != "" })
	g.lines[i].addProblem(c, "no-start", errors.New("the end of the warranty cannot be worked out without a purchase date; add one"))
}
