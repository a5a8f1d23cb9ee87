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

// maxItems bounds the items of a list, and maxDays how far ahead it looks.
const maxItems, maxDays = 10_000, 3660

// service implements DueService.
type service struct{ register *store.Register }

// Feature serves DueService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterDueServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// request is the caller's Book and the days that one call is about, with the answer that is being
// built.
type request struct {
	*book.Book
	scope        book.Scope
	today, until value.Date
	limit        int
	answer       *registerv1.DueResponse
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
	q.until = q.today + value.Date(req.GetWithinDays())
	q.limit = int(min(cmp.Or(req.GetLimit(), maxItems), maxItems))
	q.Book, q.scope, err = s.register.OpenFor(ctx, req.GetCustomer())
	if err == nil {
		q.answer = &registerv1.DueResponse{Today: q.today.String(), Freshness: q.Freshness}
	}
	return q, err
}

// List implements DueService.
func (s service) List(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.open(ctx, req)
	if err != nil {
		return nil, err
	}
	dated, unknown := q.countItems(Items(q.Book, q.scope, q.today, q.until))
	q.answer.Months = map[string]uint32{}
	for _, it := range dated[q.answer.GetOverdue():] {
		q.answer.Months[it.Date.Time().Format("2006-01")]++
	}
	q.addItems(q.applyLimit(dated))
	q.addItems(q.applyLimit(unknown))
	q.addCosts()
	return q.answer, nil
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
	running = q.applyLimit(running)
	q.limit -= len(running)
	q.addItems(running)
	q.addItems(q.applyLimit(ended))
	return q.answer, nil
}

// Calendar implements DueService.
func (s service) Calendar(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.open(ctx, req)
	if err != nil {
		return nil, err
	}
	items, omitted := withLaterTerms(Items(q.Book, q.scope, q.today, q.until), q.until, q.limit)
	dated, _ := q.countItems(items)
	q.answer.Omitted = uint32(omitted)
	q.answer.Dated += q.answer.GetOmitted()
	q.answer.Calendar = calendar(q.Book, q.applyLimit(dated))
	return q.answer, nil
}

// countItems divides sorted items into those with a date and those without, and puts their numbers
// into the answer.
func (q request) countItems(items []Item) (dated, unknown []Item) {
	for _, it := range items {
		switch {
		case it.Date == 0:
			q.answer.Unknown++
		case it.Date < q.today:
			q.answer.Overdue++
		}
	}
	n := len(items) - int(q.answer.GetUnknown())
	q.answer.Dated = uint32(n)
	return items[:n], items[n:]
}

// applyLimit returns at most q.limit items, and counts the others in the answer as omitted.
func (q request) applyLimit(items []Item) []Item {
	q.answer.Omitted += uint32(max(0, len(items)-q.limit))
	return items[:min(len(items), q.limit)]
}

// addItems adds sorted items to the answer, and orders the items of each day by name.
func (q request) addItems(items []Item) {
	dayStart := len(q.answer.GetItems())
	for i, it := range items {
		q.answer.Items = append(q.answer.Items, q.message(it))
		if i+1 == len(items) || items[i+1].Date != it.Date {
			slices.SortStableFunc(q.answer.Items[dayStart:], func(a, b *registerv1.DueItem) int { return book.CompareText(a.GetName(), b.GetName()) })
			dayStart = len(q.answer.GetItems())
		}
	}
}

func (q request) addCosts() {
	sums, unknown := Costs(q.Book, q.scope, q.today)
	for _, sum := range sums {
		q.answer.Yearly = append(q.answer.Yearly, sum.String())
	}
	q.answer.UnknownCosts = uint32(unknown)
}

func (q request) message(item Item) *registerv1.DueItem {
	r := item.Row
	message := &registerv1.DueItem{
		Kind: string(item.Kind), Date: item.Date.String(), Missing: item.Missing, Table: r.Table, Row: r.ID.String(), Customer: r.Customer,
		Name: item.Name(q.Book),
	}
	if item.Date != 0 {
		message.Days = int32(item.Date - q.today)
	}
	partyKey := "vendor"
	switch item.Kind {
	case Warranty:
		partyKey = "holder"
	case Loan:
		partyKey = "person"
	case Decision:
		partyKey = "responsible"
	default:
	}
	message.Party = Shorten(q.Shown(r, partyKey))
	if c := item.Contract; c != nil {
		message.Term = &registerv1.ContractTerm{
			Ends: c.Ends.String(), Renews: c.Renews, Notice: c.Notice.String(), NoticeEnds: c.NoticeEnds.String(), Missed: c.Missed.String(),
			Cancelled: c.Cancelled, Ended: c.Ended, Yearly: c.Yearly.String(), CostUnknown: c.CostUnknown, Missing: c.Missing,
			RenewalUnknown: c.RenewalUnknown,
		}
	}
	return message
}
