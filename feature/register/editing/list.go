package editing

import (
	"cmp"
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
)

// maxPageRows is the maximum number of rows in one message.
const maxPageRows = 1000

// List implements RegisterService.
func (s service) List(ctx context.Context, req *registerv1.ListRowsRequest) (*registerv1.ListRowsResponse, error) {
	q, found, err := s.selectRows(ctx, req)
	if err != nil {
		return nil, err
	}
	limit := min(cmp.Or(req.GetLimit(), maxPageRows), maxPageRows)
	return q.pageResponse(sliceRows(found, req.GetOffset(), limit), len(found)), nil
}

// ListAll implements RegisterService.
func (s service) ListAll(ctx context.Context, req *registerv1.ListRowsRequest, stream registerv1connect.RegisterServiceListAllServerStream) error {
	q, found, err := s.selectRows(ctx, req)
	if err != nil {
		return err
	}

	limit := cmp.Or(req.GetLimit(), uint32(len(found)))
	rest := sliceRows(found, req.GetOffset(), limit)
	for {
		n := min(len(rest), maxPageRows/4) // this many fit into one message, however long the rows are
		if err := stream.Send(q.pageResponse(rest[:n], len(found))); err != nil {
			return err
		}
		if n == len(rest) {
			return nil
		}
		rest = rest[n:]
	}
}

func (s service) selectRows(ctx context.Context, req *registerv1.ListRowsRequest) (request, []*book.Row, error) {
	q, err := s.openRequest(ctx, req.GetTable(), req.GetCustomer())
	if err != nil {
		return q, nil, err
	}
	found, err := q.Select(book.Query{
		Scope: q.scope, Table: q.table.Name, Search: req.GetSearch(), Where: req.GetWhere(), Sort: req.GetSort(), Descending: req.GetDescending(),
	})
	return q, found, err
}

// sliceRows returns at most limit rows, starting at offset.
func sliceRows(all []*book.Row, offset, limit uint32) []*book.Row {
	all = all[min(int(offset), len(all)):]
	return slices.Clip(all[:min(int(limit), len(all))])
}

func (q request) pageResponse(rows []*book.Row, total int) *registerv1.ListRowsResponse {
	response := &registerv1.ListRowsResponse{Total: uint32(total), Freshness: q.Freshness}
	for _, r := range rows {
		response.Rows = append(response.Rows, q.Message(r))
	}
	return response
}
