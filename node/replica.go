package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/catchup"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/recovery"
	"warren/node/view"
)

// replica is a controller's copy of the Raft-replicated state, above all the trust log (the signed
// history of membership) and the policy. The rest of the node reads that state from the view, a
// cache that every member keeps on disk, and the replica feeds it. After a start the view is ahead,
// until Raft has replayed its log. The replica also serves machines that enrol.
//
// A format is a version number of the state's encoding. Each release reads formats up to some
// limit.
type replica struct {
	member    *member
	store     *store.Store
	layer     *raftLayer
	cluster   *proposer.Cluster  // sends proposals to the leader
	appender  *proposer.Appender // signs and proposes entries of the trust log
	enrolment *enrol.Server
	catchUp   *catchup.Collector // after a restore, fetches newer history from the members
	caughtUp  chan struct{}      // closed once the store has caught up with the view
}

// isController reports whether the trust log still lists this machine as a controller.
func (r *replica) isController() bool { return r.member.view.Now().Log.IsController(r.member.key.ID()) }

// hasCaughtUp reports whether the replica has at some point reached this machine's view.
func (r *replica) hasCaughtUp() bool {
	select {
	case <-r.caughtUp:
		return true
	default:
		return false
	}
}

// feedsView reports whether this machine takes the trust log only from its own replica, not from
// other machines. A sole controller does so from its start, since no other can have committed any.
func (r *replica) feedsView() bool {
	if r == nil || !r.isController() {
		return false
	}
	return r.hasCaughtUp() || len(r.member.view.Now().Log.Controllers()) == 1
}

// dropFormerControllers closes Raft connections to machines that are no longer controllers.
func (r *replica) dropFormerControllers() {
	if r != nil {
		r.layer.dropFormerControllers()
	}
}

// listProblems returns the replica's problems for `warren status`. r may be nil.
func (r *replica) listProblems() []problem.Problem {
	if r == nil {
		return nil
	}

	out := r.catchUp.Problems()
	if err := r.store.Trouble(); err != nil {
		out = append(out, problem.Problem{
			Code: problem.DiskStopsLog, Severity: problem.Critical, Target: problem.Here,
			Summary: fmt.Sprintf("this controller cannot vote until its disk can be written to (%v)", err), Hint: "free some space",
		})
	}
	return append(out, fileLimitProblems(platform.OpenFiles(), len(r.member.currentPlan().Mesh.Peers))...)
}

// fileLimitProblems warns if a controller's limit on open files may soon keep machines out. Each
// machine has a connection to the controller, and in the worst case another to its relay.
func fileLimitProblems(limit uint64, machines int) []problem.Problem {
	const perMachine, ownUse = 2, 512
	needed := uint64(perMachine*machines + ownUse)
	if limit == 0 || limit >= needed {
		return nil
	}
	return []problem.Problem{{
		Code: problem.FewOpenFiles, Severity: problem.Warning, Target: problem.Here, Args: []string{fmt.Sprint(limit), fmt.Sprint(needed)},
		Summary: fmt.Sprintf("this controller may open %d files and connections, and its machines can need %d", limit, needed),
		Hint:    "raise the hard limit (ulimit -Hn, or LimitNOFILE in systemd), then restart warren",
	}}
}

