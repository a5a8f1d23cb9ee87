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

// ClusterService implements CouncilService, the API of a controller's Raft cluster. Its callers are
// the other controllers and admins' machines.
type ClusterService struct {
	*ControllerService
	Cluster *proposer.Cluster
}

// requireController returns the caller, or an error if the caller is not a controller.
func (s ClusterService) requireController(ctx context.Context) (peertls.Peer, error) {
	peer, err := s.authenticateMember(ctx)
	if err == nil && !s.View.Now().Log.IsController(peer.ID) {
		err = fault.New(fault.Denied, "node %s is not a controller", peer.ID.Short()).Because("no-controller")
	}
	return peer, err
}

// checkLeaderCall checks that the caller is a controller and that this controller is the leader.
// Calls that are meant for the leader are never forwarded.
func (s ClusterService) checkLeaderCall(ctx context.Context) error {
	if _, err := s.requireController(ctx); err != nil {
		return err
	}
	return s.requireLeader()
}

func (s ClusterService) requireLeader() error {
	if !s.Cluster.Leads() {
		return fault.New(fault.Unavailable, "this controller does not lead").Because("no-leader")
	}
	return nil
}

// Standing returns this controller's state in the cluster. It implements CouncilService.
func (s ClusterService) Standing(ctx context.Context, _ *warrenv1.StandingRequest) (*warrenv1.StandingResponse, error) {
	if _, err := s.requireController(ctx); err != nil {
		return nil, err
	}
	return s.Cluster.Standing(), nil
}

// Order commits a command that another controller forwards to the leader. It implements
// CouncilService.
func (s ClusterService) Order(ctx context.Context, req *warrenv1.OrderRequest) (*warrenv1.OrderResponse, error) {
	if err := s.checkLeaderCall(ctx); err != nil {
		return nil, err
	}

	c, err := command.Decode(req.GetCommand())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the command: %w", err)
	}
	// Only the leader itself creates the mesh or raises the state's storage format.
	if c.Kind == command.MeshFounded || c.Kind == command.FormatRaised {
		return nil, fault.New(fault.Denied, "nobody passes on %s", c.Kind)
	}

	revision, err := s.Cluster.ProposeHere(ctx, c.Body)
	return &warrenv1.OrderResponse{Revision: revision}, err
}

// Current returns the leader's latest revision. It implements CouncilService.
func (s ClusterService) Current(ctx context.Context, _ *warrenv1.CurrentRequest) (*warrenv1.CurrentResponse, error) {
	if err := s.checkLeaderCall(ctx); err != nil {
		return nil, err
	}
	revision, err := s.Cluster.Local.Current(ctx)
	return &warrenv1.CurrentResponse{Revision: revision}, err
}

// mayChangeCluster checks that the caller may change the cluster's membership, and returns whether
// it is a controller. A controller must call the leader. An admin's machine may call any
// controller, which forwards the request.
func (s ClusterService) mayChangeCluster(ctx context.Context) (controller bool, err error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return false, err
	}

	log := s.View.Now().Log
	if log.IsController(peer.ID) {
		return true, s.requireLeader()
	}
	if t, ok := log.TechnicianOfNode(peer.ID); !ok || t.Revoked || !t.Admin {
		return false, fault.New(fault.Denied, "no admin works from node %s", peer.ID.Short()).Because("no-technician")
	}
	return false, s.Rates.Allow(ctx, peer.ID)
}

// Seat implements CouncilService: it makes a controller a voter.
func (s ClusterService) Seat(ctx context.Context, req *warrenv1.SeatRequest) (*warrenv1.SeatResponse, error) {
	fromController, err := s.mayChangeCluster(ctx)
	if err != nil {
		return nil, err
	}

	addVoter := s.Cluster.AddVoter
	if fromController {
		addVoter = s.Cluster.AddVoterHere // on this leader, without forwarding it again
	}
	voters, err := addVoter(ctx, identity.NodeID(toArray16(req.GetNode())))
	return &warrenv1.SeatResponse{Voters: uint32(voters)}, err
}

// Unseat implements CouncilService: it removes a controller from the cluster, and then commits the
// signed revocation that the request carries.
func (s ClusterService) Unseat(ctx context.Context, req *warrenv1.UnseatRequest) (*warrenv1.UnseatResponse, error) {
	fromController, err := s.mayChangeCluster(ctx)
	if err != nil {
		return nil, err
	}

	node := identity.NodeID(toArray16(req.GetNode()))
	if !revokesController(req.GetRevocation(), node) {
		return nil, fault.New(fault.Invalid, "the revocation is not that controller's")
	}

	remove := s.Cluster.RemoveController
	if fromController {
		remove = s.Cluster.RemoveControllerHere
	}
	voters, err := remove(ctx, node, req.GetRevocation())
	return &warrenv1.UnseatResponse{Voters: uint32(voters)}, err
}

// revokesController reports whether s revokes the machine node, or its controller role.
func revokesController(s *warrenv1.Statement, node identity.NodeID) bool {
	var m warrenv1.Revocation
	if _, err := identity.Open(s, identity.TypeRevocation, &m); err != nil {
		return false
	}

	kind := m.GetKind()
	isRightKind := kind == warrenv1.RevocationKind_REVOCATION_KIND_NODE || kind == warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER
	return isRightKind && string(m.GetTarget()) == string(node[:])
}

func toArray16(b []byte) (h [16]byte) {
	copy(h[:], b)
	return h
}
