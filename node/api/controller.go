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
	opts := host.PeerOptions(maxLocal)
	mux.Handle(rpc.Service(warrenv1connect.RegisterControllerServiceHandler).Handler(s.ControllerService, opts...))
	mux.Handle(rpc.Service(warrenv1connect.RegisterCouncilServiceHandler).Handler(s, opts...))
	mux.Handle(rpc.Service(warrenv1connect.RegisterWitnessServiceHandler).Handler(w, host.PeerOptions(maxNotes)...))
	return peertls.Server(mux, peertls.PeerContext)
}

// EnrolServer serves newcomers on the node port of a controller.
func EnrolServer(server warrenv1connect.EnrolServiceHandler) *http.Server {
	const maxClaim = 256 << 10
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(warrenv1connect.RegisterEnrolServiceHandler).Handler(server, host.PeerOptions(maxClaim)...))
	return peertls.Server(mux, peertls.PeerContext)
}

// ledgerTime bounds how long a controller looks for the leader on behalf of
// somebody who can ask the next one.
const ledgerTime = 3 * time.Second

// ControllerService answers members.
type ControllerService struct {
	View     *view.Cache
	Proposer proposer.Proposer
	// Enter appends an entry that this controller signs.
	Enter func(ctx context.Context, body any, done func(*trust.Log) bool) error
	// Rates bound what one member makes this controller do.
	Rates *Rates
	// Spread tells the other members what a member stated here, unless nil: they
	// may follow another controller, and meet that member by this alone.
	Spread     func(*warrenv1.Statement)
	Followers  *followers.Hub
	Heartbeats *heartbeat.Register
	// Holds is told how much of the trust log each follower has, unless nil.
	Holds func(identity.NodeID, *warrenv1.NewerRequest)
}

func (s *ControllerService) caller(ctx context.Context) (peertls.Peer, error) {
	p, ok := peertls.PeerFrom(ctx)
	if !ok {
		return p, fault.New(fault.Denied, "the caller did not prove its key")
	}
	return p, mustBeMember(s.View.Now().Log, p.ID)
}

// Follow implements ControllerService.
func (s *ControllerService) Follow(ctx context.Context, req *warrenv1.FollowRequest, stream warrenv1connect.ControllerServiceFollowServerStream) error {
	peer, err := s.caller(ctx)
	if err != nil {
		return s.lastWord(peer.ID, req, stream, err)
	}
	ctx, leave, err := s.Rates.Follow(ctx, peer.ID)
	if err != nil {
		return err
	}
	defer leave()
	s.View.Heard(peer.ID, req.GetFormat(), time.Now())
	s.take(peer, req.GetFacts())
	if s.Holds != nil {
		s.Holds(peer.ID, &warrenv1.NewerRequest{Entries: req.GetEntries(), Head: req.GetHead(), Changes: req.GetChanges(), LastChange: req.GetLastChange()})
	}
	member := func() error {
		log := s.View.Now().Log
		if d, _ := log.Device(peer.ID); d.Expired(time.Now()) { // this clock may have jumped since; see view.Cache.Unready
			s.View.Heard(peer.ID, req.GetFormat(), time.Now())
		}
		return mustBeMember(log, peer.ID)
	}
	if err := s.Followers.Serve(ctx, peer.ID, req, member, stream.Send); err != nil {
		return s.lastWord(peer.ID, req, stream, err)
	}
	return replaced(ctx)
}

// replaced is why a stream has ended, where the reason is newer streams of the same member.
func replaced(ctx context.Context) error {
	if why := (*fault.Error)(nil); errors.As(context.Cause(ctx), &why) {
		return why
	}
	return nil
}

// Attend implements ControllerService. What it does at the start is in a function of its own, because
// a small frame lets the stack of each waiting stream shrink from 16 KiB to 8.
func (s *ControllerService) Attend(ctx context.Context, req *warrenv1.AttendRequest, stream warrenv1connect.ControllerServiceAttendServerStream) error {
	a, err := s.enter(ctx, req, stream)
	if err != nil {
		return err
	}
	defer a.leave()
	if err := s.Followers.Revocations(a.ctx, a.held, a.send); err != nil {
		return err
	}
	return replaced(a.ctx)
}

// attendance is an open stream of Attend.
type attendance struct {
	ctx context.Context //nolint:containedctx // it ends the stream when newer ones replace it
	// held is the digest of the revocations that the member holds.
	held  [16]byte
	send  func([]*warrenv1.Statement) error
	leave func()
}

func (s *ControllerService) enter(ctx context.Context, req *warrenv1.AttendRequest, stream warrenv1connect.ControllerServiceAttendServerStream) (*attendance, error) {
	peer, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	ctx, uncount, err := s.Rates.Attend(ctx, peer.ID)
	if err != nil {
		return nil, err
	}
	depart := s.Heartbeats.Attend(peer.ID, req.GetMetadata())
	told, _ := gossip.Glance(req.GetMetadata()) // without any it is sent all
	a := &attendance{ctx: ctx, held: told.Revocations}
	a.send = func(news []*warrenv1.Statement) error {
		return cmp.Or(stream.Send(&warrenv1.AttendResponse{Revocations: news}), mustBeMember(s.View.Now().Log, peer.ID))
	}
	a.leave = func() {
		depart()
		uncount()
	}
	return a, nil
}

// lastWord lets a machine that was revoked or removed see so, and nothing that came later.
func (s *ControllerService) lastWord(id identity.NodeID, req *warrenv1.FollowRequest, stream warrenv1connect.ControllerServiceFollowServerStream, err error) error {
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
	_ = stream.Send(v) // it may have gone
	return err
}

