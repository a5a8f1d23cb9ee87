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

// The states of a loan. Each is also the key of the day on which the loan came to it.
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

// stateOf takes a loan that was typed or imported without a state for a request.
func stateOf(loan *book.Row) string { return cmp.Or(loan.Get("state"), requested) }

func isOpen(loan *book.Row) bool {
	return !slices.Contains([]string{declined, wiped, lost}, stateOf(loan))
}

// isOut tells that the machine has left the firm's hands.
func isOut(loan *book.Row) bool { return stateOf(loan) == shipped || stateOf(loan) == received }

// ComponentState returns the state that a loan in the given state gives its component. It is empty
// where such a loan does not keep a component out of stock.
func ComponentState(loanState string) string {
	switch loanState {
	case approved:
		return setAside
	case shipped, received:
		return inUse
	case returned:
		return toWipe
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
	const attempts = 10
	for attempt := 1; ; attempt++ {
		q, err := s.open(ctx, req.GetCustomer())
		if err != nil {
			return nil, err
		}
		out, err := q.step(ctx, t, req)
		// Another approval has taken the component, so the next attempt picks another, or says who has it.
		if t.to != approved || attempt == attempts || !errors.As(err, new(*store.Conflict)) {
			return out, err
		}
	}
}

func (q request) step(ctx context.Context, t transition, req *registerv1.LoanStepRequest) (*registerv1.LoanStepResponse, error) {
	values, err := q.typed(req.GetValues())
	if err != nil {
		return nil, err
	}
	loan, err := q.subject(t, req.GetName(), values)
	if err != nil {
		return nil, err
	}
	if err := store.MayWrite(q.Rights, loan.Customer); err != nil {
		return nil, err
	}
	values["state"] = t.to
	if stateOf(loan) != t.to || loan.Get(t.to) == "" {
		values[t.to] = q.today.String()
	}
	out, component := &registerv1.LoanStepResponse{Freshness: q.Freshness}, q.heldBy(loan)
	switch {
	case t.to == approved:
		if component, err = q.reserve(loan, req.GetComponent()); err != nil {
			return nil, err
		}
		values["component"] = component.ID.String()
	case t.to == shipped && (component == nil || isUnusable(component)):
		return nil, fault.New(fault.Conflict, "the component of %.100q is gone, lent otherwise, retired or in repair", loan.Name()).Try("warren loans decline %s, and a new request", loan.ID)
	case t.to == shipped && heldByAnother(component, loan):
		return nil, q.refuseHeld(component).Try("warren loans decline %s, and a new request", loan.ID)
	case t.to == shipped:
		if err := q.invite(ctx, loan, inviteTags(component, req.GetTags()), req, values, out); err != nil {
			return nil, err
		}
	}
	edit := loan.Set(values)
	edits := []book.Edit{edit}
	if component != nil {
		edits = append(edits, q.follow(component, loan, cmp.Or(ComponentState(t.to), inStock)))
	}
	if _, err := q.register.Write(ctx, store.Change{Cause: "loan", Edits: edits}); err != nil {
		return nil, err // a new invite's link is shown to nobody, so it cannot be used
	}
	if (t.to == returned || t.to == shipped) && q.hasUnusedInvite(loan) && q.cancelInvite(ctx, loan) != nil {
		out.InviteLeft = loan.Get("invite")
	}
	if t.to == shipped {
		q.tagMember(ctx, component, out)
	}
	if t.to == wiped && component != nil {
		out.MemberLeft = component.Facts.GetName()
	}
	now := *loan
	now.Fields = edit.Fields
	out.Loan = q.loanMessage(cmp.Or(q.register.Newest(loan.ID), &now), staffOf(q.Book))
	return out, nil
}

// heldBy gives the component that a loan has, or nil. A request has none, and neither has a
// loan that was typed or imported for a component which another has.
func (q request) heldBy(loan *book.Row) *book.Row {
	c := q.First(loan, "component")
	if c == nil || c.Customer != loan.Customer || stateOf(loan) == requested {
		return nil
	}
	if other := q.First(c, "loan"); other != nil && other != loan && isOpen(other) {
		return nil
	}
	return c
}

// heldByAnother tells whether a component has a holder who is not the loan's person.
func heldByAnother(c, loan *book.Row) bool {
	holder := c.Get("holder")
	return holder != "" && holder != loan.Get("person")
}

func (q request) refuseHeld(c *book.Row) *fault.Error {
	holder := "a person who was removed"
	if person := q.First(c, "holder"); person != nil {
		holder = fmt.Sprintf("%.100q", person.Name())
	}
	return fault.New(fault.Conflict, "%.100q is not in stock: %s holds it", c.Name(), holder)
}

func isUnusable(c *book.Row) bool {
	return slices.Contains([]string{"retired", "in repair", lost}, c.Get("state"))
}

// typed gives the stored form of what a person may say of a loan in any step.
func (q request) typed(texts map[string]string) (map[string]string, error) {
	values := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		if !slices.Contains([]string{"due", "method", "tracking", "address", "note"}, key) {
			return nil, fault.New(fault.Invalid, "a step cannot set %.60q", key).Try("warren register set loans")
		}
		f, _ := q.Table(book.Loans).Field(key)
		stored, err := f.Parse(texts[key])
		if err != nil {
			return nil, fault.New(fault.Invalid, "%.60q cannot be the %s: %w", texts[key], key, err)
		}
		if stored != "" {
			values[key] = stored
		}
	}
	return values, nil
}

