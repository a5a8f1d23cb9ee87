package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/command"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/followers"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/proposer"
	"warren/node/view"
)

// ControllerServer serves members on the node port of a controller.
func ControllerServer(s ClusterService, w WitnessService, features http.Handler) *http.Server {
	mux := http.NewServeMux()
	mux.Handle("/", features)
	opts := host.PeerOptions(maxLocalMessage)
	path, members := rpc.Service(warrenv1connect.RegisterControllerServiceHandler).Handler(s.ControllerService, opts...)
	mux.Handle(path, members)
	mux.Handle(warrenv1connect.ControllerServiceFollowProcedure, &smallFrames{members})
	mux.Handle(rpc.Service(warrenv1connect.RegisterCouncilServiceHandler).Handler(s, opts...))
	mux.Handle(rpc.Service(warrenv1connect.RegisterWitnessServiceHandler).Handler(w, host.PeerOptions(maxNoteBytes)...))
	return peertls.Server(mux, peertls.PeerContext)
}

// EnrolServer serves newcomers on the node port of a controller.
func EnrolServer(server warrenv1connect.EnrolServiceHandler) *http.Server {
	const maxClaim = 256 << 10
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(warrenv1connect.RegisterEnrolServiceHandler).Handler(server, host.PeerOptions(maxClaim)...))
	return peertls.Server(mux, peertls.PeerContext)
}

// ledgerTimeout limits how long a controller waits for the leader, since its caller can try the
// next controller.
const ledgerTimeout = 3 * time.Second

// ControllerService is the API that a controller offers to members. They keep two streams open:
// Follow, for updates of the mesh's state, and in a large mesh Attend, which shows that they are
// online. They also announce their addresses, renew their memberships and propose Raft commands.
//
// The state's core is the trust log, which has entries (memberships), changes (edits of members'
// records) and revocations. A format is a version of the state's encoding.
type ControllerService struct {
	View     *view.Cache // this controller's copy of the state
	Proposer proposer.Proposer
	// Enter signs an entry and appends it to the trust log, unless done reports that the log
	// already has its effect.
	Enter func(ctx context.Context, body any, done func(*trust.Log) bool) error
	// Rates limits each member's calls and streams.
	Rates *Rates
	// Spread gossips a statement that a member has sent here. Members that follow another
	// controller may have no other way to find that member. It may be nil.
	Spread     func(*warrenv1.Statement)
	Followers  *followers.Hub      // serves the Follow streams
	Heartbeats *heartbeat.Register // tracks who is online
	// Holds is called with each follower's position in the trust log. It may be nil.
	Holds func(identity.NodeID, *warrenv1.NewerRequest)
	// Documents knows who may decide a proposed job.
	Documents documents.Service
}

// authenticateMember returns the caller, with an error unless it is a current member.
func (s *ControllerService) authenticateMember(ctx context.Context) (peertls.Peer, error) {
	p, ok := peertls.PeerFrom(ctx)
	if !ok {
		return p, fault.New(fault.Denied, "the caller did not prove its key")
	}
	return p, mustBeMember(s.View.Now().Log, p.ID)
}

// Follow streams updates of the mesh's state to a member. It implements ControllerService. Its
// setup is in a separate function for the same reason as that of Attend.
func (s *ControllerService) Follow(ctx context.Context, req *warrenv1.FollowRequest, stream warrenv1connect.ControllerServiceFollowServerStream) error {
	f, err := s.admitFollower(ctx, req, stream)
	if err != nil {
		return err
	}
	defer f.leave()

	if err := s.Followers.Serve(f.ctx, f.id, req, f.checkMember, f.send); err != nil {
		return s.notifyIfExpelled(f.id, req, stream, err)
	}
	return replacedError(f.ctx)
}

// follower is a member with an open stream of Follow.
type follower struct {
	ctx         context.Context //nolint:containedctx // it ends the stream when newer ones replace it
	id          identity.NodeID
	checkMember func() error
	send        func(*warrenv1.View) error
	leave       func()
}

func (s *ControllerService) admitFollower(ctx context.Context, req *warrenv1.FollowRequest, stream warrenv1connect.ControllerServiceFollowServerStream) (*follower, error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, s.notifyIfExpelled(peer.ID, req, stream, err)
	}
	ctx, leave, err := s.Rates.Follow(ctx, peer.ID)
	if err != nil {
		return nil, err
	}

	// Record the newest format that the member reads, its keys and endpoints, and its log position.
	s.View.Heard(peer.ID, req.GetFormat(), time.Now())
	s.mergeOwnFacts(peer, req.GetFacts())
	if s.Holds != nil {
		s.Holds(peer.ID, &warrenv1.NewerRequest{Entries: req.GetEntries(), Head: req.GetHead(), Changes: req.GetChanges(), LastChange: req.GetLastChange(), Format: req.GetFormat()})
	}

	checkMember := func() error { return mustBeMember(s.View.Now().Log, peer.ID) }
	return &follower{ctx: ctx, id: peer.ID, checkMember: checkMember, send: stream.Send, leave: leave}, nil
}