// take keeps the statements a member makes of itself, and no others'.
func (s *ControllerService) take(peer peertls.Peer, facts []*warrenv1.Statement) {
	for _, f := range facts {
		for _, sig := range f.GetSignatures() {
			if identity.NodeIDOf(sig.GetKey()) == peer.ID {
				if news, err := s.View.Facts().Merge(f); err == nil && news && s.Spread != nil {
					s.Spread(f)
				}
			}
		}
	}
}

// MostSigns bounds the signatures that one call has checked.
const MostSigns = 256

// Announce implements ControllerService.
func (s *ControllerService) Announce(ctx context.Context, req *warrenv1.AnnounceRequest) (*warrenv1.AnnounceResponse, error) {
	peer, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.Rates.Allow(ctx, peer.ID); err != nil {
		return nil, err
	}
	if len(req.GetMetadata()) > MostSigns {
		return nil, fault.New(fault.Invalid, "%d signs of life at once, and at most %d are taken", len(req.GetMetadata()), MostSigns)
	}
	s.take(peer, req.GetFacts())
	for _, metadata := range req.GetMetadata() {
		s.Heartbeats.Hear(peer.ID, metadata)
	}
	var meets []identity.NodeID
	for _, id := range req.GetMeets() {
		if len(id) == len(peer.ID) {
			meets = append(meets, identity.NodeID(id))
		}
	}
	if len(meets) > 0 {
		s.Followers.Introduce(mesh.Sorted(meets))
	}
	return &warrenv1.AnnounceResponse{}, nil
}

// Propose implements ControllerService. What a command says is signed by those
// entitled, or refused when it is applied; but even what is refused is written
// to disk, so that only who has something to say gets that far.
func (s *ControllerService) Propose(ctx context.Context, req *warrenv1.ProposeRequest) (*warrenv1.ProposeResponse, error) {
	peer, err := s.caller(ctx)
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
	if err := s.mayOrder(peer, c); err != nil {
		return nil, err
	}
	revision, err := s.Proposer.Propose(ctx, c.Body)
	if err != nil {
		return nil, err
	}
	return &warrenv1.ProposeResponse{Revision: revision}, nil
}

// mayOrder: machines a technician works from, and controllers, hand in what
// people sign; every other machine only its own farewell, and what the recovery key has signed.
func (s *ControllerService) mayOrder(peer peertls.Peer, c command.Command) error {
	if c.Kind == command.InviteClaimed || c.Kind == command.MeshFounded || c.Kind == command.FormatRaised {
		return fault.New(fault.Denied, "a member does not order %s", c.Kind)
	}
	log := s.View.Now().Log
	if c.Kind == command.MembersChanged && log.HasSiteChanges() && !s.View.ReadsSites(peer.ID) {
		return fault.New(fault.Conflict, "the mesh has routes, hosts or WireGuard clients, so this version of warren can no longer change machines").
			Because("format").Try("again after upgrading this machine to the version of the controllers")
	}
	if t, ok := log.TechnicianOfNode(peer.ID); ok && !t.Revoked || log.IsController(peer.ID) {
		return cmp.Or(s.mayWriteRows(c), takesNoName(log, c))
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

// mayWriteRows refuses rows that the policy does not let their signer write. The state cannot
// ask that, because controllers of different versions may read a policy differently.
func (s *ControllerService) mayWriteRows(c command.Command) error {
	body, _ := c.Body.(*warrenv1.RowsChanged)
	for _, batch := range body.GetBatches() {
		h, key := rows.Claimed(batch)
		if t, ok := s.View.Now().Log.Technician(key); !ok || !s.View.RegisterRights(t).Write.Has(h.GetCustomer()) {
			return fault.New(fault.Denied, "the policy does not let the signer write these rows of the register").Try("ask an admin")
		}
	}
	return nil
}

// Renew implements ControllerService.
func (s *ControllerService) Renew(ctx context.Context, req *warrenv1.RenewRequest) (*warrenv1.RenewResponse, error) {
	peer, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.Rates.Allow(ctx, peer.ID); err != nil {
		return nil, err
	}
	var here warrenv1.StillHere
	signers, err := identity.Open(req.GetStatement(), identity.TypeStillHere, &here)
	renewed, _ := s.View.Now().Log.DeviceByKey(here.GetKey())
	own := renewed.ID == peer.ID || renewed.Client != nil && renewed.Client.Gateway == peer.ID
	if err != nil || !own || !signers.Has(renewed.Key) {
		return nil, fault.New(fault.Invalid, "a machine may only renew its own record and those of its clients")
	}
	err = s.Enter(ctx, &warrenv1.Renewal{Statement: req.GetStatement()}, func(log *trust.Log) bool {
		d, ok := log.Device(renewed.ID)
		return ok && d.Epoch >= here.GetEpoch()
	})
	if err != nil {
		return nil, proposer.Fault(err)
	}
	s.Followers.Wake(renewed.ID)
	return &warrenv1.RenewResponse{Revision: s.View.Now().Revision}, nil
}

// Ledger implements ControllerService: for machines a technician works from.
func (s *ControllerService) Ledger(ctx context.Context, req *warrenv1.LedgerRequest) (*warrenv1.LedgerResponse, error) {
	peer, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	log := s.View.Now().Log
	t, ok := log.TechnicianOfNode(peer.ID)
	if (!ok || t.Revoked) && !log.IsController(peer.ID) {
		return nil, fault.New(fault.Denied, "no technician works from node %s", peer.ID.Short()).Because("no-technician")
	}
	// In time for the caller to ask another controller.
	ctx, cancel := context.WithTimeout(ctx, ledgerTime)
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
