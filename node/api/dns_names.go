package api

import (
	"context"
	"net/netip"
	"slices"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/node/fault"
	dns "warren/node/names"
)

// nameService lists the mesh's DNS names.
type nameService struct{ *Local }

// List implements gatewayv1connect.NameServiceHandler.
func (s nameService) List(ctx context.Context, req *gatewayv1.ListNamesRequest) (*gatewayv1.ListNamesResponse, error) {
	m, err := s.joined()
	if err != nil {
		return nil, err
	}
	state, err := m.Names.State(ctx)
	if err != nil {
		return nil, err
	}
	log := m.View.Now().Log
	out := &gatewayv1.ListNamesResponse{Domain: dns.Domain(log), Resolver: string(state.Resolver)}
	if state.Server.IsValid() {
		out.Server = state.Server.String()
	}
	records := dns.All(log)
	if word := req.GetName(); word != "" {
		r, ok := findName(log, word)
		if !ok {
			return nil, fault.New(fault.NotFound, "no name or address %.80q in %s", word, out.GetDomain()).Try("warren names")
		}
		records = slices.Values([]dns.Record{r})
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

// findName takes an address, or a name with or without the domain.
func findName(log *trust.Log, word string) (dns.Record, bool) {
	if a, err := netip.ParseAddr(word); err == nil {
		return dns.Reverse(log, a.Unmap())
	}
	short, _ := dns.Short(log, word)
	return dns.Lookup(log, short+"."+dns.Domain(log))
}
