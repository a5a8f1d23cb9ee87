package editing

import (
	"cmp"
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
)

// maxPage bounds the rows of one message.
const maxPage = 1000

func (s service) List(ctx context.Context, req *registerv1.ListRowsRequest) (*registerv1.ListRowsResponse, error) {
	q, found, err := s.list(ctx, req)
	if err != nil {
		return nil, err
	}
	return q.page(window(found, req.GetOffset(), min(cmp.Or(req.GetLimit(), maxPage), maxPage)), len(found)), nil
}

func (s service) ListAll(ctx context.Context, req *registerv1.ListRowsRequest, stream registerv1connect.RegisterServiceListAllServerStream) error {
	q, found, err := s.list(ctx, req)
	if err != nil {
		return err
	}
	for rest := window(found, req.GetOffset(), cmp.Or(req.GetLimit(), uint32(len(found)))); ; {
		n := min(len(rest), maxPage/4) // of the longest rows, these still fit into one message
		if err := stream.Send(q.page(rest[:n], len(found))); err != nil || n == len(rest) {
			return err
		}
		rest = rest[n:]
	}
}

func (s service) list(ctx context.Context, req *registerv1.ListRowsRequest) (request, []*book.Row, error) {
	q, err := s.open(ctx, req.GetTable(), req.GetCustomer())
	if err != nil {
		return q, nil, err
	}
	found, err := q.Select(book.Query{
		Scope: q.scope, Table: q.table.Name, Search: req.GetSearch(), Where: req.GetWhere(), Sort: req.GetSort(), Descending: req.GetDescending(),
	})
	return q, found, err
}

func window(all []*book.Row, offset, limit uint32) []*book.Row {
	all = all[min(int(offset), len(all)):]
	return slices.Clip(all[:min(int(limit), len(all))])
}

func (q request) page(rows []*book.Row, total int) *registerv1.ListRowsResponse {
	out := &registerv1.ListRowsResponse{Total: uint32(total), Freshness: q.Freshness}
	for _, r := range rows {
		out.Rows = append(out.Rows, q.Message(r))
	}
	return out
}
