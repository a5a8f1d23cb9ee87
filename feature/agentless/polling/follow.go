package polling

import (
	"context"
	"net/http"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// followAfterNudge is how long a member without sources keeps following the controllers after
	// one of them has asked it to (a nudge).
	followAfterNudge = time.Minute
	// relistInterval is how often this machine tells a controller again which documents it holds.
	// In the meantime, another controller may have sent it a source that this controller knows to
	// be deleted.
	relistInterval = 10 * time.Minute
	// catchUpTimeout bounds the wait for a controller's newest documents.
	catchUpTimeout = 5 * time.Second
)

// followController receives this machine's documents from one controller, until ctx ends. A poller
// follows all controllers, so a controller that is behind or withholds a document does no harm.
func (p *Poller) followController(ctx context.Context, id identity.NodeID) {
	backoff := retry.Backoff{First: 500 * time.Millisecond, Max: time.Minute}
	for ctx.Err() == nil {
		nudged := p.nudged.Watch()
		untrack := p.store.trackController(id)
		var err error
		for relist := true; relist; {
			streamCtx, cancel := context.WithTimeout(ctx, retry.Jitter(relistInterval))
			err = p.fetchDocuments(streamCtx, id, func() bool {
				backoff.Reset()
				return true
			})
			// Open a new stream at once if this one has only reached relistInterval.
			relist = streamCtx.Err() != nil && ctx.Err() == nil
			cancel()
		}

		untrack()
		p.wakeLoop()
		p.log.Debug("sources were not fetched", "node", id.Short(), "err", err)
		retry.PauseOrWake(ctx, retry.Jitter(backoff.Next()), nudged)
	}
}

// fetchDocuments asks a controller for the documents that this machine lacks, and stores them. Each
// time that the controller has sent everything, keepWaiting decides whether to wait for more.
func (p *Poller) fetchDocuments(ctx context.Context, id identity.NodeID, keepWaiting func() bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	req := &agentlessv1.FollowRequest{Held: map[string]uint64{}}
	documents, _ := p.store.activeDocuments()
	for key, e := range documents {
		req.Held[key] = e.position()
	}

	httpClient := &http.Client{Transport: p.controllers.To(id)}
	stream, err := rpc.Open(controller.Client(httpClient, agentlessv1connect.NewAssignmentServiceClient).Follow(ctx, req))
	if err != nil {
		return err
	}
	defer func() {
		cancel() // Close alone would read the stream to its end
		_ = stream.Close()
	}()

	for stream.Receive() {
		log := p.machine.Trust()
		if err := p.store.applyAssignment(id, stream.Msg(), log, time.Now()); err != nil {
			p.log.Warn("a document of a controller was refused", "node", id.Short(), "err", err)
			p.refusedWithLog.Store(log)
		}
		p.wakeLoop()
		if stream.Msg().GetComplete() && !keepWaiting() {
			return nil
		}
	}
	return stream.Err()
}

// catchUp fetches a controller's current documents once. A failure is only logged.
func (p *Poller) catchUp(ctx context.Context, id identity.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := p.fetchDocuments(ctx, id, func() bool { return false }); err != nil {
		p.log.Debug("sources were not fetched", "node", id.Short(), "err", err)
	}
}

// nudgeService serves controllers on the node-to-node API (the peer port).
type nudgeService struct{ *Poller }

// Nudge implements NudgeService. It makes this machine follow the controllers, or answers why it
// cannot poll.
func (s nudgeService) Nudge(ctx context.Context, _ *agentlessv1.NudgeRequest) (*agentlessv1.NudgeResponse, error) {
	if _, err := s.callingController(ctx); err != nil {
		return nil, err
	}
	if reason := s.unableReason(); reason != "" {
		return &agentlessv1.NudgeResponse{Unable: reason}, nil
	}

	until := time.Now().Add(followAfterNudge)
	s.nudgedUntil.Store(&until)
	s.wakeLoop()
	s.nudged.Raise()
	return &agentlessv1.NudgeResponse{}, nil
}

// callingController returns the ID of the calling node, and an error unless that node is a
// controller.
func (p *Poller) callingController(ctx context.Context) (identity.NodeID, error) {
	from, _ := peertls.PeerFrom(ctx)
	if !p.machine.Trust().IsController(from.ID) {
		return from.ID, fault.New(fault.Denied, "only a controller may ask this of a poller")
	}
	return from.ID, nil
}
