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

// hostProber runs on a gateway, and tells its peers whether it reaches an adopted host.
type hostProber struct {
	Plan func() plan.Plan
	// Serves reports whether this gateway may connect to a host at the address.
	Serves func(netip.Addr) bool
}

// Probe implements PeerHostService.
func (p hostProber) Probe(ctx context.Context, req *gatewayv1.ProbeHostRequest) (*gatewayv1.ProbeHostResponse, error) {
	peer, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	return p.probeFor(ctx, peer.ID, req)
}

// probeFor probes the requested host for the machine from. That machine must be the gateway itself,
// or belong to a technician who has a grant on the host.
func (p hostProber) probeFor(ctx context.Context, from identity.NodeID, req *gatewayv1.ProbeHostRequest) (*gatewayv1.ProbeHostResponse, error) {
	sessionPlan := p.Plan().Session
	name := req.GetHost()
	h, known := sessionPlan.Host(name)
	isGranted := func(t session.Technician) bool {
		return t.Node == from && slices.ContainsFunc(sessionPlan.Grants, func(g session.Grant) bool { return g.Host == name && t.Key.Equal(g.Technician) })
	}

	switch {
	case !known:
		return nil, client.SessionFault(&session.Refusal{Cause: session.CauseNoHost, Host: name})
	case from != sessionPlan.Self && !slices.ContainsFunc(sessionPlan.Technicians, isGranted):
		return nil, client.SessionFault(&session.Refusal{Cause: session.CauseTechnician, Host: name})
	case !p.Serves(h.Address):
		return nil, client.SessionFault(&session.Refusal{Cause: session.CauseHostAddress, Host: name})
	}

	rtt, answers := hosts.Probe(ctx, h, req.GetRoutine())
	return &gatewayv1.ProbeHostResponse{Answers: answers, RttMicroseconds: uint32(rtt.Microseconds())}, nil
}
