package loans

import (
	"cmp"
	"context"
	"slices"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/internal/rpc"
	"warren/node/host"
)

// maxListed limits the number of rows in each list of a response.
const maxListed = 1000

// service implements LoanService.
type service struct {
	register *store.Register
	needs    Needs
}

// Feature returns the feature that serves LoanService in the local API.
func Feature(r *store.Register, needs Needs) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		s := service{r, needs}
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterLoanServiceHandler).Handler(s, l.Options()))}
	}}
}

// request holds the context of one call: the caller's Book, which is the register as the caller may
// see it, and the scope of customers that the call covers.
type request struct {
	*book.Book
	needs    Needs
	register *store.Register
	scope    book.Scope
	today    value.Date
}

// newRequest opens the register for the local caller of ctx. It returns a request even with an
// error, but the request's Book may then be nil.
func (s service) newRequest(ctx context.Context, customer string) (q request, err error) {
	q = request{needs: s.needs, register: s.register, today: value.DateOf(time.Now())}
	q.Book, q.scope, err = s.register.OpenFor(ctx, customer)
	return q, err
}

// sortAndLimit sorts rows by rank and then by name, and returns at most the first maxListed. It
// does not change its argument.
func sortAndLimit(rows []*book.Row, rank func(*book.Row) int) []*book.Row {
	type rankedRow struct {
		row  *book.Row
		rank int
		name string
	}

	ranked := make([]rankedRow, len(rows))
	for i, r := range rows {
		ranked[i] = rankedRow{r, rank(r), r.Name()}
	}
	slices.SortFunc(ranked, func(a, b rankedRow) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return cmp.Or(book.CompareText(a.name, b.name), cmp.Compare(a.row.ID, b.row.ID))
	})

	first := make([]*book.Row, min(len(ranked), maxListed))
	for i := range first {
		first[i] = ranked[i].row
	}
	return first
}

