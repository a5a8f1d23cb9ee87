package editing

import (
	"cmp"
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
)

// maxPage is the most rows that one message has.
const maxPage = 1000

func (s service) List(ctx context.Context, req *registerv1.ListRowsRequest) (*registerv1.ListRowsResponse, error) {
	q, found, err := s.selectRows(ctx, req)
	if err != nil {
		return nil, err
	}
	limit := min(cmp.Or(req.GetLimit(), maxPage), maxPage)
	return q.page(window(found, req.GetOffset(), limit), len(found)), nil
}

func (s service) ListAll(ctx context.Context, req *registerv1.ListRowsRequest, stream registerv1connect.RegisterServiceListAllServerStream) error {
	q, found, err := s.selectRows(ctx, req)
	if err != nil {
		return err
	}
	limit := cmp.Or(req.GetLimit(), uint32(len(found)))
	rest := window(found, req.GetOffset(), limit)
	for {
		n := min(len(rest), maxPage/4) // this many fit into one message, however long the rows are
		if err := stream.Send(q.page(rest[:n], len(found))); err != nil {
			return err
		}
		if n == len(rest) {
			return nil
		}
		rest = rest[n:]
	}
}

func (s service) selectRows(ctx context.Context, req *registerv1.ListRowsRequest) (request, []*book.Row, error) {
	q, err := s.open(ctx, req.GetTable(), req.GetCustomer())
	if err != nil {
		return q, nil, err
	}
	found, err := q.Select(book.Query{
		Scope: q.scope, Table: q.table.Name, Search: req.GetSearch(), Where: req.GetWhere(), Sort: req.GetSort(), Descending: req.GetDescending(),
	})
	return q, found, err
}

// window returns at most limit rows, from offset on.
func window(all []*book.Row, offset, limit uint32) []*book.Row {
	all = all[min(int(offset), len(all)):]
	return slices.Clip(all[:min(int(limit), len(all))])
}

func (q request) page(rows []*book.Row, total int) *registerv1.ListRowsResponse {
	answer := &registerv1.ListRowsResponse{Total: uint32(total), Freshness: q.Freshness}
	for _, r := range rows {
		answer.Rows = append(answer.Rows, q.Message(r))
	}
	return answer
}