// replacedError returns the cause of ctx if newer streams of the same member ended it, and
// otherwise nil.
func replacedError(ctx context.Context) error {
	if cause := (*fault.Error)(nil); errors.As(context.Cause(ctx), &cause) {
		return cause
	}
	return nil
}

// Attend serves a member's heartbeat stream, and sends it revocations. It implements
// ControllerService. The setup is in a separate function, because a waiting stream's stack shrinks
// from 16 KiB to 8 only if all of its frames together take less than 3,296 bytes.
func (s *ControllerService) Attend(ctx context.Context, req *warrenv1.AttendRequest, stream warrenv1connect.ControllerServiceAttendServerStream) error {
	hb, err := s.openHeartbeatStream(ctx, req, stream)
	if err != nil {
		return err
	}
	defer hb.leave()

	if err := s.Followers.Revocations(hb.ctx, hb.revocationsDigest, hb.send); err != nil {
		return err
	}
	return replacedError(hb.ctx)
}

// heartbeatStream is an open stream of Attend.
type heartbeatStream struct {
	ctx context.Context //nolint:containedctx // it ends the stream when newer ones replace it
	// revocationsDigest identifies the revocations that the member already has.
	revocationsDigest [16]byte
	send              func([]*warrenv1.Statement) error
	leave             func()
}

func (s *ControllerService) openHeartbeatStream(ctx context.Context, req *warrenv1.AttendRequest, stream warrenv1connect.ControllerServiceAttendServerStream) (*heartbeatStream, error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}
	ctx, releaseStream, err := s.Rates.Attend(ctx, peer.ID)
	if err != nil {
		return nil, err
	}

	depart := s.Heartbeats.Attend(peer.ID, req.GetMetadata())
	metadata, _ := gossip.Glance(req.GetMetadata()) // without metadata, all revocations are sent
	hb := &heartbeatStream{ctx: ctx, revocationsDigest: metadata.Revocations}
	hb.send = func(revocations []*warrenv1.Statement) error {
		// Send before checking, so that a revoked member still learns of its revocation.
		return cmp.Or(stream.Send(&warrenv1.AttendResponse{Revocations: revocations}), mustBeMember(s.View.Now().Log, peer.ID))
	}
	hb.leave = func() {
		depart()
		releaseStream()
	}
	return hb, nil
}

// notifyIfExpelled returns err. If err says that an admin has revoked the machine or a customer's
// manager has removed it, it first sends the machine proof of that, but nothing later.
func (s *ControllerService) notifyIfExpelled(id identity.NodeID, req *warrenv1.FollowRequest, stream warrenv1connect.ControllerServiceFollowServerStream, err error) error {
	reason := fault.Of(err).Reason
	if reason != "revoked" && reason != "removed" {
		return err
	}

	log := s.View.Now().Log
	mesh := log.Mesh()
	v := &warrenv1.View{Mesh: mesh[:], Revocations: log.Revocations()}
	if reason == "removed" {
		v.FromSequence = req.GetEntries()
		v.FromChange = req.GetChanges()
		v.Entries, v.Changes = log.UpToRemoval(id, req.GetEntries(), req.GetChanges())
	}
	_ = stream.Send(v) // the machine may have disconnected
	return err
}

// mergeOwnFacts stores the facts (keys and endpoints) that peer itself has signed, and ignores
// others.
func (s *ControllerService) mergeOwnFacts(peer peertls.Peer, facts []*warrenv1.Statement) {
	for _, f := range facts {
		for _, sig := range f.GetSignatures() {
			if identity.NodeIDOf(sig.GetKey()) == peer.ID {
				if isNew, err := s.View.Facts().Merge(f); err == nil && isNew && s.Spread != nil {
					s.Spread(f)
				}
			}
		}
	}
}

// MostSigns limits the signs of life (signed gossip metadata) in one Announce call, since each
// costs a signature check.
const MostSigns = 256

// Announce accepts a member's new keys and endpoints, signs of life from it or its neighbours, and
// the IDs of its new peers, which are then told of it at once. It implements ControllerService.
func (s *ControllerService) Announce(ctx context.Context, req *warrenv1.AnnounceRequest) (*warrenv1.AnnounceResponse, error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.Rates.Allow(ctx, peer.ID); err != nil {
		return nil, err
	}
	if len(req.GetMetadata()) > MostSigns {
		return nil, fault.New(fault.Invalid, "%d signs of life at once, and at most %d are taken", len(req.GetMetadata()), MostSigns)
	}

	s.mergeOwnFacts(peer, req.GetFacts())
	for _, metadata := range req.GetMetadata() {
		s.Heartbeats.Hear(peer.ID, metadata)
	}

	var newPeers []identity.NodeID
	for _, id := range req.GetMeets() {
		if len(id) == len(peer.ID) {
			newPeers = append(newPeers, identity.NodeID(id))
		}
	}
	if len(newPeers) > 0 {
		s.Followers.Introduce(mesh.Sorted(newPeers))
	}
	return &warrenv1.AnnounceResponse{}, nil
}

