package enrol

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/internal/throttle"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// AwaitTime is how long Await holds a request open.
const AwaitTime = 20 * time.Second

// Limits on the memory and work that non-members can demand of a Server.
const (
	nonceTime = 10 * time.Minute
	maxNonces = 4096
	// claimTries bounds the proposals of one claim. Each may take as long as a leader election.
	claimTries = 2
	// claimsAtOnce keeps each claim's wait for the leader short. The others wait for their turn.
	claimsAtOnce = 32
	// sendsAtOnce newcomers are sent the trust log at a time. A slow reader holds its slot for at
	// most sendTime.
	sendsAtOnce = 16
	sendTime    = 5 * time.Second
)

// addressTaken is the error reason that makes a newcomer ask for another address and claim again.
const addressTaken = "address-taken"

// wrongClock is the error reason for a refusal that setting a clock would fix.
const wrongClock = "clock"

// Ledger is the part of the controller's Raft replica that a Server needs.
type Ledger interface {
	State() *state.State
	// Current waits until State has everything that was committed before the call.
	Current(ctx context.Context) error
	Propose(ctx context.Context, body proto.Message) (revision uint64, err error)
	// Enter appends an entry to the trust log, unless done reports that it is already there. The
	// controller's signature vouches only for the entry's position and time.
	Enter(ctx context.Context, body any, done func(*trust.Log) bool) error
	// Learn stores a statement that a member has signed about itself, such as its tunnel keys.
	Learn(*warrenv1.Statement)
	// Heard records the newest format that a newcomer can read. A format is a version number of the
	// replicated data, which rises with releases of warren.
	Heard(node identity.NodeID, format uint32)
	// Needs returns the oldest format version with which a machine can be a member.
	Needs() uint32
	// First returns the part of a newly admitted machine's state that begins at the entry from of the
	// trust log.
	First(from uint64) *warrenv1.View
}

// Server runs on a controller, and serves newcomers: machines that want to join with an invite. A
// newcomer calls Greet for the invite, sends its signed join request with Claim, and calls Await
// for the decision. It is a member once the trust log, the mesh's signed chain of records, has an
// entry for it. Depending on the invite, that happens at once or needs a person's approval.
//
// Refusals may carry a hint for the user (Try), a reason for programs (Because), and a message code
// with arguments (Says), from which the newcomer takes a suggested name.
type Server struct {
	mesh   identity.MeshID
	ledger Ledger
	log    *slog.Logger
	now    func() time.Time
	claims chan struct{} // semaphore for the claims that are being committed
	sends  chan struct{} // semaphore for the Views that are being sent

	failures throttle.Limiter[netip.Addr]

	mu     sync.Mutex
	nonces map[identity.NodeID]issuedNonce
}

type issuedNonce struct {
	nonce [32]byte
	at    time.Time
}

// NewServer makes the Server of a controller.
func NewServer(mesh identity.MeshID, ledger Ledger, log *slog.Logger) *Server {
	return &Server{
		mesh: mesh, ledger: ledger, log: log, now: time.Now, claims: make(chan struct{}, claimsAtOnce), sends: make(chan struct{}, sendsAtOnce),
		nonces:   map[identity.NodeID]issuedNonce{},
		failures: throttle.Limiter[netip.Addr]{Interval: time.Minute / 5, Burst: 5},
	}
}

// Greet returns the signed invite, the log's entries that prove the inviter's authority (vouchers),
// a nonce for the claim, and a free IPv4 address.
func (s *Server) Greet(ctx context.Context, req *warrenv1.GreetRequest) (*warrenv1.GreetResponse, error) {
	peer, err := s.acceptCaller(ctx)
	if err != nil {
		return nil, err
	}
	if string(req.GetMesh()) != string(s.mesh[:]) {
		return nil, s.countFailure(peer, fault.New(fault.Denied, "the invite is for another mesh").Because("foreign"))
	}

	row, err := s.findInvite(req.GetInvite())
	if err != nil {
		return nil, s.countFailure(peer, err)
	}
	if err := s.checkInviteUsable(row, peer.ID); err != nil {
		return nil, err
	}
	requiredFormat := max(s.ledger.Needs(), state.FormatOf(row.Invite))
	if req.GetFormat() < requiredFormat {
		return nil, TooOld("this machine")
	}

	nonce, err := s.issueNonce(peer.ID)
	if err != nil {
		return nil, err
	}

	log := s.stateSnapshot().Log()
	vouchers, err := log.Vouchers(row.Invite.Signer)
	if err != nil {
		return nil, fault.New(fault.Internal, "vouch for the inviter: %w", err)
	}
	ipv4, err := log.FreeIPv4(peer.ID)
	if err != nil {
		return nil, fault.New(fault.Conflict, "the mesh has %w left", err).
			Try("ask an admin to revoke machines that are gone; if that is done already, any change of the policy frees their addresses")
	}
	return &warrenv1.GreetResponse{Invite: row.Statement, Vouchers: vouchers, Nonce: nonce[:], Ipv4: ipv4.AsSlice()}, nil
}

