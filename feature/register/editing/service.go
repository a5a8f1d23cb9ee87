package editing

import (
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/host"
)

// service implements RegisterService.
type service struct{ register *store.Register }

// Feature serves RegisterService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterRegisterServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// request is the caller's Book, with the table and the customer that one call is about.
type request struct {
	*book.Book
	register *store.Register
	scope    book.Scope
	// table has no name if the call is about all tables.
	table book.Table
}

// openRequest looks up the table, which may be "" for all tables, and opens the caller's Book.
func (s service) openRequest(ctx context.Context, table, customer string) (q request, err error) {
	if table != "" {
		if q.table, err = book.TableOf(table); err != nil {
			return q, err
		}
	}
	q.register = s.register
	q.Book, q.scope, err = s.register.OpenFor(ctx, customer)
	return q, err
}

// includes reports whether a version belongs to the request's table and scope.
func (q request) includes(v rows.Version) bool {
	return q.scope.Has(v.Customer) && (q.table.Name == "" || v.Table == q.table.Name)
}

// findIncludingRemoved is like Find, but also finds a removed row. Such a row is returned with the
// fields that it had before its removal.
func (q request) findIncludingRemoved(name string) (*book.Row, error) {
	row, err := q.Find(q.scope, q.table.Name, name)
	if err == nil || fault.KindOf(err) != fault.NotFound {
		return row, err
	}

	var removed []*book.Row
	for id, history := range q.Histories() {
		if newest := history[0]; newest.Removed() && q.includes(newest) {
			last := book.RowOf(id, history[min(1, len(history)-1)])
			last.Removed = true
			if id.String() == name {
				return &last, nil
			}
			removed = append(removed, &last)
		}
	}
	return book.FindAmong(slices.Values(removed), q.table.Name, name)
}

// Tables implements RegisterService.
func (s service) Tables(ctx context.Context, req *registerv1.TablesRequest) (*registerv1.TablesResponse, error) {
	q, err := s.openRequest(ctx, "", req.GetCustomer())
	if err != nil {
		return nil, err
	}

	counts := map[string]uint32{}
	for r := range q.RowsIn(q.scope, "") {
		counts[r.Table]++
	}

	response := &registerv1.TablesResponse{Writable: q.register.WritableCustomers(ctx, q.Book), Freshness: q.Freshness}
	for _, name := range book.TableNames() {
		table := &registerv1.Table{Name: name, Rows: counts[name]}
		for _, f := range q.Table(name).Fields {
			table.Fields = append(table.Fields, &registerv1.Field{Key: f.Key, Type: string(f.Type), Choices: f.Choices, To: f.To, Listed: f.Listed, Internal: f.Internal})
		}
		response.Tables = append(response.Tables, table)
	}
	return response, nil
}

// maxBacklinks is the maximum number of backlinks in one response.
const maxBacklinks = 200

// Get implements RegisterService.
func (s service) Get(ctx context.Context, req *registerv1.GetRowRequest) (*registerv1.GetRowResponse, error) {
	q, err := s.openRequest(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := q.Find(q.scope, q.table.Name, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}

	links := q.Backlinks(row)
	response := &registerv1.GetRowResponse{Row: q.Message(row), TotalBacklinks: uint32(len(links)), Writable: q.Rights.Write.Has(row.Customer), Freshness: q.Freshness}
	for _, link := range links[:min(len(links), maxBacklinks)] {
		response.Backlinks = append(response.Backlinks, &registerv1.Backlink{Key: link.Key, Row: q.Message(link.Row)})
	}
	slices.SortFunc(response.Backlinks, func(a, b *registerv1.Backlink) int {
		return book.CompareText(a.GetRow().GetName(), b.GetRow().GetName())
	})
	return response, nil
}
