package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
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

// replica is a controller's copy of what all agree on, and what it does with
// it: feed this machine's own view, and answer newcomers.
type replica struct {
	member    *member
	store     *store.Store
	layer     *raftLayer
	cluster   *proposer.Cluster
	appender  *proposer.Appender
	enrolment *enrol.Server
	catchUp   *catchup.Collector
	founded   chan struct{} // closed when the store holds what this machine had seen
}

// isController tells that this machine has still the right to order.
func (r *replica) isController() bool { return r.member.view.Now().Log.IsController(r.member.key.ID()) }

// current tells that the replica was once as far as this machine.
func (r *replica) current() bool {
	select {
	case <-r.founded:
		return true
	default:
		return false
	}
}

// feedsView tells that this machine takes entries and changes from its own replica alone. The only
// controller does so from its start, since no other can have ordered any.
func (r *replica) feedsView() bool {
	return r != nil && r.isController() && (r.current() || len(r.member.view.Now().Log.Controllers()) == 1)
}

// recheck ends the connections to those who are controllers no more.
func (r *replica) recheck() {
	if r != nil {
		r.layer.recheck()
	}
}

// problems are what a person should know of this controller's copy.
func (r *replica) problems() []problem.Problem {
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
	return append(out, fewFiles(platform.OpenFiles(), len(r.member.now().Mesh.Peers))...)
}

// fewFiles warns when a controller's limit on open files may soon keep machines out. Each has a
// connection to the controller, and in the worst case one to its relay.
func fewFiles(limit uint64, machines int) []problem.Problem {
	const each, ownUse = 2, 512
	needed := uint64(each*machines + ownUse)
	if limit == 0 || limit >= needed {
		return nil
	}
	return []problem.Problem{{
		Code: problem.FewOpenFiles, Severity: problem.Warning, Target: problem.Here, Args: []string{fmt.Sprint(limit), fmt.Sprint(needed)},
		Summary: fmt.Sprintf("this controller may open %d files and connections, and its machines can need %d", limit, needed),
		Hint:    "raise the hard limit (ulimit -Hn, or LimitNOFILE in systemd), then restart warren",
	}}
}

// openReplica opens the log and, with it, the rest of a controller.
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
	r := &replica{member: m, store: s, layer: layer, cluster: m.cluster, founded: make(chan struct{})}
	r.appender = proposer.NewAppender(r, m.key.Signer())
	r.enrolment = enrol.NewServer(m.mesh, r, m.log.With("part", "enrolment"))
	r.catchUp = catchup.New(catchup.Config{
		Self: m.key.ID(), View: m.view, Store: s, Rescue: m.membership().Rescue, SaveRescue: m.saveRescue,
		Ask: m.askMember, EnterRevocations: r.enterRevocations, Log: m.log,
	})
	m.cluster.Local = proposer.Local{Store: s, Founded: r.founded, Hold: r.catchUp.Hold} // read after isController only
	m.replica.Store(r)
	return nil
}

// State, Current, Propose, Enter, Learn and First are what enrol.Server works with.
func (r *replica) State() *state.State { return r.store.State() }

func (r *replica) Current(ctx context.Context) error { return r.cluster.Current(ctx) }

func (r *replica) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	return r.cluster.Propose(ctx, body)
}

func (r *replica) Enter(ctx context.Context, body any, done func(*trust.Log) bool) error {
	return r.appender.Append(ctx, body, done)
}

func (r *replica) Needs() uint32 { return r.member.view.Now().Needs() }

// noteUpgrade returns when this controller first ran its present version, and stores that if it is now.
func (m *member) noteUpgrade() time.Time {
	membership := m.membership()
	if membership.Version == m.cfg.Version && !membership.Upgraded.IsZero() && membership.Upgraded.Before(time.Now()) {
		return membership.Upgraded
	}

	membership.Version = m.cfg.Version
	membership.Upgraded = time.Now()
	m.setMembership(membership)
	_ = m.files.SaveMember(membership) // without it the format is only raised later
	return membership.Upgraded
}

// logFormat is the format that a program needs to open this controller's log; 0 on other machines.
func (m *member) logFormat() uint32 {
	r := m.replica.Load()
	switch {
	case r == nil || !r.isController():
		return 0
	case !r.current(): // it has not read its log to the end
		return command.Newest
	}
	return r.State().Snapshot().Format()
}