// Claim verifies and commits a join request, and admits the machine if no approval is needed.
func (s *Server) Claim(ctx context.Context, req *warrenv1.ClaimRequest) (*warrenv1.ClaimResponse, error) {
	select {
	case s.claims <- struct{}{}:
		defer func() { <-s.claims }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	peer, err := s.acceptCaller(ctx)
	if err != nil {
		return nil, err
	}
	row, claim, err := s.verifyClaim(req.GetClaim(), peer)
	if err != nil {
		return nil, s.countFailure(peer, err)
	}

	if err := s.checkInviteUsable(row, peer.ID); err != nil {
		return nil, err
	}
	if err := s.checkClock(row.Invite, claim); err != nil { // before the claim uses the invite up
		return nil, err
	}

	if err := s.checkName(row, claim); err != nil { // a committed claim with a taken name would wait for ever
		return nil, err
	}

	if err := s.commitClaim(ctx, &warrenv1.InviteClaimed{Claim: req.GetClaim(), From: peer.Address.String()}); err != nil {
		if errors.Is(err, state.ErrUsed) && s.usedOnlyByRejected(row.Invite.ID) {
			return nil, rejectedError(s.stateSnapshot().Log().Name())
		}
		return nil, explainRefusal(err)
	}

	s.ledger.Heard(claim.Node, claim.Format())
	if !row.Invite.Approval {
		if err := s.admitWithoutApproval(ctx, row, req.GetClaim(), claim); err != nil {
			return nil, err
		}
	}

	c, ok := s.stateSnapshot().Claim(claim.Invite, claim.Node)
	if !ok {
		return nil, fault.New(fault.Internal, "the join request was recorded but cannot be found")
	}
	s.log.Info("invite was claimed", "invite", fmt.Sprintf("%x", claim.Invite), "node", claim.Node.Short(), "name", claim.Name)
	return &warrenv1.ClaimResponse{State: c.State}, nil
}

// commitClaim proposes a claim, and retries if the leader failed meanwhile. A repeated claim counts
// once, and the retry lets the newcomer learn the outcome.
func (s *Server) commitClaim(ctx context.Context, m *warrenv1.InviteClaimed) error {
	for tries := 1; ; tries++ {
		_, err := s.ledger.Propose(ctx, m)
		if !errors.Is(err, store.ErrUnknownOutcome) || tries == claimTries || ctx.Err() != nil {
			return err
		}
	}
}

// verifyClaim checks that a claim is valid, comes from the calling machine, and has that machine's
// nonce.
func (s *Server) verifyClaim(stmt *warrenv1.Statement, peer peertls.Peer) (state.InviteRow, invite.Claim, error) {
	var m warrenv1.Claim
	if _, err := identity.Open(stmt, identity.TypeClaim, &m); err != nil {
		return state.InviteRow{}, invite.Claim{}, fault.New(fault.Invalid, "the join request is not valid: %w", err)
	}

	row, err := s.findInvite(m.GetInvite())
	if err != nil {
		return row, invite.Claim{}, err
	}
	claim, err := invite.OpenClaim(stmt, row.Invite)
	if err != nil {
		return row, claim, fault.New(fault.Denied, "the join request is not valid: %w", err)
	}

	if claim.Node != peer.ID {
		return row, claim, fault.New(fault.Denied, "the join request is for another machine")
	}
	if !s.isValidNonce(peer.ID, claim.Nonce) {
		return row, claim, fault.New(fault.Unavailable, "the join request arrived too late").Try("join again")
	}
	return row, claim, nil
}

// usedOnlyByRejected reports whether an invite was used, and only by machines that were rejected. A
// rejected machine deletes its key, so it is not recognised when it tries again.
func (s *Server) usedOnlyByRejected(id invite.ID) bool {
	view := s.stateSnapshot()
	row, _ := view.Invite(id)
	return len(row.Nodes) > 0 && !slices.ContainsFunc(row.Nodes, func(node identity.NodeID) bool {
		c, ok := view.Claim(id, node)
		return !ok || c.State != warrenv1.ClaimState_CLAIM_STATE_REJECTED
	})
}

// checkNameNotTaken refuses a name that another machine or a technician has, and suggests a free
// name.
func (s *Server) checkNameNotTaken(row state.InviteRow, claim invite.Claim) error {
	log := s.stateSnapshot().Log()
	if dev, ok := log.DeviceByName(claim.Name); ok && !dev.Revoked && dev.ID != claim.Node {
		return fault.New(fault.Conflict, "the mesh already has a machine named %q", claim.Name).
			Try("--name NAME; if this machine takes its place, then run on an admin's machine: warren approve NAME --replaces %s", claim.Name).
			Says(fault.NameTaken, claim.Name, log.FreeName(claim.Name, row.Invite.Approval))
	}

	t, known := log.TechnicianByName(claim.Name)
	isTechnicianName := known && !t.Revoked
	if isTechnicianName && row.Invite.Long() { // revoking the newcomer by name would revoke the technician too
		const withApproval = false
		free := log.FreeName(identity.Suffixed(claim.Name, "-2"), withApproval)
		return fault.New(fault.Conflict, "this machine can join as %s", free).Because(Renamed).Try("--name %s", free).Says(fault.NameHeld, claim.Name, free)
	}
	if isTechnicianName && claim.Technician != nil && claim.Person() == claim.Name {
		return fault.New(fault.Conflict, "the mesh already has a technician named %q", claim.Name).Try("--name NAME")
	}
	return nil
}

// checkNameNotReserved refuses a name that the trust log reserves, and suggests a free name. A name
// is reserved for a machine that joined under it and was renamed, or for a machine that left. An
// admin's approval frees the latter; an admission without approval cannot.
func (s *Server) checkNameNotReserved(row state.InviteRow, claim invite.Claim) error {
	log := s.stateSnapshot().Log()
	if _, isMember := log.Device(claim.Node); isMember {
		return nil
	}

	free := log.FreeName(claim.Name, row.Invite.Approval)
	if free == claim.Name {
		return nil
	}
	if dev, ok := log.FormerlyNamed(claim.Name); ok && !dev.Revoked {
		return fault.New(fault.Conflict, "the name %q is reserved for %s, which joined under it", claim.Name, dev.Name).
			Try("--name %s", free).Says(fault.NameTaken, claim.Name, free)
	}
	return fault.New(fault.Conflict, "the name %q is reserved for a machine that left, until an admin signs the next change", claim.Name).
		Because("name-held").Try("--name %s", free).Says(fault.NameHeld, claim.Name, free)
}

// admitWithoutApproval commits the admission of a machine whose invite needs no approval. The
// entry's authority comes from the signed invite and claim inside it.
func (s *Server) admitWithoutApproval(ctx context.Context, row state.InviteRow, statement *warrenv1.Statement, claim invite.Claim) error {
	err := s.ledger.Enter(ctx, &warrenv1.Admission{Invite: row.Statement, Claim: statement}, func(log *trust.Log) bool {
		_, isMember := log.Device(claim.Node)
		return isMember
	})
	if errors.Is(err, trust.ErrDuplicate) || errors.Is(err, state.ErrTaken) { // another machine has joined meanwhile
		if taken := s.checkName(row, claim); taken != nil {
			return taken
		}
		return fault.New(fault.Unavailable, "another machine got the address meant for this one").Because(addressTaken).Try("again")
	}
	return explainRefusal(err)
}

// Await returns the state of the newcomer's claim, waiting up to AwaitTime for a decision unless
// the request asks for it now. An admitted machine also gets the trust log and the policy.
func (s *Server) Await(ctx context.Context, req *warrenv1.AwaitRequest) (*warrenv1.AwaitResponse, error) {
	peer, err := s.acceptCaller(ctx)
	if err != nil {
		return nil, err
	}
	if string(req.GetNode()) != string(peer.ID[:]) || len(req.GetInvite()) != len(invite.ID{}) {
		return nil, s.countFailure(peer, fault.New(fault.Denied, "a machine may only ask for its own join request"))
	}

	id := invite.ID(req.GetInvite())
	timeout := time.NewTimer(AwaitTime)
	defer timeout.Stop()
	for {
		watch := s.ledger.State().Watch()
		claim, ok := s.stateSnapshot().Claim(id, peer.ID)
		switch {
		case !ok:
			return nil, s.countFailure(peer, fault.New(fault.Denied, "there is no such join request").Because("unknown"))
		case claim.State == warrenv1.ClaimState_CLAIM_STATE_ADMITTED:
			if dev, ok := s.stateSnapshot().Log().Device(peer.ID); !ok || dev.Gone() {
				return nil, fault.New(fault.Denied, "this machine's key was revoked").Because("revoked").Try("warren leave, then join with a new link")
			}
			if err := s.acquireSendSlot(ctx); err != nil {
				return nil, err
			}
			s.ledger.Learn(claim.Claim.KeysStatement)
			return &warrenv1.AwaitResponse{State: claim.State, View: s.ledger.First(req.GetEntries())}, nil
		case claim.State == warrenv1.ClaimState_CLAIM_STATE_PENDING && s.isWithdrawn(id):
			return nil, fault.Of(explainRefusal(state.ErrRevoked)).Try("warren leave, then join with a new link")
		case claim.State != warrenv1.ClaimState_CLAIM_STATE_PENDING, req.GetNow():
			return &warrenv1.AwaitResponse{State: claim.State}, nil
		}

		select {
		case <-watch:
		case <-timeout.C:
			return &warrenv1.AwaitResponse{State: claim.State}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// acquireSendSlot keeps a thousand newcomers from each having a copy of the log in memory. The slot
// is released when the response is sent, which ends ctx, or after sendTime.
func (s *Server) acquireSendSlot(ctx context.Context) error {
	select {
	case s.sends <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(AwaitTime):
		return fault.New(fault.Unavailable, "this controller is busy with other newcomers").Try("again in a moment")
	}

	turn, end := context.WithTimeout(ctx, sendTime)
	context.AfterFunc(turn, func() {
		end()
		<-s.sends
	})
	return nil
}

func (s *Server) stateSnapshot() state.View { return s.ledger.State().Snapshot() }

func (s *Server) findInvite(id []byte) (state.InviteRow, error) {
	if len(id) == len(invite.ID{}) {
		if row, ok := s.stateSnapshot().Invite(invite.ID(id)); ok {
			return row, nil
		}
	}
	return state.InviteRow{}, fault.New(fault.Denied, "the mesh does not know this invite").Because("unknown").Try("ask for a new link")
}

// checkInviteUsable refuses early, and with a clear message, a claim that would fail to commit
// anyway.
func (s *Server) checkInviteUsable(row state.InviteRow, node identity.NodeID) error {
	inv := row.Invite
	switch log := s.stateSnapshot().Log(); {
	case log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_NODE, node[:]):
		return fault.New(fault.Denied, "this machine's key was revoked").Because("revoked").Try("warren leave, then join with a new link")
	case s.isWithdrawn(inv.ID):
		return explainRefusal(state.ErrRevoked)
	}

	if c, ok := s.stateSnapshot().Claim(inv.ID, node); ok {
		if c.State == warrenv1.ClaimState_CLAIM_STATE_REJECTED {
			return rejectedError(s.stateSnapshot().Log().Name())
		}
		return nil // the same machine again
	}

	switch err := inv.At(s.now()); {
	case errors.Is(err, invite.ErrNotYet):
		return fault.New(fault.Denied, "the invite was made at %s, but the controller's clock shows %s", fault.ClockReading(inv.NotBefore), fault.ClockReading(s.now())).
			Because(wrongClock).Try(fault.SetClock)
	case err != nil:
		return fault.Of(explainRefusal(state.ErrExpired)).Try("ask for a new link; the controller's clock shows %s", fault.ClockReading(s.now()))
	}
	return nil
}

// checkClock refuses a claim that the trust log would not admit because of its time. An approval
// goes by the approver's clock instead.
func (s *Server) checkClock(inv invite.Invite, claim invite.Claim) error {
	// inv.At returns nil if the invite is valid at a time. Refuse only if it is valid by the
	// controller's clock but not by the newcomer's.
	if inv.Approval || inv.At(claim.Time) == nil || inv.At(s.now()) != nil {
		return nil
	}
	return fault.New(fault.Denied, "the invite is not valid by this machine's clock, which shows %s; the controller's shows %s", fault.ClockReading(claim.Time), fault.ClockReading(s.now())).
		Because(wrongClock).Try(fault.SetClock)
}

// TooOld returns the error for a machine whose version could not read the policy or the trust log.
func TooOld(machine string) *fault.Error {
	return fault.New(fault.Conflict, "%s runs a version of warren that is too old for this mesh or this invite", machine).
		Because("too-old").Try("install the version that the mesh runs, then join again")
}

// isWithdrawn reports whether an invite or its inviter was revoked, so that nobody can approve its
// claims.
func (s *Server) isWithdrawn(id invite.ID) bool {
	view := s.stateSnapshot()
	row, _ := view.Invite(id)
	return row.Revoked || view.Log().Revoked(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, row.Invite.Signer)
}

// rejectedError returns the error for a rejected machine, which cannot use the same link again.
func rejectedError(mesh string) error {
	return fault.New(fault.Denied, "the mesh %q turned this machine away", mesh).Because("rejected").Try("ask for a new link")
}

// explainRefusal turns an error of the replicated state into a message for the newcomer.
func explainRefusal(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, state.ErrUsed):
		return fault.New(fault.Denied, "the invite has already been used").Because("used").Try("ask for a new link")
	case errors.Is(err, state.ErrExpired):
		return fault.New(fault.Denied, "the invite has expired").Because("expired").Try("ask for a new link")
	case errors.Is(err, state.ErrRevoked):
		return fault.New(fault.Denied, "the invite was revoked").Because("revoked").Try("ask for a new link")
	case errors.Is(err, state.ErrFull):
		return fault.New(fault.Unavailable, "too many machines are waiting for approval").Because("full").Try("again once an admin has decided on them")
	case errors.Is(err, state.ErrUnknown):
		return fault.New(fault.Denied, "the mesh does not know this invite").Because("unknown").Try("ask for a new link")
	}
	return err
}

// acceptCaller returns the newcomer that made the request. It refuses an address with too many
// failed attempts, and waits until this controller's state is current.
func (s *Server) acceptCaller(ctx context.Context) (peertls.Peer, error) {
	peer, ok := peertls.PeerFrom(ctx)
	if !ok {
		return peer, fault.New(fault.Denied, "the caller did not prove its key")
	}
	if s.failures.Exhausted(peertls.SourceOf(peer.Address.String())) && !s.isKnownMachine(peer.ID) {
		return peer, fault.New(fault.Unavailable, "too many failed attempts from %s", peer.Address.Addr()).Try("again in a minute")
	}
	return peer, s.ledger.Current(ctx)
}

// isKnownMachine reports whether a machine is a member or has a pending claim. Such a machine is
// not throttled for the failures of other machines behind its address.
func (s *Server) isKnownMachine(id identity.NodeID) bool {
	if dev, ok := s.stateSnapshot().Log().Device(id); ok && !dev.Gone() {
		return true
	}
	return slices.ContainsFunc(s.stateSnapshot().Pending(), func(c state.ClaimRow) bool { return c.Claim.Node == id })
}

// countFailure counts a failed attempt and returns err. Each address, or IPv6 network, is
// allowed five a minute.
func (s *Server) countFailure(peer peertls.Peer, err error) error {
	s.failures.Allow(peertls.SourceOf(peer.Address.String()))
	s.log.Debug("newcomer was refused", "from", peer.Address.Addr().String(), "err", err)
	return err
}

func (s *Server) issueNonce(node identity.NodeID) ([32]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if len(s.nonces) >= maxNonces { // evict the oldest, whose machine has most likely joined
		oldest := node
		at := now
		for id, n := range s.nonces {
			if !n.at.After(at) {
				oldest = id
				at = n.at
			}
		}
		delete(s.nonces, oldest)
	}

	n := issuedNonce{at: now}
	if _, err := rand.Read(n.nonce[:]); err != nil {
		return n.nonce, fmt.Errorf("make nonce: %w", err)
	}
	s.nonces[node] = n
	return n.nonce, nil
}

// isValidNonce reports whether nonce was recently issued to node. It stays valid for that machine's
// retry.
func (s *Server) isValidNonce(node identity.NodeID, nonce [32]byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, ok := s.nonces[node]
	return ok && s.now().Sub(n.at) <= nonceTime && subtle.ConstantTimeCompare(n.nonce[:], nonce[:]) == 1
}
