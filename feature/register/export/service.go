package export

import (
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/internal/rpc"
	"warren/node/host"
)

// service implements ExportService.
type service struct{ register *store.Register }

// Feature serves ExportService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterExportServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// chunkSize is the maximum number of the file's bytes in one message.
const chunkSize = 1 << 20

// Export implements ExportService.
func (s service) Export(ctx context.Context, req *registerv1.ExportRowsRequest, stream registerv1connect.ExportServiceExportServerStream) error {
	query := req.GetRows()
	table, err := book.TableOf(query.GetTable())
	if err != nil {
		return err
	}
	b, scope, err := s.register.OpenFor(ctx, query.GetCustomer())
	if err != nil {
		return err
	}

	rows, err := b.Select(book.Query{
		Scope: scope, Table: table.Name, Search: query.GetSearch(), Where: query.GetWhere(), Sort: query.GetSort(), Descending: query.GetDescending(),
	})
	if err != nil {
		return err
	}

	file, err := Encode(b, rows, table, req.GetFormat())
	if err != nil {
		return err
	}

	for content := range slices.Chunk(file, chunkSize) {
		if err := stream.Send(&registerv1.ExportRowsResponse{Content: content, Rows: uint32(len(rows)), Freshness: b.Freshness}); err != nil {
			return err
		}
	}
	return nil
}
