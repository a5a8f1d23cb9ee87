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

// maxListed bounds each list of an answer.
const maxListed = 1000

// service implements LoanService.
type service struct {
	register *store.Register
	needs    Needs
}

// Feature serves LoanService.
func Feature(r *store.Register, needs Needs) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		s := service{r, needs}
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterLoanServiceHandler).Handler(s, l.Options()))}
	}}
}

// request is the register, narrowed to what one call is about.
type request struct {
	*book.Book
	needs    Needs
	register *store.Register
	scope    book.Scope
	today    value.Date
}

func (s service) open(ctx context.Context, customer string) (q request, err error) {
	q.needs = s.needs
	q.today = value.DateOf(time.Now())
	q.register = s.register
	q.Book, q.scope, err = s.register.OpenFor(ctx, customer)
	return q, err
}

// firstListed sorts rows by a rank and then by name, and gives as many as an answer holds.
func firstListed(rows []*book.Row, rank func(*book.Row) int) []*book.Row {
	type ranked struct {
		row  *book.Row
		rank int
		name string
	}
	all := make([]ranked, len(rows))
	for i, r := range rows {
		all[i] = ranked{r, rank(r), r.Name()}
	}
	slices.SortFunc(all, func(a, b ranked) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return cmp.Or(book.CompareText(a.name, b.name), cmp.Compare(a.row.ID, b.row.ID))
	})
	out := make([]*book.Row, min(len(all), maxListed))
	for i := range out {
		out[i] = all[i].row
	}
	return out
}

// List implements LoanService.
func (s service) List(ctx context.Context, req *registerv1.LoansRequest) (*registerv1.LoanList, error) {
	q, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	var found []*book.Row
	for loan := range q.In(q.scope, book.Loans) {
		if req.GetAll() || isOpen(loan) {
			found = append(found, loan)
		}
	}
	// Those that wait for a technician come first, so that no cut hides them. In each state the
	// oldest is first.
	order := []string{requested, approved, returned, shipped, received, lost, wiped, declined}
	const daysPerState = 1 << 22
	out, people := &registerv1.LoanList{Total: uint32(len(found)), Freshness: q.Freshness}, staffOf(q.Book)
	for _, loan := range firstListed(found, func(loan *book.Row) int {
		state := stateOf(loan)
		day := loan.Date(state)
		if state == received {
			day = cmp.Or(loan.Date("due"), daysPerState-1)
		}
		return slices.Index(order, state)*daysPerState + int(day)
	}) {
		out.Loans = append(out.Loans, q.loanMessage(loan, people))
	}
	return out, nil
}

func (q request) loanMessage(loan *book.Row, people staff) *registerv1.Loan {
	passed := func(key string) bool { return loan.Date(key) != 0 && loan.Date(key) < q.today }
	state := stateOf(loan)
	m := &registerv1.Loan{
		Row: q.Message(loan), Writable: q.Rights.Write.Has(loan.Customer),
		Overdue: isOut(loan) && passed("due"), InviteExpired: state == shipped && passed("invite_ends"),
	}
	if person := q.First(loan, "person"); person != nil && state == requested {
		m.Eligible, m.HasLaptop = string(people.eligible(person)), string(people.has(person))
	}
	return m
}

// loanOf gives the loan that keeps a component out of stock, or nil.
func (q request) loanOf(component *book.Row) *book.Row {
	for _, l := range q.Backlinks(component) {
		if l.Row.Table == book.Loans && l.Key == "component" && l.Row.Customer == component.Customer && isOpen(l.Row) && stateOf(l.Row) != requested {
			return l.Row
		}
	}
	return nil
}

// stock gives the components that can be lent. One that a loan or a holder has is never among
// them, whatever somebody has typed as its state.
func (q request) stock(scope book.Scope) (out []*book.Row) {
	for c := range q.In(scope, book.Components) {
		if c.Get("state") == inStock && c.Get("holder") == "" && !c.Facts.GetPrivate() && q.loanOf(c) == nil {
			out = append(out, c)
		}
	}
	return out
}

func laptopsFirst(c *book.Row) int { return slices.Index([]answer{yes, unknown, no}, isLaptop(c)) }

// Stock implements LoanService.
func (s service) Stock(ctx context.Context, req *registerv1.LoansRequest) (*registerv1.LoanStock, error) {
	q, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	all := q.stock(q.scope)
	kinds := map[answer]uint32{}
	states := map[string]uint32{}
	for _, c := range all {
		kinds[isLaptop(c)]++
	}
	var held uint32
	for c := range q.In(q.scope, book.Components) {
		state := c.Get("state")
		states[state]++
		if state == inStock && c.Get("holder") != "" {
			held++
		}
	}
	out := &registerv1.LoanStock{
		Total: uint32(len(all)), Laptops: kinds[yes], Unknown: kinds[unknown], Reserved: states[setAside], ToWipe: states[toWipe], Held: held, Freshness: q.Freshness,
	}
	for _, c := range firstListed(all, laptopsFirst) {
		out.Rows = append(out.Rows, q.Message(c))
	}
	return out, nil
}

// Rules implements LoanService.
func (s service) Rules(ctx context.Context, req *registerv1.LoansRequest) (*registerv1.LaptopRules, error) {
	q, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	var rules, lacking []*book.Row
	for rule := range q.Rows(book.Rules) {
		if q.scope.Has(rule.Customer) || rule.Customer == "" {
			rules = append(rules, rule)
		}
	}
	var count Coverage
	people := staffOf(q.Book)
	for person := range q.In(q.scope, book.People) {
		eligible, has := people.eligible(person), people.has(person)
		count.add(eligible, has)
		if eligible == yes && has != yes {
			lacking = append(lacking, person)
		}
	}
	out := &registerv1.LaptopRules{
		TotalRules: uint32(len(rules)), Should: uint32(count.Should), Have: uint32(count.Have), Undecided: uint32(count.Undecided),
		Lacking: q.unequipped(lacking, people), Freshness: q.Freshness,
		Rules: q.ruleMessages(rules), Unmatched: q.ruleMessages(people.unmatched(q.Book, q.scope)),
	}
	return out, nil
}

// ruleMessages lists rules by name, to which it adds their department.
func (q request) ruleMessages(rules []*book.Row) (out []*registerv1.Row) {
	for _, rule := range firstListed(rules, func(*book.Row) int { return 0 }) {
		m := q.Message(rule)
		if name, department := rule.Get("name"), rule.Get("department"); name == "" {
			m.Name = cmp.Or(department, m.GetName())
		} else if department != "" && book.Fold(department) != book.Fold(name) {
			m.Name = name + " (" + department + ")"
		}
		out = append(out, m)
	}
	slices.SortStableFunc(out, func(a, b *registerv1.Row) int { return book.CompareText(a.GetName(), b.GetName()) })
	return out
}

// unequipped lists people, those first who are known to hold no laptop.
func (q request) unequipped(who []*book.Row, people staff) (out []*registerv1.Unequipped) {
	for _, person := range firstListed(who, func(p *book.Row) int { return slices.Index([]answer{no, unknown, awaited}, people.has(p)) }) {
		out = append(out, &registerv1.Unequipped{Person: q.Message(person), HasLaptop: string(people.has(person)), Requested: q.requestOf(person) != nil})
	}
	return out
}

// requestOf gives a person's loan that waits for approval, or nil.
func (q request) requestOf(person *book.Row) *book.Row {
	for _, l := range q.Backlinks(person) {
		if l.Row.Table == book.Loans && l.Key == "person" && stateOf(l.Row) == requested {
			return l.Row
		}
	}
	return nil
}