// subject gives the loan that a step is about. For a request it is a new one, whose name and
// person are added to values.
func (q request) subject(t transition, word string, values map[string]string) (*book.Row, error) {
	if t.to != requested {
		return q.findLoan(word, t)
	}
	person, err := q.Find(q.scope, book.People, word)
	if err != nil {
		return nil, err
	}
	if other := q.requestOf(person); other != nil {
		return nil, fault.New(fault.Conflict, "a request of %.100q waits already", person.Name()).Try("warren loans approve %s", other.ID)
	}
	loan := book.NewRow(book.Loans, person.Customer)
	values["name"], values["person"] = "Loan "+loan.ID.String()[1:7], person.ID.String()
	return loan, nil
}

// findLoan gives the one loan that can take a step, among those that a word names by
// themselves, their person or their component.
func (q request) findLoan(word string, t transition) (*book.Row, error) {
	var named []*book.Row
	for _, table := range []string{book.Loans, book.People, book.Components} {
		row, err := q.Find(q.scope, table, word)
		if err != nil && fault.KindOf(err) == fault.NotFound {
			continue
		} else if err != nil {
			return nil, err
		}
		if table == book.Loans {
			named = append(named, row)
		}
		for _, l := range q.Backlinks(row) {
			if l.Row.Table == book.Loans && (l.Key == "person" || l.Key == "component") && isOpen(l.Row) && q.scope.Has(l.Row.Customer) {
				named = append(named, l.Row)
			}
		}
		if len(named) > 0 {
			break
		}
	}
	ready := slices.DeleteFunc(slices.Clone(named), func(loan *book.Row) bool { return !slices.Contains(t.from, stateOf(loan)) })
	switch {
	case len(named) == 0:
		return nil, fault.New(fault.NotFound, "there is no open loan of %.100q", word).Try("warren loans")
	case len(ready) == 0:
		return nil, fault.New(fault.Conflict, "%.100q is %s, and only a loan that is %s can be %s", named[0].Name(), stateOf(named[0]), strings.Join(t.from, " or "), t.to).
			Try("warren register show loans %s", named[0].ID)
	case len(ready) > 1:
		var ids []string
		for _, loan := range ready {
			ids = append(ids, loan.ID.String())
		}
		return nil, fault.New(fault.Invalid, "%.100q has %d such loans", word, len(ready)).Try("one of their IDs: %s", fault.FirstNames(ids))
	}
	return ready[0], nil
}

// reserve gives the component that a word or the request names, or else the first laptop in
// the stock of the loan's customer.
func (q request) reserve(loan *book.Row, word string) (*book.Row, error) {
	if q.First(loan, "person") == nil {
		return nil, fault.New(fault.Conflict, "%.100q is for nobody", loan.Name()).Try("warren register set loans %s person=NAME", loan.ID)
	}
	own := book.ScopeOf(loan.Customer)
	if word = cmp.Or(word, loan.Get("component")); word == "" {
		if stock := firstListed(q.stock(own), laptopsFirst); len(stock) > 0 && isLaptop(stock[0]) == yes {
			return stock[0], nil
		}
		return nil, fault.New(fault.Conflict, "no laptop is in stock").Because("no-stock").
			Try("--component for another kind, or warren register set components name=NAME kind=laptop 'state=in stock'")
	}
	c, err := q.Find(own, book.Components, word)
	if err != nil {
		return nil, err
	}
	switch other := q.loanOf(c); {
	case c.Facts.GetPrivate():
		return nil, fault.New(fault.Conflict, "%.100q is a private machine, which the firm cannot lend", c.Name()).Try("warren loans stock")
	case other != nil:
		return nil, fault.New(fault.Conflict, "%.100q is not in stock: %.100q has it, and is %s", c.Name(), other.Name(), stateOf(other)).Try("warren loans stock")
	case heldByAnother(c, loan):
		return nil, q.refuseHeld(c).Try("warren loans stock, or once it is back: warren register set components %s holder=", c.ID)
	case c.Get("state") != inStock:
		return nil, fault.New(fault.Conflict, "%.100q is not in stock: its state is %.40q", c.Name(), cmp.Or(c.Get("state"), "unknown")).Try("warren loans stock")
	}
	return c, nil
}

// follow is the edit that gives a loan's component a state. It also writes down which device
// the component is, so that this outlasts the loan. A component that somebody has retired or
// sent for repair meanwhile keeps that state. One that was given to somebody else also keeps its holder.
func (q request) follow(c, loan *book.Row, state string) book.Edit {
	values := map[string]string{"state": state, "loan": loan.ID.String(), "holder": loan.Get("person")}
	if state == toWipe || state == inStock {
		values["holder"] = ""
	}
	if state == inStock {
		values["loan"] = ""
	}
	if isUnusable(c) {
		delete(values, "state")
	}
	if heldByAnother(c, loan) {
		delete(values, "state")
		delete(values, "holder")
	}
	if device := q.register.Joined(loan.Get("invite"), loan.Customer).Device; device != "" {
		values["device"] = device
	}
	return c.Set(values)
}
