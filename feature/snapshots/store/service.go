package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/node/caller"
	"warren/node/fault"
)

const (
	// maxRunsADay and maxRunBytes bound what one machine can add to its ledger.
	maxRunsADay = 2000
	maxRunBytes = 32 << 10
)

// Begin implements StoreService. It checks the calling machine against the plan, and opens its
// repository for appending. It creates the repository for a first backup.
func (s *Stores) Begin(ctx context.Context, req *snapshotv1.BeginRequest) (*snapshotv1.Access, error) {
	from, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	log := s.member.Trust()
	machine, _ := log.Device(from.ID)
	plan, ok := s.member.Documents().Plan(req.GetPlan())
	if !ok || !plan.Selects(machine) {
		s.member.SyncNow(ctx) // the machine may have got the plan first
		plan, ok = s.member.Documents().Plan(req.GetPlan())
		if !ok || !plan.Selects(machine) {
			return nil, fault.New(fault.Unavailable, "the store has no plan %.70q for %s", req.GetPlan(), machine.Name).Try("again when it has reached a controller")
		}
	}
	if _, err := s.member.Documents().StoreFor(plan, machine, log, time.Now()); err != nil {
		return nil, err
	}
	st, err := s.workingStore(ctx, plan.GetStore())
	if err != nil {
		return nil, err
	}
	repo := s.repository(st, signed.RepositoryName(machine))
	sess := &session{repository: repo, rights: appending, peer: machine.ID, plan: plan.GetName(), access: &snapshotv1.Access{}}
	// The repository is read only after the session is admitted, so that machines which wait cost no
	// work and little memory.
	sess.preparing.Store(true)
	defer sess.preparing.Store(false)
	if err := s.admit(ctx, sess); err != nil {
		return nil, err
	}
	if err := sess.prepareBackup(ctx, machine.Name); err != nil {
		s.endSession(sess)
		return nil, err
	}
	return sess.access, nil
}

// prepareBackup fills in the repository's password and size, and creates the repository if it is
// missing. It refuses a machine that has made too many backups.
func (s *session) prepareBackup(ctx context.Context, machineName string) (err error) {
	// A repository that has vanished is begun again, and the new ledger records when that happened.
	var recordLoss func(*snapshotv1.Ledger)
	if s.vanished(ctx) {
		recordLoss = func(ledger *snapshotv1.Ledger) { ledger.Replaced = time.Now().UnixMilli() }
	}
	s.access.Password, err = s.openPassword(ctx, true)
	if err != nil {
		return err
	}
	ledger, err := s.editLedger(ctx, recordLoss)
	if err != nil {
		return err
	}
	if runs := ledger.GetRuns(); len(runs) >= maxRunsADay && time.Since(time.UnixMilli(runs[len(runs)-maxRunsADay].GetTime())).Abs() < keepAllFor {
		return fault.New(fault.Conflict, "%s has made %d backups within a day", machineName, maxRunsADay).Try("again tomorrow, and find out why")
	}
	if proto.Size(ledger) > maxLedgerBytes/8 { // the ledger is up to six times as long in JSON
		return fault.New(fault.Conflict, "the store's list of the backups of %s is full", machineName).Try("warren snapshots verify %s, which removes those that have expired", machineName)
	}
	usedBytes, err := s.usedBytes(ctx)
	if err != nil {
		return s.store.errUnusable(err)
	}
	s.access.Parent = s.findParent(ctx, runsByPlan(ledger)[s.plan])
	s.storedBytes.Store(usedBytes)
	s.lastRequest.Store(time.Now().UnixNano())
	return nil
}

// findParent returns the snapshot with the files of the last run, which is its first. It returns "" if that
// snapshot is missing or damaged, since restic would then make no backup.
func (s *session) findParent(ctx context.Context, runs []*snapshotv1.Run) string {
	if len(runs) == 0 || len(runs[len(runs)-1].GetSnapshots()) == 0 {
		return ""
	}
	id := runs[len(runs)-1].GetSnapshots()[0].GetId()
	if content, err := backend.Read(ctx, s.store.backend, s.path("snapshots/"+id), 1<<20); err != nil || backend.Sum(content) != id {
		return ""
	}
	return id
}

// Finish implements StoreService. It ends a session, and adds the run of a backup to the ledger.
func (s *Stores) Finish(ctx context.Context, req *snapshotv1.FinishRequest) (*snapshotv1.Nothing, error) {
	sess, err := s.useToken(ctx, req.GetToken())
	if err != nil {
		return nil, err
	}
	defer s.endSession(sess)
	if req.GetReadError() != "" && sess.rights == reading {
		sess.noteUnreadable(ctx, errors.New(req.GetReadError()))
	}
	run := req.GetRun()
	if run == nil || sess.rights != appending {
		return &snapshotv1.Nothing{}, nil
	}
	acceptable := len(run.GetSnapshots()) > 0 && proto.Size(run) <= maxRunBytes
	if acceptable {
		acceptable = sess.claimSnapshots(run)
	}
	if !acceptable {
		return nil, fault.New(fault.Invalid, "the backup names snapshots that it has not made, or is too long to record")
	}
	_, err = sess.editLedger(ctx, func(ledger *snapshotv1.Ledger) {
		appendRun(ledger, run, sess.plan, sess.stores.member.Host.Machine.Retention.Latest())
	})
	s.member.SyncNow(ctx)
	return &snapshotv1.Nothing{}, err
}

// claimSnapshots takes a run's snapshots out of those that the session has uploaded, and reports
// whether all were there. A run's snapshots are deleted when it expires, so it may name only snapshots
// of its own session, and each only once.
func (s *session) claimSnapshots(run *snapshotv1.Run) (claimedAll bool) {
	for _, snapshot := range run.GetSnapshots() {
		if _, created := s.createdSnapshots.LoadAndDelete(snapshot.GetId()); !created {
			return false
		}
	}
	return true
}