// List implements LoanService.
func (s service) List(ctx context.Context, req *registerv1.LoansRequest) (*registerv1.LoanList, error) {
	q, err := s.newRequest(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	var loans []*book.Row
	for loan := range q.RowsIn(q.scope, book.Loans) {
		if req.GetAll() || isOpen(loan) {
			loans = append(loans, loan)
		}
	}

	list := &registerv1.LoanList{Total: uint32(len(loans)), Freshness: q.Freshness}
	staff := newStaffIndex(q.Book)
	for _, loan := range sortAndLimit(loans, rankByUrgency) {
		list.Loans = append(list.Loans, q.loanMessage(loan, staff))
	}
	return list, nil
}

// rankByUrgency returns a loan's sort key. Loans that wait for a technician come first, so that
// maxListed does not cut them off. Within a state, the loan that has been in that state longest
// comes first. Received loans are ordered by their due date instead.
func rankByUrgency(loan *book.Row) int {
	const ranksPerState = 1 << 22 // more than any date
	state := stateOf(loan)
	day := loan.Date(state)
	if state == loanReceived {
		day = cmp.Or(loan.Date("due"), ranksPerState-1)
	}

	order := []string{loanRequested, loanApproved, loanReturned, loanShipped, loanReceived, stateLost, loanWiped, loanDeclined}
	return slices.Index(order, state)*ranksPerState + int(day)
}

// loanMessage returns a loan as the API shows it.
func (q request) loanMessage(loan *book.Row, staff staffIndex) *registerv1.Loan {
	isPast := func(key string) bool { return loan.Date(key) != 0 && loan.Date(key) < q.today }
	state := stateOf(loan)
	message := &registerv1.Loan{
		Row:           q.Message(loan),
		Writable:      q.Rights.Write.Has(loan.Customer),
		Overdue:       IsOut(loan) && isPast("due"),
		InviteExpired: state == loanShipped && isPast("invite_ends"),
	}

	if person := q.FirstLinked(loan, "person"); person != nil && state == loanRequested {
		message.Eligible = string(staff.isEligible(person))
		message.HasLaptop = string(staff.holdsLaptop(person))
	}
	return message
}

// activeLoanOf returns the loan that keeps a component out of stock, or nil.
func (q request) activeLoanOf(component *book.Row) *book.Row {
	for _, link := range q.Backlinks(component) {
		loan := link.Row
		if loan.Table != book.Loans || link.Key != "component" || loan.Customer != component.Customer {
			continue
		}
		if isOpen(loan) && stateOf(loan) != loanRequested {
			return loan
		}
	}
	return nil
}

// availableStock returns the components that can be lent. A component with an active loan or a
// holder is never available, even if somebody has set its state to "in stock".
func (q request) availableStock(scope book.Scope) (components []*book.Row) {
	for c := range q.RowsIn(scope, book.Components) {
		isInStock := c.Get("state") == componentInStock && c.Get("holder") == ""
		if isInStock && !c.Facts.GetPrivate() && q.activeLoanOf(c) == nil {
			components = append(components, c)
		}
	}
	return components
}

// rankLaptopsFirst returns a component's sort key: laptops come first, then components of unknown
// kind, and then the rest.
func rankLaptopsFirst(component *book.Row) int {
	return slices.Index([]answer{yes, unknown, no}, isLaptop(component))
}

// Stock implements LoanService.
func (s service) Stock(ctx context.Context, req *registerv1.LoansRequest) (*registerv1.LoanStock, error) {
	q, err := s.newRequest(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	available := q.availableStock(q.scope)
	stock := &registerv1.LoanStock{Total: uint32(len(available)), Freshness: q.Freshness}
	for _, c := range available {
		if laptop := isLaptop(c); laptop == yes {
			stock.Laptops++
		} else if laptop == unknown {
			stock.Unknown++
		}
	}

	for c := range q.RowsIn(q.scope, book.Components) {
		switch state := c.Get("state"); {
		case state == componentReserved:
			stock.Reserved++
		case state == componentToWipe:
			stock.ToWipe++
		case state == componentInStock && c.Get("holder") != "":
			stock.Held++
		}
	}

	for _, c := range sortAndLimit(available, rankLaptopsFirst) {
		stock.Rows = append(stock.Rows, q.Message(c))
	}
	return stock, nil
}

// Rules implements LoanService.
func (s service) Rules(ctx context.Context, req *registerv1.LoansRequest) (*registerv1.LaptopRules, error) {
	q, err := s.newRequest(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	var rules []*book.Row
	for rule := range q.Rows(book.Rules) {
		if q.scope.Has(rule.Customer) || rule.Customer == "" { // the provider's rules apply to every customer
			rules = append(rules, rule)
		}
	}

	var coverage Coverage
	var lacking []*book.Row
	staff := newStaffIndex(q.Book)
	for person := range q.RowsIn(q.scope, book.People) {
		eligible := staff.isEligible(person)
		holdsLaptop := staff.holdsLaptop(person)
		coverage.countPerson(eligible, holdsLaptop)
		if eligible == yes && holdsLaptop != yes {
			lacking = append(lacking, person)
		}
	}

	return &registerv1.LaptopRules{
		Rules:      q.ruleMessages(rules),
		TotalRules: uint32(len(rules)),
		Unmatched:  q.ruleMessages(staff.unmatchedRules(q.Book, q.scope)),
		Should:     uint32(coverage.Eligible),
		Have:       uint32(coverage.Equipped),
		Undecided:  uint32(coverage.Undecided),
		Lacking:    q.unequippedMessages(lacking, staff),
		Freshness:  q.Freshness,
	}, nil
}

// ruleMessages returns rules as the API shows them, sorted by name. A rule's department becomes part
// of its name.
func (q request) ruleMessages(rules []*book.Row) (messages []*registerv1.Row) {
	sameRank := func(*book.Row) int { return 0 }
	for _, rule := range sortAndLimit(rules, sameRank) {
		message := q.Message(rule)
		name := rule.Get("name")
		department := rule.Get("department")
		if name == "" {
			message.Name = cmp.Or(department, message.GetName())
		} else if department != "" && book.Fold(department) != book.Fold(name) {
			message.Name = name + " (" + department + ")"
		}
		messages = append(messages, message)
	}
	slices.SortStableFunc(messages, func(a, b *registerv1.Row) int { return book.CompareText(a.GetName(), b.GetName()) })
	return messages
}

// unequippedMessages returns people without a laptop as the API shows them, sorted by rankByNeed.
func (q request) unequippedMessages(unequipped []*book.Row, staff staffIndex) (messages []*registerv1.Unequipped) {
	for _, person := range sortAndLimit(unequipped, staff.rankByNeed) {
		messages = append(messages, &registerv1.Unequipped{
			Person:    q.Message(person),
			HasLaptop: string(staff.holdsLaptop(person)),
			Requested: q.pendingRequestOf(person) != nil,
		})
	}
	return messages
}

// pendingRequestOf returns a person's loan that waits for approval, or nil.
func (q request) pendingRequestOf(person *book.Row) *book.Row {
	for _, link := range q.Backlinks(person) {
		if link.Row.Table == book.Loans && link.Key == "person" && stateOf(link.Row) == loanRequested {
			return link.Row
		}
	}
	return nil
}
