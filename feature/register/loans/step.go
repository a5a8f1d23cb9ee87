package loans

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/node/fault"
)

// The states of a loan. A loan also has a field named after each state, which holds the day on
// which the loan reached that state.
const (
	loanRequested = "requested"
	loanApproved  = "approved"
	loanDeclined  = "declined"
	loanShipped   = "shipped"
	loanReceived  = "received"
	loanReturned  = "returned"
	loanWiped     = "wiped"
	stateLost     = "lost"
)

// DefaultName returns the name for a loan that nobody has named.
func DefaultName(id book.ID) string { return "Loan " + id.String()[1:7] }

// stateOf returns a loan's state. A loan that was entered or imported without a state counts as
// requested.
func stateOf(loan *book.Row) string { return cmp.Or(loan.Get("state"), loanRequested) }

// isOpen reports whether a loan can still take a step.
func isOpen(loan *book.Row) bool {
	return !slices.Contains([]string{loanDeclined, loanWiped, stateLost}, stateOf(loan))
}

// IsOut reports whether a loan's machine is on its way to the borrower, or with them.
func IsOut(loan *book.Row) bool { return stateOf(loan) == loanShipped || stateOf(loan) == loanReceived }

// ComponentState returns the state that a component has while its loan is in loanState. It returns
// "" if such a loan does not keep the component out of stock.
func ComponentState(loanState string) string {
	switch loanState {
	case loanApproved:
		return componentReserved
	case loanShipped, loanReceived:
		return componentInUse
	case loanReturned:
		return componentToWipe
	}
	return ""
}

// transition describes a step: a loan in one of the states in from moves to the state to.
type transition struct {
	from []string
	to   string
}

func transitionOf(step string) (t transition, known bool) {
	t, known = map[string]transition{
		"request": {nil, loanRequested},
		"approve": {[]string{loanRequested}, loanApproved},
		"decline": {[]string{loanRequested, loanApproved}, loanDeclined},
		"ship":    {[]string{loanApproved, loanShipped}, loanShipped},
		"receive": {[]string{loanShipped}, loanReceived},
		"return":  {[]string{loanShipped, loanReceived}, loanReturned},
		"wiped":   {[]string{loanReturned}, loanWiped},
	}[step]
	return t, known
}

// Step implements LoanService. It creates a loan, or moves a loan to its next state.
func (s service) Step(ctx context.Context, req *registerv1.LoanStepRequest) (*registerv1.LoanStepResponse, error) {
	t, known := transitionOf(req.GetStep())
	if !known {
		return nil, fault.New(fault.Invalid, "a loan has no step %.40q", req.GetStep()).Try("request, approve, decline, ship, receive, return or wiped")
	}

	const maxAttempts = 10
	for attempt := 1; ; attempt++ {
		q, err := s.newRequest(ctx, req.GetCustomer())
		if err != nil {
			return nil, err
		}
		response, err := q.takeStep(ctx, t, req)
		// A simultaneous approval may have taken the component. The next attempt then picks another
		// component, or reports who has this one.
		lostRace := t.to == loanApproved && errors.As(err, new(*store.Conflict))
		if !lostRace || attempt == maxAttempts {
			return response, err
		}
	}
}

// takeStep moves a loan and its component to their next states, in one change of the register.
func (q request) takeStep(ctx context.Context, t transition, req *registerv1.LoanStepRequest) (*registerv1.LoanStepResponse, error) {
	// values collects the loan's new fields.
	values, err := q.parseValues(req.GetValues())
	if err != nil {
		return nil, err
	}

	var loan *book.Row
	if t.to == loanRequested {
		loan, err = q.newLoan(req.GetName(), values)
	} else {
		loan, err = q.findLoan(req.GetName(), t)
	}
	if err != nil {
		return nil, err
	}
	if err := store.CheckMayWrite(q.Rights, loan.Customer); err != nil {
		return nil, err
	}

	values["state"] = t.to
	if stateOf(loan) != t.to || loan.Get(t.to) == "" { // a repeated shipment keeps its first day
		values[t.to] = q.today.String()
	}

	if err := q.checkDueDate(loan, values); err != nil {
		return nil, err
	}

	response := &registerv1.LoanStepResponse{Freshness: q.Freshness}
	// An approval chooses the component, and a shipment creates the invite.
	component := q.lentComponent(loan)
	switch t.to {
	case loanApproved:
		component, err = q.chooseComponent(loan, req.GetComponent())
		if err != nil {
			return nil, err
		}
		values["component"] = component.ID.String()
	case loanShipped:
		if err := q.checkShippable(loan, component); err != nil {
			return nil, err
		}
		if err := q.createInvite(ctx, loan, inviteTags(component, req.GetTags()), req, values, response); err != nil {
			return nil, err
		}
	}

	// Write the loan and its component together.
	loanEdit := loan.Set(values)
	edits := []book.Edit{loanEdit}
	if component != nil {
		edits = append(edits, q.componentEdit(component, loan, cmp.Or(ComponentState(t.to), componentInStock)))
	}
	if _, err := q.register.Write(ctx, store.Change{Cause: "loan", Edits: edits}); err != nil {
		return nil, err // nobody has seen a new invite's link, so the invite cannot be used
	}

	// Cancel the invite of an earlier shipment. loan still has its fields from before this step.
	if (t.to == loanReturned || t.to == loanShipped) && q.hasUnusedInvite(loan) {
		if err := q.cancelInvite(ctx, loan); err != nil {
			response.InviteLeft = loan.Get("invite")
		}
	}

	if t.to == loanShipped {
		q.tagMember(ctx, component, response)
	}
	// A wipe does not revoke the machine, so the response names the member that remains.
	if t.to == loanWiped && component != nil {
		response.MemberLeft = component.Facts.GetName()
	}

	edited := *loan
	edited.Fields = loanEdit.Fields
	response.Loan = q.loanMessage(cmp.Or(q.register.NewestRow(loan.ID), &edited), newStaffIndex(q.Book))
	return response, nil
}

