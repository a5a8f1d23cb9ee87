package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/proposer"
)

// ClusterService answers the other controllers, and admins' nodes.
type ClusterService struct {
	*ControllerService
	Cluster *proposer.Cluster
}

// otherController is the caller, where that is another controller.
func (s ClusterService) otherController(ctx context.Context) (peertls.Peer, error) {
	peer, err := s.caller(ctx)
	if err == nil && !s.View.Now().Log.IsController(peer.ID) {
		err = fault.New(fault.Denied, "node %s is not a controller", peer.ID.Short()).Because("no-controller")
	}
	return peer, err
}

// leading is otherController, where this controller leads: it is asked as the leader
// and passes nothing on.
func (s ClusterService) leading(ctx context.Context) error {
	if _, err := s.otherController(ctx); err != nil {
		return err
	}
	return s.leads()
}

func (s ClusterService) leads() error {
	if !s.Cluster.Leads() {
		return fault.New(fault.Unavailable, "this controller does not lead").Because("no-leader")
	}
	return nil
}

// Standing implements CouncilService.
func (s ClusterService) Standing(ctx context.Context, _ *warrenv1.StandingRequest) (*warrenv1.StandingResponse, error) {
	if _, err := s.otherController(ctx); err != nil {
		return nil, err
	}
	return s.Cluster.Standing(), nil
}

// Order implements CouncilService.
func (s ClusterService) Order(ctx context.Context, req *warrenv1.OrderRequest) (*warrenv1.OrderResponse, error) {
	if err := s.leading(ctx); err != nil {
		return nil, err
	}
	c, err := command.Decode(req.GetCommand())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the command: %w", err)
	}
	if c.Kind == command.MeshFounded || c.Kind == command.FormatRaised {
		return nil, fault.New(fault.Denied, "nobody passes on %s", c.Kind)
	}
	revision, err := s.Cluster.ProposeHere(ctx, c.Body)
	return &warrenv1.OrderResponse{Revision: revision}, err
}

// Current implements CouncilService.
func (s ClusterService) Current(ctx context.Context, _ *warrenv1.CurrentRequest) (*warrenv1.CurrentResponse, error) {
	if err := s.leading(ctx); err != nil {
		return nil, err
	}
	revision, err := s.Cluster.Local.Current(ctx)
	return &warrenv1.CurrentResponse{Revision: revision}, err
}

// mayChangeCluster is who may change the cluster: a controller, which asks the leader
// alone, or the node an admin works from, for which any controller asks on.
func (s ClusterService) mayChangeCluster(ctx context.Context) (controller bool, err error) {
	peer, err := s.caller(ctx)
	if err != nil {
		return false, err
	}
	log := s.View.Now().Log
	if log.IsController(peer.ID) {
		return true, s.leads()
	}
	if t, ok := log.TechnicianOfNode(peer.ID); !ok || t.Revoked || !t.Admin {
		return false, fault.New(fault.Denied, "no admin works from node %s", peer.ID.Short()).Because("no-technician")
	}
	return false, s.Rates.Allow(ctx, peer.ID)
}

// Seat implements CouncilService: it makes a controller a voter.
func (s ClusterService) Seat(ctx context.Context, req *warrenv1.SeatRequest) (*warrenv1.SeatResponse, error) {
	here, err := s.mayChangeCluster(ctx)
	if err != nil {
		return nil, err
	}
	seat := s.Cluster.AddVoter
	if here {
		seat = s.Cluster.AddVoterHere
	}
	voters, err := seat(ctx, identity.NodeID(hash16(req.GetNode())))
	return &warrenv1.SeatResponse{Voters: uint32(voters)}, err
}

// Unseat implements CouncilService: it removes a controller.
func (s ClusterService) Unseat(ctx context.Context, req *warrenv1.UnseatRequest) (*warrenv1.UnseatResponse, error) {
	here, err := s.mayChangeCluster(ctx)
	if err != nil {
		return nil, err
	}
	node := identity.NodeID(hash16(req.GetNode()))
	if !revokes(req.GetRevocation(), node) {
		return nil, fault.New(fault.Invalid, "the revocation is not that controller's")
	}
	unseat := s.Cluster.RemoveController
	if here {
		unseat = s.Cluster.RemoveControllerHere
	}
	voters, err := unseat(ctx, node, req.GetRevocation())
	return &warrenv1.UnseatResponse{Voters: uint32(voters)}, err
}

// revokes tells whether a statement revokes a machine, or its right to order.
func revokes(s *warrenv1.Statement, node identity.NodeID) bool {
	var m warrenv1.Revocation
	if _, err := identity.Open(s, identity.TypeRevocation, &m); err != nil {
		return false
	}
	kind := m.GetKind()
	right := kind == warrenv1.RevocationKind_REVOCATION_KIND_NODE || kind == warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER
	return right && string(m.GetTarget()) == string(node[:])
}

func hash16(b []byte) (h [16]byte) {
	copy(h[:], b)
	return h
}
