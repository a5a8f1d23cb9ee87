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

// The states of a loan. Each is also the key of the field with the day on which the loan reached it.
const (
	requested = "requested"
	approved  = "approved"
	declined  = "declined"
	shipped   = "shipped"
	received  = "received"
	returned  = "returned"
	wiped     = "wiped"
	lost      = "lost"
)

// NameOf returns the name of a loan to which nobody has given one.
func NameOf(id book.ID) string { return "Loan " + id.String()[1:7] }

// stateOf returns a loan's state. A loan that was typed or imported without a state is a request.
func stateOf(loan *book.Row) string { return cmp.Or(loan.Get("state"), requested) }

// isOpen reports whether a loan can still take a step.
func isOpen(loan *book.Row) bool {
	return !slices.Contains([]string{declined, wiped, lost}, stateOf(loan))
}

// IsOut reports whether a loan's machine is on its way to the borrower, or with them.
func IsOut(loan *book.Row) bool { return stateOf(loan) == shipped || stateOf(loan) == received }

// ComponentState returns the state that a loan in the given state gives its component. It is empty
// where such a loan does not keep a component out of stock.
func ComponentState(loanState string) string {
	switch loanState {
	case approved:
		return componentReserved
	case shipped, received:
		return componentInUse
	case returned:
		return componentToWipe
	}
	return ""
}

// transition is the change of state that a step makes: from one of several states to another.
type transition struct {
	from []string
	to   string
}

func transitionOf(step string) (t transition, known bool) {
	t, known = map[string]transition{
		"request": {nil, requested},
		"approve": {[]string{requested}, approved},
		"decline": {[]string{requested, approved}, declined},
		"ship":    {[]string{approved, shipped}, shipped},
		"receive": {[]string{shipped}, received},
		"return":  {[]string{shipped, received}, returned},
		"wiped":   {[]string{returned}, wiped},
	}[step]
	return t, known
}

// Step implements LoanService.
func (s service) Step(ctx context.Context, req *registerv1.LoanStepRequest) (*registerv1.LoanStepResponse, error) {
	t, known := transitionOf(req.GetStep())
	if !known {
		return nil, fault.New(fault.Invalid, "a loan has no step %.40q", req.GetStep()).Try("request, approve, decline, ship, receive, return or wiped")
	}
	const maxAttempts = 10
	for attempt := 1; ; attempt++ {
		q, err := s.open(ctx, req.GetCustomer())
		if err != nil {
			return nil, err
		}
		response, err := q.takeStep(ctx, t, req)
		// If another approval has taken the component, the next attempt picks another one, or says who has it.
		lostRace := t.to == approved && errors.As(err, new(*store.Conflict))
		if !lostRace || attempt == maxAttempts {
			return response, err
		}
	}
}

// takeStep moves a loan and its component to their next states, in one change of the register.
func (q request) takeStep(ctx context.Context, t transition, req *registerv1.LoanStepRequest) (*registerv1.LoanStepResponse, error) {
	values, err := q.parseValues(req.GetValues())
	if err != nil {
		return nil, err
	}
	var loan *book.Row
	if t.to == requested {
		loan, err = q.newLoan(req.GetName(), values)
	} else {
		loan, err = q.findLoan(req.GetName(), t)
	}
	if err != nil {
		return nil, err
	}
	if err := store.MayWrite(q.Rights, loan.Customer); err != nil {
		return nil, err
	}
	values["state"] = t.to
	if stateOf(loan) != t.to || loan.Get(t.to) == "" { // a repeated shipment keeps its first day
		values[t.to] = q.today.String()
	}

	if err := q.checkDue(loan, values); err != nil {
		return nil, err
	}

	response := &registerv1.LoanStepResponse{Freshness: q.Freshness}
	component := q.lentComponent(loan)
	switch t.to {
	case approved:
		component, err = q.chooseComponent(loan, req.GetComponent())
		if err != nil {
			return nil, err
		}
		values["component"] = component.ID.String()
	case shipped:
		if err := q.checkShippable(loan, component); err != nil {
			return nil, err
		}
		if err := q.createInvite(ctx, loan, inviteTags(component, req.GetTags()), req, values, response); err != nil {
			return nil, err
		}
	}

	loanEdit := loan.Set(values)
	edits := []book.Edit{loanEdit}
	if component != nil {
		edits = append(edits, q.componentEdit(component, loan, cmp.Or(ComponentState(t.to), componentInStock)))
	}
	if _, err := q.register.Write(ctx, store.Change{Cause: "loan", Edits: edits}); err != nil {
		return nil, err // a new invite's link is shown to nobody, so it cannot be used
	}

	// loan still has its fields from before the step, so this is the invite of an earlier shipment.
	if (t.to == returned || t.to == shipped) && q.hasUnusedInvite(loan) {
		if err := q.cancelInvite(ctx, loan); err != nil {
			response.InviteLeft = loan.Get("invite")
		}
	}
	if t.to == shipped {
		q.tagMember(ctx, component, response)
	}
	if t.to == wiped && component != nil {
		response.MemberLeft = component.Facts.GetName()
	}
	edited := *loan
	edited.Fields = loanEdit.Fields
	response.Loan = q.loanMessage(cmp.Or(q.register.Newest(loan.ID), &edited), newStaff(q.Book))
	return response, nil
}