// checkDueDate returns an error if the loan's due date has passed, and the step either sets that
// date or ships the loan for the first time. values holds the loan's new fields.
func (q request) checkDueDate(loan *book.Row, values map[string]string) error {
	due := loan.With(values).Date("due")
	isChanged := due != loan.Date("due")
	if due != 0 && due < q.today && (isChanged || values[loanShipped] != "") {
		return fault.New(fault.Invalid, "the due date %s has passed", due).Try("a later --due").Says(fault.DuePassed, due.String())
	}
	return nil
}

// checkShippable refuses to ship a component that is no longer available to the loan. The component
// may be nil.
func (q request) checkShippable(loan, component *book.Row) error {
	if component == nil || isUnusable(component) {
		return fault.New(fault.Conflict, "the component of %.100q is gone, lent otherwise, retired or in repair", loan.Name()).Try("warren loans decline %s, and a new request", loan.ID).
			Says(fault.NotInStock, loan.Name())
	}
	if isHeldByAnother(component, loan) {
		return q.heldError(component).Try("warren loans decline %s, and a new request", loan.ID)
	}
	return nil
}

// lentComponent returns the component that a loan has taken out of stock, or nil. A loan that is
// only requested has taken none. The result is also nil if the component belongs to another open
// loan, which can happen when loans are entered by hand or imported.
func (q request) lentComponent(loan *book.Row) *book.Row {
	component := q.FirstLinked(loan, "component")
	if component == nil || component.Customer != loan.Customer || stateOf(loan) == loanRequested {
		return nil
	}
	if other := q.FirstLinked(component, "loan"); other != nil && other != loan && isOpen(other) {
		return nil
	}
	return component
}

// isHeldByAnother reports whether a component has a holder other than the loan's borrower.
func isHeldByAnother(component, loan *book.Row) bool {
	holder := component.Get("holder")
	return holder != "" && holder != loan.Get("person")
}

// heldError returns an error that says who holds a component. The caller adds the hint.
func (q request) heldError(component *book.Row) *fault.Error {
	holder := "a person who was removed"
	if person := q.FirstLinked(component, "holder"); person != nil {
		holder = fmt.Sprintf("%.100q", person.Name())
	}
	return fault.New(fault.Conflict, "%.100q is not in stock: %s holds it", component.Name(), holder).Says(fault.NotInStock, component.Name())
}

func isUnusable(component *book.Row) bool {
	return slices.Contains([]string{"retired", "in repair", stateLost}, component.Get("state"))
}

// parseValues parses the fields that a person has typed with a step, and returns them in their
// stored form. It leaves out empty values, and rejects fields that a step may not set.
func (q request) parseValues(typed map[string]string) (map[string]string, error) {
	values := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(typed)) {
		if !slices.Contains([]string{"due", "method", "tracking", "address", "note"}, key) {
			return nil, fault.New(fault.Invalid, "a step cannot set %.60q", key).Try("warren register set loans")
		}
		field, _ := q.Table(book.Loans).Field(key)
		stored, err := field.Parse(typed[key])
		if err != nil {
			return nil, fault.New(fault.Invalid, "%.60q cannot be the %s: %w", typed[key], key, err).Says(fault.BadValue, typed[key])
		}
		if stored != "" {
			values[key] = stored
		}
	}
	return values, nil
}

// newLoan returns an empty row for a new loan to the named person. It adds the fields "name" and
// "person" to values.
func (q request) newLoan(personName string, values map[string]string) (*book.Row, error) {
	person, err := q.Find(q.scope, book.People, personName)
	if err != nil {
		return nil, err
	}
	if pending := q.pendingRequestOf(person); pending != nil {
		return nil, fault.New(fault.Conflict, "a request of %.100q waits already", person.Name()).Try("warren loans approve %s", pending.ID).
			Says(fault.RequestWaits, person.Name())
	}

	loan := book.NewRow(book.Loans, person.Customer)
	values["name"] = DefaultName(loan.ID)
	values["person"] = person.ID.String()
	return loan, nil
}

