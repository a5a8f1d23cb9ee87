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
	// nudgeLasts is how long a member that was nudged follows the controllers without a source.
	nudgeLasts = time.Minute
	// relistEvery is how often this machine tells a controller again which documents it holds.
	// Meanwhile another controller may have sent a source that the first knows to be deleted.
	relistEvery = 10 * time.Minute
	// catchUpTime bounds the wait for a controller's newest documents.
	catchUpTime = 5 * time.Second
)

// follow receives this machine's documents from one controller, until ctx ends. A poller follows
// all controllers, so that a controller that is behind or withholds something does no harm.
func (p *Poller) follow(ctx context.Context, id identity.NodeID) {
	backoff := retry.Backoff{First: 500 * time.Millisecond, Max: time.Minute}
	for ctx.Err() == nil {
		nudged := p.nudged.Watch()
		done := p.store.trackController(id)
		var err error
		for again := true; again; {
			stream, cancel := context.WithTimeout(ctx, retry.Jitter(relistEvery))
			err = p.fetch(stream, id, func() bool {
				backoff.Reset()
				return true
			})
			again = stream.Err() != nil && ctx.Err() == nil // it is only time to list the documents again
			cancel()
		}
		done()
		p.wakeLoop()
		p.log.Debug("sources were not fetched", "node", id.Short(), "err", err)
		retry.PauseOrWake(ctx, retry.Jitter(backoff.Next()), nudged)
	}
}

// fetch asks a controller for the documents that this machine lacks, and stores them. Each time
// that the controller has sent everything, keepWaiting decides whether to wait for more.
func (p *Poller) fetch(ctx context.Context, id identity.NodeID, keepWaiting func() bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	req := &agentlessv1.FollowRequest{Held: map[string]uint64{}}
	documents, _ := p.store.documents()
	for key, e := range documents {
		req.Held[key] = e.position()
	}
	httpClient := &http.Client{Transport: p.controllers.To(id)}
	stream, err := rpc.Open(controller.Client(httpClient, agentlessv1connect.NewAssignmentServiceClient).Follow(ctx, req))
	if err != nil {
		return err
	}
	defer func() {
		cancel() // Close alone would read to the end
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

// catchUp fetches what a controller has now, if it answers.
func (p *Poller) catchUp(ctx context.Context, id identity.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	if err := p.fetch(ctx, id, func() bool { return false }); err != nil {
		p.log.Debug("sources were not fetched", "node", id.Short(), "err", err)
	}
}

// nudgeService answers controllers on the peer port.
type nudgeService struct{ *Poller }

// Nudge implements NudgeService.
func (s nudgeService) Nudge(ctx context.Context, _ *agentlessv1.NudgeRequest) (*agentlessv1.NudgeResponse, error) {
	if _, err := s.callingController(ctx); err != nil {
		return nil, err
	}
	if why := s.whyUnable(); why != "" {
		return &agentlessv1.NudgeResponse{Unable: why}, nil
	}
	until := time.Now().Add(nudgeLasts)
	s.nudgedUntil.Store(&until)
	s.wakeLoop()
	s.nudged.Raise()
	return &agentlessv1.NudgeResponse{}, nil
}

// callingController returns the ID of the caller on the peer port, and an error unless it is a
// controller.
func (p *Poller) callingController(ctx context.Context) (identity.NodeID, error) {
	from, _ := peertls.PeerFrom(ctx)
	if !p.machine.Trust().IsController(from.ID) {
		return from.ID, fault.New(fault.Denied, "only a controller may ask this of a poller")
	}
	return from.ID, nil
}