// appendRun adds a run to a ledger, dated by the store's clock. The time identifies a run, so it is
// made unique. The samples of the plan's earlier runs are dropped, since only the last run is compared.
func appendRun(ledger *snapshotv1.Ledger, run *snapshotv1.Run, plan string, now time.Time) {
	run.Plan = plan
	run.Time = now.UnixMilli()
	run.Partial = fmt.Sprintf("%.1000s", run.GetPartial())
	for _, earlier := range ledger.GetRuns() {
		if earlier.GetTime() == run.GetTime() {
			run.Time++
		}
		for _, snapshot := range earlier.GetSnapshots() {
			if earlier.GetPlan() == plan {
				snapshot.Samples = nil
			}
		}
	}
	ledger.Runs = append(ledger.Runs, run)
	judgeSize(runsByPlan(ledger)[plan])
}

// Prepare implements StoreService. It sets a store's folder or bucket up before the admin signs the store.
func (s *Stores) Prepare(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Nothing, error) {
	permit, err := s.openPermit(statement, snapshotv1.Work_WORK_PREPARE)
	if err != nil {
		return nil, err
	}
	if !permit.Author.Admin || !signed.Managed(s.member.Self()) {
		return nil, fault.New(fault.Denied, "only an admin can add a store, and only on a managed machine")
	}
	s.member.SyncNow(ctx) // the store may have been added a moment ago
	return &snapshotv1.Nothing{}, s.prepare(ctx, permit.GetDraft(), permit.GetOverwrite())
}

// openPermit verifies a permit, and checks that it was signed for a store on this machine.
func (s *Stores) openPermit(statement *warrenv1.Statement, work snapshotv1.Work) (signed.Permit, error) {
	p, err := signed.OpenPermit(statement, work, s.member.Trust(), time.Now())
	if err == nil && p.GetStoreNode() != s.member.Host.Machine.ID.String() {
		err = fault.New(fault.Denied, "the request was signed for another store")
	}
	return p, err
}

// authorisedRequest is a permit whose author has the right to its work, with the backups that it is about.
type authorisedRequest struct {
	signed.Permit
	repo repository
	// runs are all runs of the permit's plan, the oldest first.
	runs []*snapshotv1.Run
	// run is the last run up to the permit's time.
	run *snapshotv1.Run
}

// authorise verifies a permit, finds the backup that it names, and checks that its author may use verb
// on the machine whose backup that is. Only admins reach the backups of a machine that has left, or
// those from before it moved to another customer.
func (s *Stores) authorise(ctx context.Context, statement *warrenv1.Statement, work snapshotv1.Work, verb policy.Verb) (req authorisedRequest, err error) {
	if req.Permit, err = s.openPermit(statement, work); err != nil {
		return req, err
	}
	current := s.member.Host.Machine.View.Now()
	ownerID, _, validName := signed.ParseRepositoryName(req.GetRepository())
	owner, _ := current.Log.Device(ownerID)
	errNoBackup := fault.New(fault.NotFound, "the store has no such backup").Try("warren snapshots, which says why").Says(fault.NoBackup)
	isCurrentRepository := signed.RepositoryName(owner) == req.GetRepository()
	if !validName || (!isCurrentRepository && !req.Author.Admin) {
		return req, errNoBackup
	}
	st, err := s.workingStore(ctx, req.GetStore())
	if err != nil {
		s.member.SyncNow(ctx)
		return req, err
	}
	req.repo = s.repository(st, req.GetRepository())
	ledger, err := req.repo.loadLedger(ctx)
	if err != nil {
		req.repo.noteUnreadable(ctx, err)
		return req, err
	}
	req.runs = runsByPlan(ledger)[req.GetPlan()]
	if len(req.runs) == 0 {
		s.member.SyncNow(ctx) // the controllers may still list a backup
		return req, errNoBackup
	}
	for _, run := range req.runs {
		// An interrupted run is taken only by its own time, or if there is no other.
		isPassedOver := run.GetPartial() == interrupted && req.run != nil && req.GetAt()-run.GetTime() >= time.Second.Milliseconds()
		if req.GetAt() == 0 || (run.GetTime() <= req.GetAt() && !isPassedOver) {
			req.run = run
		}
	}
	// The right is checked even if no run is old enough, since that error reveals the first run's time.
	first := req.runs[0]
	osUser := cmp.Or(req.run, first).GetUser()
	if err := req.Authorise(current, ownerID, verb, osUser); err != nil {
		return req, err
	}
	if req.run == nil {
		return req, fault.New(fault.NotFound, "the first backup of %s is of %s", owner.Name, time.UnixMilli(first.GetTime()).UTC().Format(time.RFC3339)).Try("a later time")
	}
	return req, nil
}

// Verify implements StoreService. It verifies the whole repository, and answers with the result for
// the permit's plan.
func (s *Stores) Verify(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Progress, error) {
	req, err := s.authorise(ctx, statement, snapshotv1.Work_WORK_VERIFY, policy.Run)
	if err != nil {
		return nil, err
	}
	results, err := req.repo.verify(ctx, true)
	if err != nil {
		return nil, err
	}
	result, found := results[req.GetPlan()]
	if !found {
		return nil, fault.New(fault.NotFound, "the store no longer has these backups").Try("warren snapshots")
	}
	outcome := &snapshotv1.Progress{State: member.OK, Reason: result.GetError(), Files: req.run.GetFiles(), Bytes: req.run.GetBytes(), Time: req.run.GetTime()}
	if result.GetDamaged() {
		outcome.State = member.Failed
	} else if result.GetError() != "" {
		outcome.State = member.Unverified
	}
	return outcome, nil
}
