package due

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
	"warren/node/fault"
	"warren/node/host"
)

const maxItems, maxDays = 10_000, 3660

// service implements DueService.
type service struct{ register *store.Register }

// Feature serves DueService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterDueServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// request is the register and the days that one call is about, with the start of its answer.
type request struct {
	*book.Book
	scope        book.Scope
	today, until value.Date
	limit        int
	out          *registerv1.DueResponse
}

func (s service) open(ctx context.Context, req *registerv1.DueRequest) (q request, err error) {
	q.today = value.DateOf(time.Now())
	if req.GetOn() != "" {
		if q.today, err = value.ParseDate(req.GetOn()); err != nil {
			return q, fault.New(fault.Invalid, "%.40q cannot be the day: %w", req.GetOn(), err)
		}
	}
	if req.GetWithinDays() > maxDays {
		return q, fault.New(fault.Invalid, "what is due can be listed for ten years at most").Try("--within 365d")
	}
	q.until, q.limit = q.today+value.Date(req.GetWithinDays()), int(min(cmp.Or(req.GetLimit(), maxItems), maxItems))
	q.Book, q.scope, err = s.register.OpenFor(ctx, req.GetCustomer())
	if err == nil {
		q.out = &registerv1.DueResponse{Today: q.today.String(), Freshness: q.Freshness}
	}
	return q, err
}

// List implements DueService.
func (s service) List(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.open(ctx, req)
	if err != nil {
		return nil, err
	}
	dated, unknown := q.count(Items(q.Book, q.scope, q.today, q.until))
	q.out.Months = map[string]uint32{}
	for _, it := range dated[q.out.GetOverdue():] {
		q.out.Months[it.Date.Time().Format("2006-01")]++
	}
	q.list(q.cut(dated))
	q.list(q.cut(unknown))
	q.addCosts()
	return q.out, nil
}

// Contracts implements DueService.
func (s service) Contracts(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.open(ctx, req)
	if err != nil {
		return nil, err
	}
	rows := q.In(q.scope, book.Contracts)
	if req.GetRow() != "" {
		r, err := q.Find(q.scope, book.Contracts, req.GetRow())
		if err != nil {
			return nil, err
		}
		rows = slices.Values([]*book.Row{r})
	} else {
		q.addCosts()
	}
	var running, ended []Item
	for r := range rows {
		if c := ContractOf(r.Fields, q.today); c.Ended {
			ended = append(ended, Item{"", r, c.Ends, c.Missing, &c})
		} else {
			running = append(running, Item{"", r, cmp.Or(c.Notice, c.Ends), c.Missing, &c})
		}
	}
	slices.SortFunc(running, byDate)
	slices.SortFunc(ended, func(a, b Item) int { return byDate(b, a) })
	running = q.cut(running)
	q.limit -= len(running)
	q.list(running)
	q.list(q.cut(ended))
	return q.out, nil
}

// Calendar implements DueService.
func (s service) Calendar(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.open(ctx, req)
	if err != nil {
		return nil, err
	}
	items, omitted := withLaterTerms(Items(q.Book, q.scope, q.today, q.until), q.until, q.limit)
	dated, _ := q.count(items)
	q.out.Omitted = uint32(omitted)
	q.out.Dated += q.out.GetOmitted()
	q.out.Calendar = calendar(q.Book, q.cut(dated))
	return q.out, nil
}

// count divides sorted items, and enters their numbers.
func (q request) count(items []Item) (dated, unknown []Item) {
	for _, it := range items {
		switch {
		case it.Date == 0:
			q.out.Unknown++
		case it.Date < q.today:
			q.out.Overdue++
		}
	}
	n := len(items) - int(q.out.GetUnknown())
	q.out.Dated = uint32(n)
	return items[:n], items[n:]
}

// cut applies the limit, and counts what it leaves out.
func (q request) cut(items []Item) []Item {
	q.out.Omitted += uint32(max(0, len(items)-q.limit))
	return items[:min(len(items), q.limit)]
}

// list adds sorted items to the answer, those of one day by name.
func (q request) list(items []Item) {
	from := len(q.out.GetItems())
	for i, it := range items {
		q.out.Items = append(q.out.Items, q.message(it))
		if i+1 == len(items) || items[i+1].Date != it.Date {
			slices.SortStableFunc(q.out.Items[from:], func(a, b *registerv1.DueItem) int { return book.CompareText(a.GetName(), b.GetName()) })
			from = len(q.out.GetItems())
		}
	}
}

func (q request) addCosts() {
	sums, unknown := Costs(q.Book, q.scope, q.today)
	for _, sum := range sums {
		q.out.Yearly = append(q.out.Yearly, sum.String())
	}
	q.out.UnknownCosts = uint32(unknown)
}

func (q request) message(it Item) *registerv1.DueItem {
	r := it.Row
	m := &registerv1.DueItem{
		Kind: string(it.Kind), Date: it.Date.String(), Missing: it.Missing, Table: r.Table, Row: r.ID.String(), Customer: r.Customer,
		Name: it.Name(q.Book),
	}
	if it.Date != 0 {
		m.Days = int32(it.Date - q.today)
	}
	party := "vendor"
	switch it.Kind {
	case Warranty:
		party = "holder"
	case Loan:
		party = "person"
	case Decision:
		party = "responsible"
	default:
	}
	m.Party = Shorten(q.Shown(r, party))
	if c := it.Contract; c != nil {
		m.Term = &registerv1.ContractTerm{
			Ends: c.Ends.String(), Renews: c.Renews, Notice: c.Notice.String(), NoticeEnds: c.NoticeEnds.String(), Missed: c.Missed.String(),
			Cancelled: c.Cancelled, Ended: c.Ended, Yearly: c.Yearly.String(), CostUnknown: c.CostUnknown, Missing: c.Missing,
			RenewalUnknown: c.RenewalUnknown,
		}
	}
	return m
}