// checkDue refuses a due date that has passed, if a step sets it or ships the loan for the first time.
func (q request) checkDue(loan *book.Row, values map[string]string) error {
	due := loan.With(values).Date("due")
	isSet := due != loan.Date("due")
	if due != 0 && due < q.today && (isSet || values[shipped] != "") {
		return fault.New(fault.Invalid, "the due date %s has passed", due).Try("a later --due").Says(fault.DuePassed, due.String())
	}
	return nil
}

// checkShippable refuses to ship a component that is no longer available to the loan. The component
// may be nil.
func (q request) checkShippable(loan, component *book.Row) error {
	if component == nil || isUnusable(component) {
		return fault.New(fault.Conflict, "the component of %.100q is gone, lent otherwise, retired or in repair", loan.Name()).Try("warren loans decline %s, and a new request", loan.ID)
	}
	if heldByAnother(component, loan) {
		return q.heldError(component).Try("warren loans decline %s, and a new request", loan.ID)
	}
	return nil
}

// lentComponent returns the component that a loan has taken, or nil. A request has taken none. Neither
// has a loan that was typed or imported for a component which another open loan has.
func (q request) lentComponent(loan *book.Row) *book.Row {
	component := q.First(loan, "component")
	if component == nil || component.Customer != loan.Customer || stateOf(loan) == requested {
		return nil
	}
	if other := q.First(component, "loan"); other != nil && other != loan && isOpen(other) {
		return nil
	}
	return component
}

// heldByAnother reports whether a component has a holder who is not the loan's person.
func heldByAnother(component, loan *book.Row) bool {
	holder := component.Get("holder")
	return holder != "" && holder != loan.Get("person")
}

// heldError says who holds a component. The caller adds what to do.
func (q request) heldError(component *book.Row) *fault.Error {
	holder := "a person who was removed"
	if person := q.First(component, "holder"); person != nil {
		holder = fmt.Sprintf("%.100q", person.Name())
	}
	return fault.New(fault.Conflict, "%.100q is not in stock: %s holds it", component.Name(), holder)
}

func isUnusable(component *book.Row) bool {
	return slices.Contains([]string{"retired", "in repair", lost}, component.Get("state"))
}

// parseValues returns the stored form of the fields that a person has typed with a step. It leaves
// out empty values, and refuses the fields that a step cannot set.
func (q request) parseValues(typed map[string]string) (map[string]string, error) {
	values := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(typed)) {
		if !slices.Contains([]string{"due", "method", "tracking", "address", "note"}, key) {
			return nil, fault.New(fault.Invalid, "a step cannot set %.60q", key).Try("warren register set loans")
		}
		field, _ := q.Table(book.Loans).Field(key)
		stored, err := field.Parse(typed[key])
		if err != nil {
			return nil, fault.New(fault.Invalid, "%.60q cannot be the %s: %w", typed[key], key, err)
		}
		if stored != "" {
			values[key] = stored
		}
	}
	return values, nil
}

