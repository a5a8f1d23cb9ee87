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

// peerService passes other members' requests to open a session on to the broker.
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

// attachConnection passes a member's TCP connection to the session that the request names.
func (s peerService) attachConnection(ctx context.Context, req *warrenv1.AttachRequest, take rawconn.Take) error {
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

// localSignaller takes the place of a PeerService client when technicians open a session on their
// own machine. It calls the broker directly.
type localSignaller struct {
	broker *broker.Broker
	id     identity.NodeID
}

func (s localSignaller) Hello(ctx context.Context, req *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error) {
	out, err := s.broker.Hello(ctx, s.id, req)
	return out, client.SessionFault(err)
}

func (s localSignaller) Open(ctx context.Context, req *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error) {
	out, err := s.broker.Open(ctx, s.id, req)
	return out, client.SessionFault(err)
}