// AllRead implements enrol.Ledger.
func (r *replica) AllRead(format uint32) bool {
	if r.Needs() >= format { // whoever is older is locked out already
		return true
	}
	older, silent := r.member.view.Unready(format, r.member.key.ID())
	return len(older)+len(silent) == 0
}

func (r *replica) Heard(node identity.NodeID, format uint32) {
	r.member.view.Heard(node, format, time.Now())
}

func (r *replica) Learn(s *warrenv1.Statement) {
	news, err := r.member.view.Facts().Merge(s)
	if err != nil {
		r.member.log.Debug("newcomer's keys were not kept", "err", err)
	} else if news {
		r.member.gossip.Say(s)
	}
}

func (r *replica) First(from *uint64) *warrenv1.View {
	if err := r.adopt(); err != nil {
		r.member.log.Warn("own view is behind", "err", err)
	}
	return r.member.view.First(from)
}

// run keeps the store running, founds the mesh if this is its first start, and
// hands every change to the view. It ends where this machine's right to order
// does; the machine goes on without.
func (r *replica) run(ctx context.Context) error {
	defer r.cluster.Close()
	g, ctx := errgroup.WithContext(ctx)
	work, stop := context.WithCancel(ctx)
	g.Go(func() error { return r.store.Run(work) })
	g.Go(func() error {
		defer stop()
		return r.feed(work)
	})
	g.Go(func() error { return r.lead(work) })
	g.Go(func() error { return r.catchUp.Run(work) })
	return g.Wait()
}

// begin proposes the entries that init signed, until they are ordered.
func (r *replica) begin(ctx context.Context) error {
	now := r.member.view.Now()
	c, err := command.New(&warrenv1.MeshFounded{
		Entries: now.Log.Entries(0), Policy: now.PolicyText, Format: command.NewestWritten,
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

// founding tells that it is this machine's to begin the cluster: it founded the
// mesh, and no other controller can hold it.
func (r *replica) founding() bool {
	log := r.member.view.Now().Log
	return r.member.membership().Founder && len(log.Controllers()) == 1 && r.State().Snapshot().Log() == nil
}

func (r *replica) feed(ctx context.Context) error {
	for {
		watch := r.State().Watch()
		elected := r.store.Changed()
		seen := r.member.view.Watch()
		if !r.isController() {
			r.member.log.Warn("this machine orders no more: its right was revoked", "part", "replica")
			return nil
		}
		if r.founding() {
			if err := r.begin(ctx); err != nil {
				if ctx.Err() != nil {
					return nil
				}
				return fmt.Errorf("found the mesh: %w", err)
			}
			continue
		}
		switch err := r.adopt(); {
		case errors.Is(err, view.ErrFork):
			// The mesh goes on with what this machine holds; status says so.
			r.member.log.Error("own replica tells another history than this machine holds", "part", "replica", "err", err)
		case err != nil:
			return err
		}
		if log := r.State().Snapshot().Log(); !r.current() && log != nil && log.Len() >= r.member.view.Now().Log.Len() {
			close(r.founded)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-watch:
		case <-elected:
		case <-seen:
		}
	}
}

func (r *replica) adopt() error {
	v := r.State().Snapshot()
	if v.Log() == nil {
		return nil
	}
	at := view.Standing{Self: r.member.key.ID()}
	at.Leader, _ = r.store.Leader()
	for _, voter := range r.store.Voters() {
		if voter.Votes {
			at.Voters = append(at.Voters, voter.Node)
		}
	}
	return r.member.view.Adopt(v.Log(), v.Policy(), v.Revision(), at)
}

// backupTime bounds how long a backup looks for a leader.
const backupTime = 3 * time.Second

// backup is what this machine gives for a backup. It is stale where nobody
// leads: newer changes may be missing.
func (m *member) backup(ctx context.Context) (part []byte, stale bool, err error) {
	if !m.isController() {
		return nil, false, fault.New(fault.Conflict, "this machine is not a controller, so there is nothing to back up").Try("again on a controller; warren controllers lists them")
	}
	r := m.replica.Load()
	bounded, cancel := context.WithTimeout(ctx, backupTime)
	defer cancel()
	stale = r.Current(bounded) != nil
	s := r.State().Snapshot()
	if s.Log() == nil {
		return nil, false, fault.New(fault.Unavailable, "this controller has not caught up yet").Try("again in a moment")
	}
	d, _ := s.Log().Device(m.key.ID())
	formats, _ := m.view.Formats(0)
	part, err = recovery.Part(s, m.view.Facts().All(), d.Name, time.Now(), formats...)
	return part, stale, err
}
