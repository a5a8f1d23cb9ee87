package sites

import (
	"context"
	"net/netip"
	"slices"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/names"
)

// nameService lists the mesh's DNS names.
type nameService struct{ sites *Sites }

// List implements gatewayv1connect.NameServiceHandler.
func (s nameService) List(ctx context.Context, req *gatewayv1.ListNamesRequest) (*gatewayv1.ListNamesResponse, error) {
	state, err := s.sites.names.State(ctx)
	if err != nil {
		return nil, err
	}

	log := s.sites.machine.Shown()
	out := &gatewayv1.ListNamesResponse{Domain: names.Domain(log), Resolver: string(state.Resolver)}
	if state.Server.IsValid() {
		out.Server = state.Server.String()
	}

	records := names.All(log)
	if query := req.GetName(); query != "" {
		r, ok := findName(log, query)
		if !ok {
			return nil, fault.New(fault.NotFound, "no name or address %.80q in %s", query, out.GetDomain()).Try("warren names")
		}
		records = slices.Values([]names.Record{r})
	}

	for r := range records {
		name := &gatewayv1.Name{Name: r.Name, Kind: r.Kind}
		for _, a := range r.Addresses {
			name.Addresses = append(name.Addresses, a.String())
		}
		out.Names = append(out.Names, name)
	}
	return out, nil
}

// findName looks up the record for query, which is an address, or a name with or without the mesh's
// domain.
func findName(log trust.Shown, query string) (names.Record, bool) {
	if a, err := netip.ParseAddr(query); err == nil {
		return names.Reverse(log, a.Unmap())
	}
	short, _ := names.Short(log, query)
	return names.Lookup(log, short+"."+names.Domain(log))
}
