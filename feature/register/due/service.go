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

// maxItems bounds the number of items in a list, and maxDays bounds how far ahead a list looks.
const maxItems, maxDays = 10_000, 3660

// service implements DueService.
type service struct{ register *store.Register }

// Feature serves DueService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterDueServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// request holds the state of one call: the caller's Book, the range of days that the call is about,
// and the response that is being built.
type request struct {
	*book.Book
	scope        book.Scope
	today, until value.Date
	limit        int
	response     *registerv1.DueResponse
}

// openRequest checks the parameters of a call, and opens the caller's Book.
func (s service) openRequest(ctx context.Context, req *registerv1.DueRequest) (q request, err error) {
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
		q.response = &registerv1.DueResponse{Today: q.today.String(), Freshness: q.Freshness}
	}
	return q, err
}

// List implements DueService.
func (s service) List(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.openRequest(ctx, req)
	if err != nil {
		return nil, err
	}

	dated, undated := q.countItems(Items(q.Book, q.scope, q.today, q.until))
	// Count the items of each month. The overdue items come first in dated, and are left out.
	q.response.Months = map[string]uint32{}
	for _, it := range dated[q.response.GetOverdue():] {
		q.response.Months[it.Date.Time().Format("2006-01")]++
	}

	q.addItems(q.applyLimit(dated))
	q.addItems(q.applyLimit(undated))
	q.addCosts()
	return q.response, nil
}

// Contracts implements DueService.
func (s service) Contracts(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.openRequest(ctx, req)
	if err != nil {
		return nil, err
	}

	rows := q.RowsIn(q.scope, book.Contracts)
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

	slices.SortFunc(running, compareByDate)
	slices.SortFunc(ended, func(a, b Item) int { return compareByDate(b, a) })

	running = q.applyLimit(running)
	q.limit -= len(running)
	q.addItems(running)
	q.addItems(q.applyLimit(ended))
	return q.response, nil
}

// Calendar implements DueService.
func (s service) Calendar(ctx context.Context, req *registerv1.DueRequest) (*registerv1.DueResponse, error) {
	q, err := s.openRequest(ctx, req)
	if err != nil {
		return nil, err
	}

	items, omitted := addLaterDeadlines(Items(q.Book, q.scope, q.today, q.until), q.until, q.limit)
	dated, _ := q.countItems(items)
	q.response.Omitted = uint32(omitted)
	q.response.Dated += q.response.GetOmitted()
	q.response.Calendar = encodeCalendar(q.Book, q.applyLimit(dated))
	return q.response, nil
}

// countItems splits sorted items into those with a date and those without. It also records the
// numbers of dated, overdue and undated items in the response.
func (q request) countItems(items []Item) (dated, undated []Item) {
	for _, it := range items {
		switch {
		case it.Date == 0:
			q.response.Unknown++
		case it.Date < q.today:
			q.response.Overdue++
		}
	}

	n := len(items) - int(q.response.GetUnknown())
	q.response.Dated = uint32(n)
	return items[:n], items[n:]
}

// applyLimit returns the first q.limit items, and counts the others as omitted in the response.
func (q request) applyLimit(items []Item) []Item {
	q.response.Omitted += uint32(max(0, len(items)-q.limit))
	return items[:min(len(items), q.limit)]
}

// addItems adds items, which must be sorted by date, to the response. It orders the items of each
// day by name.
func (q request) addItems(items []Item) {
	dayStart := len(q.response.GetItems())
	for i, it := range items {
		q.response.Items = append(q.response.Items, q.itemMessage(it))
		if i+1 == len(items) || items[i+1].Date != it.Date {
			slices.SortStableFunc(q.response.Items[dayStart:], func(a, b *registerv1.DueItem) int { return book.CompareText(a.GetName(), b.GetName()) })
			dayStart = len(q.response.GetItems())
		}
	}
}

func (q request) addCosts() {
	sums, unknown := YearlyCosts(q.Book, q.scope, q.today)
	for _, sum := range sums {
		q.response.Yearly = append(q.response.Yearly, sum.String())
	}
	q.response.UnknownCosts = uint32(unknown)
}

// itemMessage converts an item to its message in the local API.
func (q request) itemMessage(item Item) *registerv1.DueItem {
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
	message.Party = ShortenName(q.DisplayValue(r, partyKey))

	if c := item.Contract; c != nil {
		message.Term = &registerv1.ContractTerm{
			Ends: c.Ends.String(), Renews: c.Renews, Notice: c.Notice.String(), NoticeEnds: c.NoticeEnds.String(), Missed: c.Missed.String(),
			Cancelled: c.Cancelled, Ended: c.Ended, Yearly: c.Yearly.String(), CostUnknown: c.CostUnknown, Missing: c.Missing,
			RenewalUnknown: c.RenewalUnknown,
		}
	}
	return message
}