// openReplica opens the Raft log and creates the services that depend on it.
func (m *member) openReplica() error {
	layer := newRaftLayer(m)
	s, err := store.Open(store.Config{
		Dir: m.cfg.Dir.Raft(), Self: m.key.ID(), Mesh: m.mesh, Transport: layer, Log: m.log, DocumentTime: m.documentTime,
		Verified: func() *trust.Log { return m.view.Now().Log },
	})
	switch {
	case errors.Is(err, store.ErrInUse), errors.Is(err, store.ErrForeign):
		return fault.New(fault.Conflict, "%w", err)
	case errors.Is(err, store.ErrDamaged):
		return fault.New(fault.Internal, "%w", err).Because("corrupt").
			Try("restore it from a backup; or, where other controllers are up, remove this one there and let it join anew")
	case err != nil:
		return fault.New(fault.Invalid, "%s: %w", m.cfg.Dir.Raft(), err).Try("restore it from a backup")
	}

	r := &replica{member: m, store: s, layer: layer, cluster: m.cluster, caughtUp: make(chan struct{})}
	r.appender = proposer.NewAppender(r, m.key.Signer())
	r.enrolment = enrol.NewServer(m.mesh, r, m.log.With("part", "enrolment"))
	r.catchUp = catchup.New(catchup.Config{
		Self: m.key.ID(), View: m.view, Store: s, Rescue: m.membership().Rescue, SaveRescue: m.saveRescue,
		Ask: m.fetchFromMember, EnterRevocations: r.commitRevocations, Log: m.log,
		Note: func(e auditqueue.Event) { m.host.Activity.Note(e) },
	})

	// Other goroutines read Local only after they have seen the replica, so it needs no lock.
	m.cluster.Local = proposer.Local{Store: s, Founded: r.caughtUp, Hold: r.catchUp.Hold, Defer: r.catchUp.Defer}
	m.replica.Store(r)
	return nil
}

// State returns the replicated state. Like the other exported methods, it implements enrol.Ledger.
func (r *replica) State() *state.State { return r.store.State() }

// Current waits until State has everything that was committed before the call.
func (r *replica) Current(ctx context.Context) error { return r.cluster.Current(ctx) }

// Propose commits a command through the leader, and returns the resulting revision.
func (r *replica) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	return r.cluster.Propose(ctx, body)
}

// Enter appends an entry with body to the trust log, unless done reports that it has its effect.
func (r *replica) Enter(ctx context.Context, body any, done func(*trust.Log) bool) error {
	return r.appender.Append(ctx, body, done)
}

// Needs returns the oldest format with which a member can read the trust log and the policy.
func (r *replica) Needs() uint32 { return r.member.view.Now().Needs() }

// logFormat returns the format that a binary must support to open this controller's log. It returns
// 0 on other machines.
func (m *member) logFormat() uint32 {
	r := m.replica.Load()
	switch {
	case r == nil || !r.isController():
		return 0
	case !r.hasCaughtUp(): // it has not read its log to the end
		return command.Newest
	}
	return r.State().Snapshot().Format()
}

// hasOutdatedMembers reports whether a member is older than the previous release.
func (m *member) hasOutdatedMembers() bool {
	older, _ := m.view.Unready(command.Previous, m.key.ID())
	return len(older) > 0
}

// Heard records the newest format that a new member can read.
func (r *replica) Heard(node identity.NodeID, format uint32) {
	r.member.view.Heard(node, format, time.Now())
}

// Learn stores a new member's statement about itself, and gossips it.
func (r *replica) Learn(s *warrenv1.Statement) {
	isNew, err := r.member.view.Facts().Merge(s)
	if err != nil {
		r.member.log.Debug("newcomer's keys were not kept", "err", err)
	} else if isNew {
		r.member.gossip.Say(s)
	}
}

// First returns the part of a new member's state that begins at the entry from of the trust log.
func (r *replica) First(from uint64) *warrenv1.View {
	if err := r.copyToView(); err != nil {
		r.member.log.Warn("own view is behind", "err", err)
	}
	return r.member.view.First(from)
}

// run runs the store, bootstraps the cluster at the first start, and feeds every change to the
// view. It returns when this machine stops being a controller; the rest of the node keeps running.
func (r *replica) run(ctx context.Context) error {
	defer r.cluster.Close()
	g, ctx := errgroup.WithContext(ctx)
	work, stop := context.WithCancel(ctx)
	g.Go(func() error { return r.store.Run(work) })
	g.Go(func() error {
		defer stop()
		return r.feedView(work)
	})
	g.Go(func() error { return r.runLeaderDuties(work) })
	g.Go(func() error { return r.catchUp.Run(work) })
	return g.Wait()
}

