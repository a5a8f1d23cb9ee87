package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/node/caller"
	"warren/node/fault"
)

const (
	// maxRunsADay and maxRunSize bound what one machine can add to its ledger.
	maxRunsADay = 2000
	maxRunSize  = 32 << 10
)

// Begin implements StoreService.
func (s *Stores) Begin(ctx context.Context, req *snapshotv1.BeginRequest) (*snapshotv1.Access, error) {
	from, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	log := s.member.Trust()
	d, _ := log.Device(from.ID)
	plan, ok := s.member.Set().Plan(req.GetPlan())
	if !ok || !plan.Selects(d) {
		s.member.Publish(ctx) // the machine may have got the plan first
		if plan, ok = s.member.Set().Plan(req.GetPlan()); !ok || !plan.Selects(d) {
			return nil, fault.New(fault.Unavailable, "the store has no plan %.70q for %s", req.GetPlan(), d.Name).Try("again when it has reached a controller")
		}
	}
	if _, err := s.member.Set().StoreFor(plan, d, log, time.Now()); err != nil {
		return nil, err
	}
	st, err := s.find(ctx, plan.GetStore())
	if err != nil {
		return nil, err
	}
	next := &session{place: s.place(st, signed.Repository(d)), rights: appending, peer: d.ID, plan: plan.GetName(), access: &snapshotv1.Access{}}
	// It is admitted first, so that machines which wait cost no work and little memory.
	next.preparing.Store(true)
	defer next.preparing.Store(false)
	if err := s.admit(ctx, next); err != nil {
		return nil, err
	}
	if err := next.prepareBackup(ctx, d.Name); err != nil {
		s.end(next)
		return nil, err
	}
	return next.access, nil
}

// prepareBackup finds the repository's password and size, unless the machine has made too many backups.
func (s *session) prepareBackup(ctx context.Context, machine string) (err error) {
	var noteLoss func(*snapshotv1.Ledger)
	if s.vanished(ctx) {
		noteLoss = func(l *snapshotv1.Ledger) { l.Replaced = time.Now().UnixMilli() }
	}
	s.access.Password, err = s.password(ctx, true)
	if err != nil {
		return err
	}
	l, err := s.edit(ctx, noteLoss)
	if err != nil {
		return err
	}
	if runs := l.GetRuns(); len(runs) >= maxRunsADay && time.Since(time.UnixMilli(runs[len(runs)-maxRunsADay].GetTime())) < recent {
		return fault.New(fault.Conflict, "%s has made %d backups within a day", machine, maxRunsADay).Try("again tomorrow, and find out why")
	}
	if proto.Size(l) > maxLedger/8 { // it is up to six times as long in JSON
		return fault.New(fault.Conflict, "the store's list of the backups of %s is full", machine).Try("warren snapshots verify %s, which removes those that have expired", machine)
	}
	used, err := s.used(ctx)
	if err != nil {
		return s.store.unusable(err)
	}
	s.stored.Store(used)
	s.seen.Store(time.Now().UnixNano())
	return nil
}

// Finish implements StoreService.
func (s *Stores) Finish(ctx context.Context, req *snapshotv1.FinishRequest) (*snapshotv1.Nothing, error) {
	open, err := s.session(ctx, req.GetToken())
	if err != nil {
		return nil, err
	}
	defer s.end(open)
	run := req.GetRun()
	if run == nil || open.rights != appending {
		return &snapshotv1.Nothing{}, nil
	}
	// A run's snapshots are deleted when it expires, so it may name only those of this session.
	foreign := func(sn *snapshotv1.Snapshot) bool {
		_, own := open.created.LoadAndDelete(sn.GetId())
		return !own
	}
	if len(run.GetSnapshots()) == 0 || proto.Size(run) > maxRunSize || slices.ContainsFunc(run.GetSnapshots(), foreign) {
		return nil, fault.New(fault.Invalid, "the backup names snapshots that it has not made, or is too long to record")
	}
	_, err = open.edit(ctx, func(l *snapshotv1.Ledger) { record(l, run, open.plan, time.Now()) })
	s.member.Publish(ctx)
	return &snapshotv1.Nothing{}, err
}