// newLoan returns an empty row for the request of a person, and adds the loan's name and person to values.
func (q request) newLoan(personName string, values map[string]string) (*book.Row, error) {
	person, err := q.Find(q.scope, book.People, personName)
	if err != nil {
		return nil, err
	}
	if pending := q.pendingRequestOf(person); pending != nil {
		return nil, fault.New(fault.Conflict, "a request of %.100q waits already", person.Name()).Try("warren loans approve %s", pending.ID)
	}
	loan := book.NewRow(book.Loans, person.Customer)
	values["name"] = NameOf(loan.ID)
	values["person"] = person.ID.String()
	return loan, nil
}

// findLoan returns the one loan with a name that can make the transition t.
func (q request) findLoan(name string, t transition) (*book.Row, error) {
	named, err := q.loansNamed(name)
	if err != nil {
		return nil, err
	}
	ready := slices.DeleteFunc(slices.Clone(named), func(loan *book.Row) bool { return !slices.Contains(t.from, stateOf(loan)) })
	switch {
	case len(named) == 0:
		return nil, fault.New(fault.NotFound, "there is no open loan of %.100q", name).Try("warren loans")
	case len(ready) == 0:
		return nil, fault.New(fault.Conflict, "%.100q is %s, and only a loan that is %s can be %s", named[0].Name(), stateOf(named[0]), strings.Join(t.from, " or "), t.to).
			Try("warren register show loans %s", named[0].ID)
	case len(ready) > 1:
		var ids []string
		for _, loan := range ready {
			ids = append(ids, loan.ID.String())
		}
		return nil, fault.New(fault.Invalid, "%.100q has %d such loans", name, len(ready)).Try("one of their IDs: %s", fault.FirstNames(ids))
	}
	return ready[0], nil
}

// loansNamed returns the loan with a name, or else the open loans of the person with that name, or
// else the open loans of the component with that name.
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

// chooseComponent returns the component that an approval reserves: the one with the given name, or
// else the one that the loan asks for, or else the first laptop in the stock of the loan's customer.
func (q request) chooseComponent(loan *book.Row, name string) (*book.Row, error) {
	if q.First(loan, "person") == nil {
		return nil, fault.New(fault.Conflict, "%.100q is for nobody", loan.Name()).Try("warren register set loans %s person=NAME", loan.ID)
	}
	customer := book.ScopeOf(loan.Customer)
	name = cmp.Or(name, loan.Get("component"))
	if name == "" {
		if stock := sortAndLimit(q.stock(customer), rankLaptopsFirst); len(stock) > 0 && isLaptop(stock[0]) == yes {
			return stock[0], nil
		}
		return nil, fault.New(fault.Conflict, "no laptop is in stock").Because("no-stock").
			Try("--component for another kind, or warren register set components name=NAME kind=laptop 'state=in stock'")
	}
	c, err := q.Find(customer, book.Components, name)
	if err != nil {
		return nil, err
	}
	switch other := q.activeLoanOf(c); {
	case c.Facts.GetPrivate():
		return nil, fault.New(fault.Conflict, "%.100q is a private machine, which the firm cannot lend", c.Name()).Try("warren loans stock")
	case other != nil:
		return nil, fault.New(fault.Conflict, "%.100q is not in stock: %.100q has it, and is %s", c.Name(), other.Name(), stateOf(other)).Try("warren loans stock")
	case heldByAnother(c, loan):
		return nil, q.heldError(c).Try("warren loans stock, or once it is back: warren register set components %s holder=", c.ID)
	case c.Get("state") != componentInStock:
		return nil, fault.New(fault.Conflict, "%.100q is not in stock: its state is %.40q", c.Name(), cmp.Or(c.Get("state"), "unknown")).Try("warren loans stock")
	}
	return c, nil
}

// componentEdit returns the edit that gives a loan's component a state, and the holder and loan that
// go with that state. It also records which device the component is, so that this outlasts the loan.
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
	if heldByAnother(component, loan) {
		delete(values, "state")
		delete(values, "holder")
	}
	if device := q.joinedDevice(loan); device != "" {
		values["device"] = device
	}
	return component.Set(values)
}
