package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/mesh/identity"
)

// retryDelay is the wait before a retry, when Raft has refused a request and there is no change of
// leader to wait for.
const retryDelay = 10 * time.Millisecond

// Bootstrap makes this controller the only voter of a new cluster, and proposes founding, a
// MeshFounded command. After a crash at any point, another call continues the work. If another mesh
// was founded here, it returns state.ErrFounded. It waits for Run.
func (s *Store) Bootstrap(ctx context.Context, founding command.Command) error {
	if founding.Kind != command.MeshFounded {
		return fmt.Errorf("bootstrap with %s: %w", founding.Kind, state.ErrInvalid)
	}
	if err := s.awaitRunning(ctx); err != nil {
		return err
	}

	// Raft writes term 1 before the first entry, and treats a stored term as an existing cluster.
	// Only a founder that died between the two writes is in this state: leaders start at term 2.
	if s.raft.CurrentTerm() == 1 && s.raft.LastIndex() == 0 {
		if err := s.disk.SetUint64([]byte("CurrentTerm"), 0); err != nil {
			return fmt.Errorf("bootstrap: %w", err)
		}
	}

	self := s.cfg.Self.String()
	err := s.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Voter, ID: raft.ServerID(self), Address: raft.ServerAddress(self)},
	}}).Error()
	switch {
	case err == nil:
		s.electAlone()
	case !errors.Is(err, raft.ErrCantBootstrap):
		return fmt.Errorf("bootstrap: %w", err)
	}

	// Wait until the log is applied, and stop if the mesh is founded already. A second founding
	// would change nothing, but its newer format would halt an older release that reads the log.
	if _, err := s.Current(ctx); err != nil || s.holdsMeshOf(founding) {
		return err
	}
	_, err = s.Propose(ctx, founding)
	return err
}

// holdsMeshOf reports whether the state has the mesh that founding would create. A mesh's ID is the
// hash of the first entry of its trust log.
func (s *Store) holdsMeshOf(founding command.Command) bool {
	body, _ := founding.Body.(*warrenv1.MeshFounded)
	log := s.State().Log()
	return log != nil && len(body.GetEntries()) > 0 && identity.HashOf(body.GetEntries()[0]) == log.Mesh()
}

// Propose commits one command and waits until it is applied locally. It waits for a leader until
// ctx ends, stamps the command with the time, and returns the revision that includes the command.
// The error is a typed error of package state, NotLeaderError, ErrNoLeader, ErrStopped, ErrHalted,
// ErrUnknownOutcome, or an error of command.Encode.
func (s *Store) Propose(ctx context.Context, c command.Command) (uint64, error) {
	if err := s.awaitRunning(ctx); err != nil {
		return 0, err
	}

	for {
		if err := s.requireLeader(ctx); err != nil {
			return 0, err
		}
		if err := s.checkFormat(ctx, c); err != nil {
			return 0, err
		}

		raw, err := c.At(s.timeOf(c)).Encode()
		if err != nil {
			return 0, err
		}
		revision, err := s.applyEncoded(ctx, raw)
		if !errors.Is(err, errRefused) {
			return revision, err
		}
		if err := s.waitFor(ctx, nil, time.After(retryDelay)); err != nil {
			return 0, err
		}
	}
}

// checkFormat rejects a command that needs a newer format (version of the command set) than the
// controllers have agreed on. Once in the log, the command would halt the older controllers.
func (s *Store) checkFormat(ctx context.Context, c command.Command) error {
	if c.Kind == command.MeshFounded || c.Format() <= s.State().Snapshot().Format() {
		return nil
	}

	if err := s.Verify(ctx); err != nil { // a new leader may be behind
		return err
	}
	if active := s.State().Snapshot().Format(); c.Format() > active {
		return fmt.Errorf("%w: %s is of format %d, in force is %d", state.ErrEarly, c.Kind, c.Format(), active)
	}
	return nil
}

// errRefused means that Raft did not start the request, which may be retried shortly.
var errRefused = errors.New("refused by raft")

// applyEncoded submits an encoded command to Raft, and returns the resulting revision. The
// goroutine that it starts ends when Raft responds.
func (s *Store) applyEncoded(ctx context.Context, raw []byte) (uint64, error) {
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return 0, s.stopReason()
	}
	s.inflight.Add(1)
	s.mu.Unlock()

	type response struct {
		result state.Result
		err    error
	}
	responses := make(chan response, 1)
	go func() {
		defer s.inflight.Done()
		s.applyMu.RLock()
		defer s.applyMu.RUnlock()
		future := s.raft.Apply(raw, rpcTimeout)
		err := future.Error()
		result, _ := future.Response().(state.Result)
		responses <- response{result, err}
	}()

	select {
	case resp := <-responses:
		return resp.result.Revision, classifyApplyError(resp.err, resp.result.Err)
	case <-s.raftDone: // Raft drops unapplied commands when it shuts down
		return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, s.stopReason())
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, context.Cause(ctx))
	}
}

// classifyApplyError converts the errors of Raft (err) and of the state machine (refusal) into an
// error that says whether the command may have taken effect.
func classifyApplyError(err, refusal error) error {
	switch {
	case err == nil && errors.Is(refusal, ErrHalted):
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, refusal)
	case err == nil:
		return refusal
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errRefused
	case errors.Is(err, ErrDisk): // Raft replicates no unwritten entry, and steps down
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
}

// awaitRunning waits for Run to have started Raft.
func (s *Store) awaitRunning(ctx context.Context) error {
	select {
	case <-s.ready:
		return s.fsm.haltReason()
	default:
		return s.waitFor(ctx, s.ready, nil)
	}
}

// requireLeader waits until a leader is known, and fails if it is another controller.
func (s *Store) requireLeader(ctx context.Context) error {
	for {
		leaderChanged := s.Changed()
		leader, known := s.Leader()
		switch {
		case known && leader == s.cfg.Self:
			return s.fsm.haltReason()
		case known:
			return &NotLeaderError{Leader: leader}
		}
		if err := s.waitFor(ctx, leaderChanged, nil); err != nil {
			return err
		}
	}
}

// waitFor returns nil when event or timer fires, and an error if the store or ctx ends first.
func (s *Store) waitFor(ctx context.Context, event <-chan struct{}, timer <-chan time.Time) error {
	select {
	case <-event:
		return nil
	case <-timer:
		return nil
	case <-s.stopped:
		return s.stopReason()
	case <-ctx.Done():
		return s.noLeaderError(ctx)
	}
}

// noLeaderError returns ErrNoLeader with a cause: the disk error that keeps this controller from
// leading, or else the reason why ctx ended.
func (s *Store) noLeaderError(ctx context.Context) error {
	if err := s.Trouble(); err != nil {
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))
}

// stopReason returns why the store no longer serves requests.
func (s *Store) stopReason() error {
	if err := s.fsm.haltReason(); err != nil {
		return err
	}
	return ErrStopped
}

// timeOf returns the timestamp for a command.
func (s *Store) timeOf(c command.Command) time.Time {
	if _, isDocument := c.Body.(*warrenv1.DocumentChanged); isDocument && s.cfg.DocumentTime != nil {
		return s.cfg.DocumentTime()
	}
	return s.cfg.Now()
}