// record adds a run to a ledger. Runs are identified by their time, so it makes that unique. It drops
// the samples of the plan's earlier runs, since only the last run is compared.
func record(l *snapshotv1.Ledger, run *snapshotv1.Run, plan string, now time.Time) {
	run.Plan = plan
	run.Time = now.UnixMilli()
	run.Partial = fmt.Sprintf("%.1000s", run.GetPartial())
	for _, earlier := range l.GetRuns() {
		if earlier.GetTime() == run.GetTime() {
			run.Time++
		}
		for _, snapshot := range earlier.GetSnapshots() {
			if earlier.GetPlan() == plan {
				snapshot.Samples = nil
			}
		}
	}
	l.Runs = append(l.Runs, run)
}

// Prepare implements StoreService.
func (s *Stores) Prepare(ctx context.Context, req *warrenv1.Statement) (*snapshotv1.Nothing, error) {
	p, err := s.permit(req, snapshotv1.Work_WORK_PREPARE)
	if err != nil {
		return nil, err
	}
	if !p.By.Admin || !signed.Managed(s.member.Self()) {
		return nil, fault.New(fault.Denied, "only an admin can add a store, and only on a managed machine")
	}
	return &snapshotv1.Nothing{}, s.prepare(ctx, p.GetDraft())
}

func (s *Stores) permit(req *warrenv1.Statement, work snapshotv1.Work) (signed.Permit, error) {
	p, err := signed.OpenPermit(req, work, s.member.Trust(), time.Now())
	if err == nil && p.GetStoreNode() != s.member.Host.Machine.ID.String() {
		err = fault.New(fault.Denied, "the request was signed for another store")
	}
	return p, err
}

// permitted is a request that its author may make, with the backups that it is about.
type permitted struct {
	signed.Permit
	place place
	// runs are those of the plan, the oldest first, and run is the one that was asked for.
	runs []*snapshotv1.Run
	run  *snapshotv1.Run
}

// authorise checks that a permit's author may use a verb on the machine whose backups it names.
// Those of a machine that has left, or has moved to another customer, are for admins.
func (s *Stores) authorise(ctx context.Context, req *warrenv1.Statement, work snapshotv1.Work, verb policy.Verb) (out permitted, err error) {
	if out.Permit, err = s.permit(req, work); err != nil {
		return out, err
	}
	now := s.member.Host.Machine.View.Now()
	owner, _, ok := signed.Owner(out.GetRepository())
	d, _ := now.Log.Device(owner)
	none := fault.New(fault.NotFound, "the store has no such backup").Try("warren snapshots, which says why")
	if !ok || !out.By.Admin && signed.Repository(d) != out.GetRepository() {
		return out, none
	}
	st, err := s.find(ctx, out.GetStore())
	if err != nil {
		return out, err
	}
	out.place = s.place(st, out.GetRepository())
	l, err := out.place.edit(ctx, nil)
	if err != nil {
		return out, err
	}
	out.runs = runsOf(l)[out.GetPlan()]
	if len(out.runs) == 0 {
		s.member.Publish(ctx) // its row may still say otherwise
		return out, none
	}
	for _, run := range out.runs {
		if out.GetAt() == 0 || run.GetTime() <= out.GetAt() {
			out.run = run
		}
	}
	if err := out.Allows(now, owner, verb, cmp.Or(out.run, out.runs[0]).GetUser()); err != nil || out.run != nil {
		return out, err
	}
	return out, fault.New(fault.NotFound, "the first backup of %s is of %s", d.Name, time.UnixMilli(out.runs[0].GetTime()).UTC().Format(time.RFC3339)).Try("a later time")
}

// Verify implements StoreService.
func (s *Stores) Verify(ctx context.Context, req *warrenv1.Statement) (*snapshotv1.Progress, error) {
	p, err := s.authorise(ctx, req, snapshotv1.Work_WORK_VERIFY, policy.Run)
	if err != nil {
		return nil, err
	}
	results, err := s.verify(ctx, p.place, true)
	if err != nil {
		return nil, err
	}
	v := results[p.GetPlan()]
	out := &snapshotv1.Progress{State: member.OK, Reason: v.GetError(), Files: p.run.GetFiles(), Bytes: p.run.GetBytes(), Time: p.run.GetTime()}
	if v.GetDamaged() {
		out.State = member.Failed
	} else if v.GetError() != "" {
		out.State = member.Unverified
	}
	return out, nil
}