// Propose commits a member's command. It implements ControllerService. The command's signatures are
// checked when it is applied, but even a command that is refused then has been written to disk. So
// checkMayPropose first turns away callers that have no business sending it.
func (s *ControllerService) Propose(ctx context.Context, req *warrenv1.ProposeRequest) (*warrenv1.ProposeResponse, error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.Rates.Allow(ctx, peer.ID); err != nil {
		return nil, err
	}

	c, err := command.Decode(req.GetCommand())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the command: %w", err)
	}
	if err := s.checkMayPropose(peer, c); err != nil {
		return nil, err
	}

	revision, err := s.Proposer.Propose(ctx, c.Body)
	if err != nil {
		return nil, err
	}
	return &warrenv1.ProposeResponse{Revision: revision}, nil
}

// checkMayPropose lets technicians' machines and controllers propose commands that people sign. Any
// other machine may only propose its own revocation, and commands that the recovery key has signed.
func (s *ControllerService) checkMayPropose(peer peertls.Peer, c command.Command) error {
	// Only controllers create these commands.
	if c.Kind == command.InviteClaimed || c.Kind == command.MeshFounded || c.Kind == command.FormatRaised {
		return fault.New(fault.Denied, "a member does not order %s", c.Kind)
	}

	log := s.View.Now().Log
	t, ok := log.TechnicianOfNode(peer.ID)
	hasTechnician := ok && !t.Revoked
	if hasTechnician || log.IsController(peer.ID) {
		return cmp.Or(s.mayWriteRows(c), s.checkNotReadOnly(c), checkNamesStillFree(log, c))
	}

	if signedByRecoveryKey(log, c) {
		return nil
	}
	if body, ok := c.Body.(*warrenv1.Revoked); ok && len(body.GetMore()) == 0 {
		var m warrenv1.Revocation
		signers, err := identity.Open(body.GetRevocation(), identity.TypeRevocation, &m)
		if err == nil && signers.Has(peer.Key) && string(m.GetTarget()) == string(peer.ID[:]) {
			return nil
		}
	}
	return fault.New(fault.Denied, "no technician works from node %s", peer.ID.Short()).Because("no-technician")
}

// mayWriteRows refuses rows of the register (the inventory of a firm's components) that the policy
// does not let their signer write. The state machine cannot check that, because controllers of
// different versions may read a policy differently.
func (s *ControllerService) mayWriteRows(c command.Command) error {
	body, _ := c.Body.(*warrenv1.RowsChanged)
	for _, batch := range body.GetBatches() {
		header, key := rows.Claimed(batch) // not verified yet
		if t, ok := s.View.Now().Log.Technician(key); !ok || !s.View.RegisterRights(t).Write.Has(header.GetCustomer()) {
			return fault.New(fault.Denied, "the policy does not let the signer write these rows of the register").Try("ask an admin").Says(fault.NotGranted)
		}
	}
	return nil
}

// Renew extends the membership of the caller or, for a gateway, of one of its plain WireGuard
// clients. It implements ControllerService.
func (s *ControllerService) Renew(ctx context.Context, req *warrenv1.RenewRequest) (*warrenv1.RenewResponse, error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.Rates.Allow(ctx, peer.ID); err != nil {
		return nil, err
	}

	var renewal warrenv1.StillHere
	signers, err := identity.Open(req.GetStatement(), identity.TypeStillHere, &renewal)
	renewed, _ := s.View.Now().Log.DeviceByKey(renewal.GetKey())
	isOwnClient := renewed.Client != nil && renewed.Client.Gateway == peer.ID
	mayRenew := renewed.ID == peer.ID || isOwnClient
	if err != nil || !mayRenew || !signers.Has(renewed.Key) {
		return nil, fault.New(fault.Invalid, "a machine may only renew its own record and those of its clients")
	}

	err = s.Enter(ctx, &warrenv1.Renewal{Statement: req.GetStatement()}, func(log *trust.Log) bool {
		d, ok := log.Device(renewed.ID)
		return ok && d.Epoch >= renewal.GetEpoch() // each renewal raises the epoch
	})
	if err != nil {
		return nil, proposer.Fault(err)
	}

	s.Followers.Wake(renewed.ID)
	return &warrenv1.RenewResponse{Revision: s.View.Now().Revision}, nil
}

// Ledger returns the invites and the requests to join, to technicians' machines and controllers. It
// implements ControllerService.
func (s *ControllerService) Ledger(ctx context.Context, req *warrenv1.LedgerRequest) (*warrenv1.LedgerResponse, error) {
	peer, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}

	log := s.View.Now().Log
	t, ok := log.TechnicianOfNode(peer.ID)
	if (!ok || t.Revoked) && !log.IsController(peer.ID) {
		return nil, fault.New(fault.Denied, "no technician works from node %s", peer.ID.Short()).Because("no-technician")
	}

	// Give up in time for the caller to try another controller.
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	claims := proposer.AllClaims
	if req.GetPendingOnly() {
		claims = proposer.PendingClaims
	}
	ledger, err := s.Proposer.Ledger(ctx, claims)
	if err != nil || log.IsController(peer.ID) {
		return ledger, err
	}
	return visibleLedger(ledger, log.Mesh(), s.View.Visible(peer.ID, t.Name)), nil
}
