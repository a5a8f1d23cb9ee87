package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Raft's timing. A leader's death is noticed after one to two heartbeats, and voters half the world
// apart (250 ms) still respond within one. A lone voter waits for none of these timeouts.
const (
	heartbeat             = 500 * time.Millisecond
	leaderLease           = heartbeat // the maximum that Raft allows, so that a busy leader stays leader
	rpcTimeout            = 5 * time.Second
	drainTimeout          = 2 * time.Second
	handOverTimeout       = time.Second
	snapshotCheckInterval = 10 * time.Second // Raft checks at one to two times this interval
	keptSnapshots         = 2
	trailingSnapshots     = 4 // how many snapshots a follower may lag and still catch up from the log
)

// DefaultSnapshotEvery is the default number of commands between two snapshots.
const DefaultSnapshotEvery = 4096

// Config configures a Store. Dir, Self and Transport are required.
type Config struct {
	// Dir is the directory of the log and the snapshots. It is created with mode 0700.
	Dir string
	// Self is this controller.
	Self identity.NodeID
	// Mesh is the mesh that the directory must belong to. Zero accepts any mesh, and is needed
	// before the mesh is founded.
	Mesh identity.MeshID
	// Transport reaches the other controllers. Run closes it.
	Transport StreamLayer
	// Log gets one scope, part=store. Nil discards.
	Log *slog.Logger
	// SnapshotEvery is a number of commands; 0 is DefaultSnapshotEvery.
	SnapshotEvery uint64
	// Now stamps commands; nil is time.Now.
	Now func() time.Time
	// DocumentTime stamps the commands that store signed documents instead, unless it is nil.
	DocumentTime func() time.Time
	// Verified returns this machine's own trust log, so that its signatures need not be checked
	// again in a snapshot. It may be nil.
	Verified func() *trust.Log

	// The remaining fields are for tests.
	segment          int           // bytes per log file; 0 is segmentSize
	snapshotInterval time.Duration // 0 is snapshotCheckInterval
	writeDelay       time.Duration // extra time that writing the term or the vote takes
	// wrapFSM wraps the state machine, unless it is nil.
	wrapFSM func(*fsm) raft.FSM
}

// Store is one controller's replica of the state that Raft replicates. Its methods may be called
// from any goroutine; methods that need Raft wait for Run.
type Store struct {
	cfg       Config
	log       *slog.Logger
	disk      *disk
	snaps     *snapshots
	fsm       *fsm
	closeOnce func() error

	ran         atomic.Bool
	ready       chan struct{} // closed when raft is set
	stopped     chan struct{} // closed when Run starts to shut down
	raftDone    chan struct{} // closed when Raft has ended
	raft        *raft.Raft
	transport   *sender
	barrierTerm atomic.Uint64 // the term whose first barrier has passed

	configMu sync.Mutex // held while Raft's settings are changed

	applyMu   sync.RWMutex // read-locked for each pending command, and locked by Replace
	replaceMu sync.Mutex   // held by Replace, since Raft panics if it is shut down meanwhile

	mu       sync.Mutex
	stopping bool
	inflight sync.WaitGroup // call Add only under mu, while stopping is false
	changed  chan struct{}  // closed at the next change of leader or voters
}

// Open locks the directory, and checks that it is intact and belongs to this node. Errors wrap
// ErrInUse or ErrForeign, or describe the damage. The caller must call Run or Close.
func Open(cfg Config) (*Store, error) {
	if cfg.Dir == "" || cfg.Self.IsZero() || cfg.Transport == nil {
		return nil, errors.New("store: dir, self and transport are needed")
	}

	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.SnapshotEvery == 0 {
		cfg.SnapshotEvery = DefaultSnapshotEvery
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.segment == 0 {
		cfg.segment = segmentSize
	}
	if cfg.snapshotInterval == 0 {
		cfg.snapshotInterval = snapshotCheckInterval
	}

	log := cfg.Log.With("part", "store")
	d, err := openDisk(cfg.Dir, cfg.segment, newHCLogger(log))
	if err != nil {
		return nil, err
	}
	d.meta.writeDelay = cfg.writeDelay

	s := &Store{
		cfg: cfg, log: log, disk: d, fsm: newFSM(d), closeOnce: sync.OnceValue(d.Close),
		ready: make(chan struct{}), stopped: make(chan struct{}),
		raftDone: make(chan struct{}), changed: make(chan struct{}),
	}
	s.fsm.onMembershipChange = s.notifyChanged
	s.fsm.verified = cfg.Verified

	if err := d.bindOwner(cfg.Self, cfg.Mesh); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", cfg.Dir, err), s.Close())
	}
	if s.snaps, err = openSnapshots(cfg.Dir, log); err != nil {
		return nil, errors.Join(err, s.Close())
	}

	snapshotIndex, err := s.snaps.newestIndex()
	if err == nil {
		err = d.checkIntegrity(snapshotIndex)
	}
	if err == nil {
		err = d.dropStaleLog(snapshotIndex)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close releases the directory of a Store that never ran. After Run it does nothing.
func (s *Store) Close() error { return s.closeOnce() }

// Run takes part in the cluster. It returns nil when ctx ends, or ErrHalted when the log has a
// command that this version cannot apply. It shuts down in this order: proposals, Raft,
// connections, files.
func (s *Store) Run(ctx context.Context) error {
	if !s.ran.CompareAndSwap(false, true) {
		return errors.New("store: Run called twice")
	}
	defer s.stopProposals()

	// Start the transport and Raft.
	g, ctx := errgroup.WithContext(ctx)
	hlog := newHCLogger(s.log)
	streams := newLayer(s.cfg.Transport, s.cfg.Self)
	g.Go(func() error {
		streams.run()
		return nil
	})

	s.transport = &sender{limits: map[raft.ServerID]int{}, NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streams, MaxPool: 3, Timeout: rpcTimeout, Logger: hlog,
		// No pipelining: Raft's pipeline hangs permanently, and Shutdown with it, if a follower
		// rejects an entry while another is in flight.
		MaxRPCsInFlight: 1,
	})}

	r, err := s.newRaft(hlog)
	if err != nil {
		return errors.Join(err, s.transport.Close(), g.Wait(), s.Close())
	}
	s.raft = r

	// Start the background tasks: announcing leaders, tuning elections, and purging erased data.
	observations, stopObserving := observeLeadership(r)
	g.Go(func() error {
		s.forwardObservations(observations)
		return nil
	})
	g.Go(func() error {
		s.adaptElectionTimeout()
		return nil
	})
	g.Go(func() error {
		s.followErasures()
		return nil
	})
	close(s.ready)
	s.electAlone()

	var cause error
	select {
	case <-ctx.Done():
	case <-s.fsm.halted:
		cause = s.fsm.haltReason()
	}

	// Shut down, giving pending proposals a chance to finish first.
	s.handOverOnExit()
	s.stopProposals()
	stopObserving()
	s.drainProposals()

	s.replaceMu.Lock()
	shutdown := r.Shutdown()
	s.replaceMu.Unlock()
	cause = errors.Join(cause, s.transport.Close(), shutdown.Error())
	close(s.raftDone)
	s.transport.CloseStreams()
	return errors.Join(cause, g.Wait(), s.Close())
}