// findLoan returns the loan that name refers to and that can make the transition t. It fails unless
// there is exactly one such loan.
func (q request) findLoan(name string, t transition) (*book.Row, error) {
	named, err := q.loansNamed(name)
	if err != nil {
		return nil, err
	}

	ready := slices.DeleteFunc(slices.Clone(named), func(loan *book.Row) bool { return !slices.Contains(t.from, stateOf(loan)) })
	switch {
	case len(named) == 0:
		return nil, fault.New(fault.NotFound, "there is no open loan of %.100q", name).Try("warren loans").Says(fault.Gone)
	case len(ready) == 0:
		return nil, fault.New(fault.Conflict, "%.100q is %s, and only a loan that is %s can be %s", named[0].Name(), stateOf(named[0]), strings.Join(t.from, " or "), t.to).
			Try("warren register show loans %s", named[0].ID).Says(fault.ChangedSinceShown)
	case len(ready) > 1:
		var ids []string
		for _, loan := range ready {
			ids = append(ids, loan.ID.String())
		}
		return nil, fault.New(fault.Invalid, "%.100q has %d such loans", name, len(ready)).Try("one of their IDs: %s", fault.FirstNames(ids))
	}
	return ready[0], nil
}

// loansNamed returns the loans that name refers to. It first looks for a loan with that name, then
// for a person's open loans, and then for a component's open loans.
func (q request) loansNamed(name string) (loans []*book.Row, _ error) {
	for _, table := range []string{book.Loans, book.People, book.Components} {
		row, err := q.Find(q.scope, table, name)
		if fault.KindOf(err) == fault.NotFound {
			continue
		}
		if err != nil {
			return nil, err
		}

		if table == book.Loans {
			loans = append(loans, row)
		}
		for _, link := range q.Backlinks(row) {
			fromLoan := link.Row.Table == book.Loans && (link.Key == "person" || link.Key == "component")
			if fromLoan && isOpen(link.Row) && q.scope.Has(link.Row.Customer) {
				loans = append(loans, link.Row)
			}
		}
		if len(loans) > 0 {
			break
		}
	}
	return loans, nil
}

// chooseComponent returns the component that an approval reserves. That is the component with the
// given name. If name is empty, it is the component that the loan asks for, or else the first
// laptop in the stock of the loan's customer.
func (q request) chooseComponent(loan *book.Row, name string) (*book.Row, error) {
	if q.FirstLinked(loan, "person") == nil {
		return nil, fault.New(fault.Conflict, "%.100q is for nobody", loan.Name()).Try("warren register set loans %s person=NAME", loan.ID)
	}

	customer := book.ScopeOf(loan.Customer)
	name = cmp.Or(name, loan.Get("component"))
	if name == "" {
		if stock := sortAndLimit(q.availableStock(customer), rankLaptopsFirst); len(stock) > 0 && isLaptop(stock[0]) == yes {
			return stock[0], nil
		}
		return nil, fault.New(fault.Conflict, "no laptop is in stock").Because("no-stock").
			Try("--component for another kind, or warren register set components name=NAME kind=laptop 'state=in stock'").Says(fault.NoStock)
	}

	c, err := q.Find(customer, book.Components, name)
	if err != nil {
		return nil, err
	}
	switch other := q.activeLoanOf(c); {
	case c.Facts.GetPrivate():
		return nil, fault.New(fault.Conflict, "%.100q is a private machine, which the firm cannot lend", c.Name()).Try("warren loans stock").
			Says(fault.NotInStock, c.Name())
	case other != nil:
		return nil, fault.New(fault.Conflict, "%.100q is not in stock: %.100q has it, and is %s", c.Name(), other.Name(), stateOf(other)).Try("warren loans stock").
			Says(fault.NotInStock, c.Name())
	case isHeldByAnother(c, loan):
		return nil, q.heldError(c).Try("warren loans stock, or once it is back: warren register set components %s holder=", c.ID)
	case c.Get("state") != componentInStock:
		return nil, fault.New(fault.Conflict, "%.100q is not in stock: its state is %.40q", c.Name(), cmp.Or(c.Get("state"), "unknown")).Try("warren loans stock").
			Says(fault.NotInStock, c.Name())
	}
	return c, nil
}

// componentEdit returns the edit that moves a loan's component to a state, and sets the component's
// holder and loan to match. The edit also records the device that joined with the loan's invite, so
// that the component stays linked to the device after the loan.
//
// A component that was retired, lost or sent for repair meanwhile keeps its state. A component that
// was given to somebody else keeps its state and its holder.
func (q request) componentEdit(component, loan *book.Row, state string) book.Edit {
	values := map[string]string{"state": state, "loan": loan.ID.String(), "holder": loan.Get("person")}
	if state == componentToWipe || state == componentInStock {
		values["holder"] = ""
	}
	if state == componentInStock {
		values["loan"] = ""
	}

	if isUnusable(component) {
		delete(values, "state")
	}
	if isHeldByAnother(component, loan) {
		delete(values, "state")
		delete(values, "holder")
	}

	if device := q.joinedDevice(loan); device != "" {
		values["device"] = device
	}
	return component.Set(values)
}
