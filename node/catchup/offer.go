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
	"warren/consensus/command"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/view"
)

// NotRecorded is the error reason for a machine that the controller does not know, and will not
// learn of from that machine's log.
const NotRecorded = "not-recorded"

// maxOffer bounds one message of an offer, in bytes: a batch of entries, with all revocations, the
// changes and the policy.
const maxOffer = 16 << 20

// OfferFor prepares a member's offer of its trust log to a controller that may have lost the log's
// end, which is called the tail. It compares the member's log with the last part of the
// controller's first View, and returns the first message of the offer and whether the controller
// needs it.
func OfferFor(own view.Now, controller *warrenv1.View) (_ *warrenv1.OfferMessage, needed bool) {
	takesOffers := slices.ContainsFunc(controller.GetFormats(), func(f *warrenv1.MemberFormat) bool {
		return bytes.Equal(f.GetNode(), controller.GetController()) && f.GetFormat() >= command.RecoverySince
	})

	known := map[[32]byte]bool{}
	for _, s := range controller.GetRevocations() {
		known[identity.HashOf(s)] = true
	}

	offer := &warrenv1.OfferMessage{
		Held:        own.Request(),
		Revocations: slices.DeleteFunc(own.Log.Revocations(), func(s *warrenv1.Statement) bool { return known[identity.HashOf(s)] }),
		Kept:        slices.DeleteFunc(own.Log.Kept(), func(r *warrenv1.KeptRevocation) bool { return !own.Log.StillAdmits(r) }),
	}
	holdsMore := Exceeds(offer.GetHeld(), PositionOf(controller)) || len(offer.GetRevocations())+len(offer.GetKept()) > 0
	return offer, holdsMore && takesOffers
}

// Offer sends a controller the first message of an offer, and then as much of the log as it asks
// for.
func Offer(ctx context.Context, controller warrenv1connect.CatchUpServiceClient, own *view.Cache, message *warrenv1.OfferMessage) error {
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
		message = &warrenv1.OfferMessage{Answer: own.Answer(req)}
	}
}

// Mount adds CatchUpService to a server of the node port, and returns that server.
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

// Offer implements CatchUpService.
func (s offerService) Offer(ctx context.Context, stream warrenv1connect.CatchUpServiceOfferServerStream) error {
	peer, _ := peertls.PeerFrom(ctx)
	d, isMember := s.cfg.View.Now().Log.Device(peer.ID)
	if peer.ID.IsZero() || d.Gone() || d.Client != nil {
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
	if mesh := s.cfg.View.Now().Log.Mesh(); !bytes.Equal(first.GetHeld().GetMesh(), mesh[:]) {
		return fault.New(fault.Invalid, "this controller is in another mesh")
	}
	if isMember {
		s.takeRevocations(peer.ID, first)
	}

	err = s.fetchOffered(ctx, peer.ID, first.GetHeld(), isMember, func(req *warrenv1.NewerRequest) (*warrenv1.View, error) {
		if err := stream.Send(req); err != nil {
			return nil, err
		}
		next, err := stream.Receive()
		return next.GetAnswer(), err
	})
	if err == nil || errors.Is(err, errUnanswered) {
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
	// Members that lag behind would hear of a revocation first, and then refuse its target's
	// earlier entries.
	if !exceedsLog(offer.GetHeld(), c.cfg.View.Now().Log) {
		_, _ = c.cfg.View.Merge(&warrenv1.View{Revocations: offer.GetRevocations()}) // Merge skips revocations that it cannot verify
		c.Hear(member, offer.GetHeld())
	}

	for _, r := range offer.GetKept() {
		r.Reporter = member[:]
	}
	c.cfg.View.NoteKeptElsewhere(offer.GetKept())
}

// fetchOffered fetches an offered tail, unless this controller has no use for it.
func (c *Collector) fetchOffered(ctx context.Context, member identity.NodeID, position *warrenv1.NewerRequest, isMember bool, ask fetchPartFunc) error {
	if c.isFollower() {
		return nil
	}

	select {
	case <-c.loaded:
	case <-ctx.Done():
		return errUnanswered
	}

	own := c.ownLog()
	ahead := exceedsLog(position, own)
	if !ahead && !isMember {
		return errForked
	}

	c.mu.Lock()
	isUseful := !c.hasTailOf(member) && (len(c.tails) < witnesses || c.isNew(position, own))
	c.mu.Unlock()
	if !ahead || !isUseful || !c.mayAdopt() {
		return nil
	}
	return c.fetchAndRecordTail(member, position, ask)
}