// newRaft starts Raft. Raft panics if its log has a gap; that means a damaged directory, and is
// returned as an error.
func (s *Store) newRaft(log hclog.Logger) (r *raft.Raft, err error) {
	conf := s.raftConfig(log)
	defer func() {
		if p := recover(); p != nil {
			r, err = nil, fmt.Errorf("log and snapshots in %s do not fit together: %v", s.cfg.Dir, p)
		}
	}()

	var fsm raft.FSM = s.fsm
	if s.cfg.wrapFSM != nil {
		fsm = s.cfg.wrapFSM(s.fsm)
	}
	r, err = raft.NewRaft(conf, fsm, anchoredLog{s.disk, s.snaps}, retryingStore{s.disk, s.stopped}, s.snaps, s.transport)
	if err != nil {
		return nil, fmt.Errorf("start raft in %s: %w", s.cfg.Dir, errors.Join(err, s.fsm.restoreErr))
	}
	return r, nil
}

func (s *Store) raftConfig(log hclog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(s.cfg.Self.String())
	conf.HeartbeatTimeout = heartbeat
	conf.ElectionTimeout = heartbeat
	conf.LeaderLeaseTimeout = leaderLease
	conf.SnapshotThreshold = s.cfg.SnapshotEvery
	conf.TrailingLogs = trailingSnapshots * s.cfg.SnapshotEvery
	conf.SnapshotInterval = s.cfg.snapshotInterval
	conf.Logger = log
	conf.NoLegacyTelemetry = true
	conf.ShutdownOnRemove = false // it may be added again; package node decides what keeps running
	return conf
}

// electAlone starts an election at once if this controller is the only voter, instead of waiting
// for a heartbeat that cannot come.
func (s *Store) electAlone() {
	if !s.isVoter(s.cfg.Self) || s.voterCount() != 1 || s.raft.State() != raft.Follower {
		return
	}

	self := s.cfg.Self.String()
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self), Addr: []byte(self),
	}}
	var resp raft.TimeoutNowResponse
	if err := s.transport.TimeoutNow(raft.ServerID(self), raft.ServerAddress(self), req, &resp); err != nil {
		s.log.Warn("immediate election failed", "error", err)
	}
}

// handOverOnExit transfers the leadership before shutdown, so that the other controllers need not
// wait for a heartbeat timeout.
func (s *Store) handOverOnExit() {
	if s.voterCount() < 2 || s.fsm.haltReason() != nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	if err := s.HandOver(ctx); err != nil {
		s.log.Info("nobody took the leader's office", "err", err)
	}
}

// stopProposals rejects new proposals and wakes the callers that wait.
func (s *Store) stopProposals() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopping {
		s.stopping = true
		close(s.stopped)
	}
}

// drainProposals waits up to drainTimeout for pending proposals. When Raft shuts down, it drops
// unapplied proposals without a response.
func (s *Store) drainProposals() {
	done := make(chan struct{})
	go func() { // ends with the last proposal
		s.inflight.Wait()
		close(done)
	}()

	select {
	case <-done:
	case <-time.After(drainTimeout):
	}
}

// observeLeadership subscribes to Raft's changes of leader. The returned function unsubscribes.
func observeLeadership(r *raft.Raft) (<-chan raft.Observation, func()) {
	observations := make(chan raft.Observation, 16)
	const blocking = false
	observer := raft.NewObserver(observations, blocking, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		default:
			return false
		}
	})
	r.RegisterObserver(observer)
	return observations, func() { r.DeregisterObserver(observer) }
}

// forwardObservations calls notifyChanged for each observation, until the store stops.
func (s *Store) forwardObservations(observations <-chan raft.Observation) {
	for {
		select {
		case <-s.stopped:
			return
		case <-observations:
			s.notifyChanged()
		}
	}
}

// notifyChanged wakes the callers that wait for a change of leader or voters.
func (s *Store) notifyChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
}

// State returns this controller's copy of the state, which may lag behind the leader's.
func (s *Store) State() *state.State { return s.fsm.state }