// bootstrapCluster proposes the entries that `warren init` signed, until they are committed.
func (r *replica) bootstrapCluster(ctx context.Context) error {
	snapshot := r.member.view.Now()
	c, err := command.New(&warrenv1.MeshFounded{
		Entries: snapshot.Log.Entries(0), Policy: snapshot.PolicyText, Format: command.Previous,
	})
	if err != nil {
		return err
	}

	err = r.store.Bootstrap(ctx, c)
	if errors.Is(err, state.ErrFounded) {
		return fault.New(fault.Conflict, "the folder %s belongs to another mesh", r.member.cfg.Dir.Raft())
	}
	return err
}

// mustBootstrap reports whether this machine has to bootstrap the Raft cluster: it created the
// mesh, its replica is empty, and there is no other controller that could hold the state.
func (r *replica) mustBootstrap() bool {
	log := r.member.view.Now().Log
	return r.member.membership().Founder && len(log.Controllers()) == 1 && r.State().Snapshot().Log() == nil
}

// feedView copies the replica's state into the view after every change, until ctx ends or this
// machine stops being a controller.
func (r *replica) feedView(ctx context.Context) error {
	for {
		stateChanged := r.State().Watch()
		elected := r.store.Changed()
		viewChanged := r.member.view.Watch()

		if !r.isController() {
			r.member.log.Warn("this machine orders no more: its right was revoked", "part", "replica")
			return nil
		}

		if r.mustBootstrap() {
			if err := r.bootstrapCluster(ctx); err != nil {
				if ctx.Err() != nil {
					return nil
				}
				return fmt.Errorf("found the mesh: %w", err)
			}
			continue
		}

		switch err := r.copyToView(); {
		case errors.Is(err, view.ErrFork):
			// The machine continues with the view that it has, and the status reports the fork.
			r.member.log.Error("own replica tells another history than this machine holds", "part", "replica", "err", err)
		case err != nil:
			return err
		}
		if log := r.State().Snapshot().Log(); !r.hasCaughtUp() && log != nil && log.Len() >= r.member.view.Now().Log.Len() {
			close(r.caughtUp)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-stateChanged:
		case <-elected:
		case <-viewChanged:
		}
	}
}

// copyToView gives the view the replica's current trust log, policy, leader and voters.
func (r *replica) copyToView() error {
	snapshot := r.State().Snapshot()
	if snapshot.Log() == nil {
		return nil
	}

	raftStatus := view.Standing{Self: r.member.key.ID()}
	raftStatus.Leader, _ = r.store.Leader()
	for _, voter := range r.store.Voters() {
		if voter.Votes {
			raftStatus.Voters = append(raftStatus.Voters, voter.Node)
		}
	}
	return r.member.view.Adopt(snapshot.Log(), snapshot.Policy(), snapshot.Revision(), raftStatus)
}

// backupLeaderTimeout limits how long a backup waits for a leader.
const backupLeaderTimeout = 3 * time.Second

// backupState returns the replicated state for a backup. stale is set if there is no leader, in
// which case newer changes may be missing.
func (m *member) backupState(ctx context.Context) (encoded []byte, stale bool, err error) {
	if !m.isController() {
		return nil, false, fault.New(fault.Conflict, "this machine is not a controller, so there is nothing to back up").Try("again on a controller; warren controllers lists them")
	}

	// The backup would pass for the newest, and lack what the members have yet to hand back.
	if m.membership().Rescue.Pending {
		if err := m.awaitCatchUp(ctx); err != nil {
			return nil, false, err
		}
	}

	r := m.replica.Load()
	bounded, cancel := context.WithTimeout(ctx, backupLeaderTimeout)
	defer cancel()
	stale = r.Current(bounded) != nil
	s := r.State().Snapshot()
	if s.Log() == nil {
		return nil, false, fault.New(fault.Unavailable, "this controller has not caught up yet").Try("again in a moment")
	}

	d, _ := s.Log().Device(m.key.ID())
	formats, _ := m.view.Formats(0)
	encoded, err = recovery.Part(s, m.view.Facts().All(), d.Name, time.Now(), formats...)
	return encoded, stale, err
}
