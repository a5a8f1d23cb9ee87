package sessions

import (
	"context"
	"net/netip"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/rawconn"
	"warren/session/broker"
)

// peerService answers members inside the overlay.
type peerService struct{ broker *broker.Broker }

// Hello implements PeerService.
func (s peerService) Hello(ctx context.Context, req *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	out, err := s.broker.Hello(ctx, p.ID, req)
	return out, client.SessionFault(err)
}

// Open implements PeerService.
func (s peerService) Open(ctx context.Context, req *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	out, err := s.broker.Open(ctx, p.ID, req)
	return out, client.SessionFault(err)
}

func (s peerService) attach(ctx context.Context, req *warrenv1.AttachRequest, take rawconn.Take) error {
	p, err := caller.Peer(ctx)
	if err != nil {
		return err
	}
	return client.SessionFault(s.broker.Attach(ctx, p.ID, req, take))
}

// identifyPeer implements broker.Config.Identify.
func (ss *Sessions) identifyPeer(address netip.Addr) (identity.NodeID, bool) {
	for _, p := range ss.machine.Plan().Mesh.Peers {
		if slices.Contains(p.Addresses, address) {
			return p.ID, true
		}
	}
	return identity.NodeID{}, false
}

// self signals to this very machine: a technician may work on the machine he
// sits at.
type self struct {
	broker *broker.Broker
	id     identity.NodeID
}

func (s self) Hello(ctx context.Context, req *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error) {
	out, err := s.broker.Hello(ctx, s.id, req)
	return out, client.SessionFault(err)
}

func (s self) Open(ctx context.Context, req *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error) {
	out, err := s.broker.Open(ctx, s.id, req)
	return out, client.SessionFault(err)
}
