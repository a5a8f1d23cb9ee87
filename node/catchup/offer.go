package catchup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/view"
)

// A controller that was restored or rolled back has lost the end of the trust log, called the tail.
// A member that notices this makes an offer: it opens a stream to the controller and reports its
// position (how much of the log it holds), and the controller then requests the tail part by part.
// This file has the member's side first, and then the controller's.
//
// An offer also reports "kept" revocations. The member verified those in a history that was given
// up since, so it still enforces them, but nobody else can verify them.

// NotRecorded is the error reason for a machine that the controller does not know, and will not
// learn of from that machine's log.
const NotRecorded = "not-recorded"

// maxOffer bounds one message of an offer, in bytes: a batch of entries, with all revocations, the
// changes and the policy.
const maxOffer = 16 << 20

// OfferFor compares a member's state with the first update that a controller has sent it (with the
// last part, if the update had several). It returns the first message of an offer, and whether the
// controller needs that offer.
func OfferFor(snapshot view.Now, update *warrenv1.View) (_ *warrenv1.OfferMessage, needed bool) {
	controllerHas := map[[32]byte]bool{}
	for _, s := range update.GetRevocations() {
		controllerHas[identity.HashOf(s)] = true
	}

	// Offer the revocations that the controller lacks, and the kept ones whose target other
	// machines still treat as a member.
	offer := &warrenv1.OfferMessage{
		Held:        snapshot.Request(),
		Revocations: slices.DeleteFunc(snapshot.Log.Revocations(), func(s *warrenv1.Statement) bool { return controllerHas[identity.HashOf(s)] }),
		Kept:        KeptReports(snapshot.Log),
	}
	holdsMore := Exceeds(offer.GetHeld(), PositionOf(update)) || len(offer.GetRevocations())+len(offer.GetKept()) > 0
	return offer, holdsMore || update.GetAwaitsMembers()
}

// Offer sends a controller the first message of an offer, and then as much of the log as it asks
// for.
func Offer(ctx context.Context, controller warrenv1connect.CatchUpServiceClient, cache *view.Cache, message *warrenv1.OfferMessage) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	stream, err := controller.Offer(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()

	for {
		_ = stream.Send(message) // Receive reports why a stream has ended
		req, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		message = &warrenv1.OfferMessage{Answer: cache.Answer(req)}
	}
}

// Mount adds CatchUpService to a server of the node's TLS port, and returns that server.
func (c *Collector) Mount(server *http.Server) *http.Server {
	path, offers := rpc.Service(warrenv1connect.RegisterCatchUpServiceHandler).Handler(offerService{c}, host.PeerOptions(maxOffer)...)
	mux := http.NewServeMux()
	mux.Handle("/", server.Handler)
	mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		// A silent caller must not keep its slot.
		deadline := time.Now().Add(roundTimeout)
		_ = http.NewResponseController(w).SetReadDeadline(deadline)
		_ = http.NewResponseController(w).SetWriteDeadline(deadline)
		offers.ServeHTTP(w, r)
	})
	server.Handler = mux
	return server
}

type offerService struct{ *Collector }

// Offer receives one machine's offer. Unknown machines may offer too, since they may have joined
// within the lost tail.
func (s offerService) Offer(ctx context.Context, stream warrenv1connect.CatchUpServiceOfferServerStream) error {
	peer, _ := peertls.PeerFrom(ctx)
	d, isMember := s.cfg.View.Now().Log.Device(peer.ID)
	isRevokedOrRemoved := d.Gone()
	isStockClient := d.Client != nil
	if peer.ID.IsZero() || isRevokedOrRemoved || isStockClient {
		return fault.New(fault.Denied, "node %s is not a member", peer.ID.Short())
	}

	slots := s.strangerSlots
	if isMember {
		slots = s.memberSlots
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return ctx.Err()
	}

	first, err := stream.Receive()
	if err != nil {
		return err
	}
	position := first.GetHeld()
	if mesh := s.cfg.View.Now().Log.Mesh(); !bytes.Equal(position.GetMesh(), mesh[:]) {
		return fault.New(fault.Invalid, "this controller is in another mesh")
	}
	if isMember {
		s.takeRevocations(peer.ID, first)
	}

	err = s.fetchOffered(ctx, peer.ID, position, isMember, func(req *warrenv1.NewerRequest) (*warrenv1.View, error) {
		if err := stream.Send(req); err != nil {
			return nil, err
		}
		next, err := stream.Receive()
		return next.GetAnswer(), err
	})
	if err == nil || errors.Is(err, errUnanswered) { // an offer that broke off was not refused
		return nil
	}

	refusal := fault.New(fault.Denied, "the controller has refused this machine's log: %w", err)
	if _, known := s.cfg.View.Now().Log.Device(peer.ID); !known {
		return refusal.Because(NotRecorded)
	}
	return refusal
}

// takeRevocations merges a member's revocations if they depend on no missing tail, and records the
// revocations that the member only keeps locally.
func (c *Collector) takeRevocations(member identity.NodeID, offer *warrenv1.OfferMessage) {
	// Merge only if the member is not ahead. Otherwise other members could get a revocation before
	// the lost entries that its target has signed, and would then refuse those entries.
	position := offer.GetHeld()
	if !exceedsLog(position, c.cfg.View.Now().Log) {
		_, _ = c.cfg.View.Merge(&warrenv1.View{Revocations: offer.GetRevocations()}) // Merge skips revocations that it cannot verify
		c.Hear(member, position)                                                     // records the member's position
	}

	c.noteKept(member, offer.GetKept())

	c.mu.Lock()
	defer c.mu.Unlock()
	c.offered[member] = true
}

// fetchOffered fetches an offered tail, unless this controller has no use for it.
func (c *Collector) fetchOffered(ctx context.Context, member identity.NodeID, position *warrenv1.NewerRequest, isMember bool, ask fetchPartFunc) error {
	if c.isFollower() { // only the Raft leader adopts tails
		return nil
	}

	select {
	case <-c.loaded: // the replica has read its own log
	case <-ctx.Done():
		return errUnanswered
	}

	localLog := c.ownLog()
	ahead := exceedsLog(position, localLog)
	if !ahead && !isMember { // no lost tail can explain why the machine is unknown
		return errForked
	}

	// The first few tails are fetched in any case, to compare them. Later ones must add something.
	c.mu.Lock()
	isUseful := !c.hasTailOf(member) && (len(c.tails) < witnesses || c.isNew(position, localLog))
	c.mu.Unlock()
	if !ahead || !isUseful || !c.mayAdopt() {
		return nil
	}
	return c.fetchAndRecordTail(member, position, ask)
}
