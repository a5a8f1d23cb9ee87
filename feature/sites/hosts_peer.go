package sites

import (
	"context"
	"net/netip"
	"slices"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/feature/sites/hosts"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/plan"
	"warren/session"
)

// hostProber tells a gateway's peers whether it reaches a host.
type hostProber struct {
	Plan func() plan.Plan
	// Serves is as in broker.Config.
	Serves func(netip.Addr) bool
}

// Probe implements PeerHostService.
func (p hostProber) Probe(ctx context.Context, req *gatewayv1.ProbeHostRequest) (*gatewayv1.ProbeHostResponse, error) {
	peer, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	return p.probe(ctx, peer.ID, req)
}

func (p hostProber) probe(ctx context.Context, from identity.NodeID, req *gatewayv1.ProbeHostRequest) (*gatewayv1.ProbeHostResponse, error) {
	now := p.Plan().Session
	name := req.GetHost()
	h, known := now.Host(name)
	granted := func(t session.Technician) bool {
		return t.Node == from && slices.ContainsFunc(now.Grants, func(g session.Grant) bool { return g.Host == name && t.Key.Equal(g.Technician) })
	}
	switch {
	case !known:
		return nil, client.SessionFault(&session.Refusal{Cause: session.CauseNoHost, Host: name})
	case from != now.Self && !slices.ContainsFunc(now.Technicians, granted):
		return nil, client.SessionFault(&session.Refusal{Cause: session.CauseTechnician, Host: name})
	case !p.Serves(h.Address):
		return nil, client.SessionFault(&session.Refusal{Cause: session.CauseHostAddress, Host: name})
	}
	rtt, answers := hosts.Probe(ctx, h, req.GetRoutine())
	return &gatewayv1.ProbeHostResponse{Answers: answers, RttMicroseconds: uint32(rtt.Microseconds())}, nil
}
