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
	// maxRunsPerDay and maxRunBytes limit how much one machine can add to its ledger.
	maxRunsPerDay = 2000
	maxRunBytes   = 32 << 10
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
		s.member.SyncNow(ctx) // the machine may have received the plan before this store
		plan, ok = s.member.Documents().Plan(req.GetPlan())
		if !ok || !plan.Selects(machine) {
			return nil, fault.New(fault.Unavailable, "the store has no plan %.70q for %s", req.GetPlan(), machine.Name).Try("again when it has reached a controller")
		}
	}
	// StoreFor fails if this machine may not use the plan's store.
	if _, err := s.member.Documents().StoreFor(plan, machine, log, time.Now()); err != nil {
		return nil, err
	}

	st, err := s.workingStore(ctx, plan.GetStore())
	if err != nil {
		return nil, err
	}
	repo := s.repository(st, signed.RepositoryName(machine))
	sess := &session{repository: repo, rights: appendRights, peer: machine.ID, plan: plan.GetName(), access: &snapshotv1.Access{}}

	// The repository is read only after the session is admitted, so that machines which wait cost no
	// work and little memory.
	sess.preparing.Store(true)
	defer sess.preparing.Store(false)
	if err := s.admitSession(ctx, sess); err != nil {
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
	// A repository that has vanished is created again, and the new ledger records when that
	// happened.
	var recordLoss func(*snapshotv1.Ledger)
	if s.hasVanished(ctx) {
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

	// Limit the number of runs in one day (keepAllFor), since none of those can expire.
	if runs := ledger.GetRuns(); len(runs) >= maxRunsPerDay && time.Since(time.UnixMilli(runs[len(runs)-maxRunsPerDay].GetTime())).Abs() < keepAllFor {
		return fault.New(fault.Conflict, "%s has made %d backups within a day", machineName, maxRunsPerDay).Try("again tomorrow, and find out why")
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

// findParent returns the ID of the snapshot with which restic should compare the files. That is the
// first snapshot of the last run; the others are dumps. It returns "" if the snapshot is missing or
// damaged, because restic would fail with such a parent.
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

	if req.GetReadError() != "" && sess.rights == readRights {
		sess.markUnreadable(ctx, errors.New(req.GetReadError()))
	}

	run := req.GetRun()
	// A restore or a failed backup only ends its session, and has no run to record.
	if run == nil || sess.rights != appendRights {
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

// claimSnapshots removes a run's snapshots from s.createdSnapshots, and reports whether all were
// there. A run's snapshots are deleted when the run expires, so a run may name only snapshots that
// its own session has uploaded, and each only once.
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
	recordShrinkState(runsByPlan(ledger)[plan])
}

// Prepare implements StoreService. It sets a store's folder or bucket up before the admin signs the store.
func (s *Stores) Prepare(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Nothing, error) {
	permit, err := s.openPermit(statement, snapshotv1.Work_WORK_PREPARE)
	if err != nil {
		return nil, err
	}
	if !permit.Author.Admin || !signed.IsManaged(s.member.Self()) {
		return nil, fault.New(fault.Denied, "only an admin can add a store, and only on a managed machine")
	}

	s.member.SyncNow(ctx) // the store may have been added a moment ago
	return &snapshotv1.Nothing{}, s.prepareStorage(ctx, permit.GetDraft(), permit.GetOverwrite())
}

// openPermit verifies a permit, and checks that it was signed for a store on this machine.
func (s *Stores) openPermit(statement *warrenv1.Statement, work snapshotv1.Work) (signed.Permit, error) {
	p, err := signed.OpenPermit(statement, work, s.member.Trust(), time.Now())
	if err == nil && p.GetStoreNode() != s.member.Host.Machine.ID.String() {
		err = fault.New(fault.Denied, "the request was signed for another store")
	}
	return p, err
}

// authorisedRequest is a permit whose author has been authorised, together with the backups that
// the permit refers to.
type authorisedRequest struct {
	signed.Permit
	repo repository
	// runs are all runs of the permit's plan, the oldest first.
	runs []*snapshotv1.Run
	// run is the selected run: the last one at or before the permit's time.
	run *snapshotv1.Run
}

// authorise verifies a permit, finds the backup that it names, and checks that the policy grants
// its author verb on the backed-up machine. Only admins have access to the backups of a machine
// that has left, and to the backups from before a machine moved to another customer.
func (s *Stores) authorise(ctx context.Context, statement *warrenv1.Statement, work snapshotv1.Work, verb policy.Verb) (req authorisedRequest, err error) {
	if req.Permit, err = s.openPermit(statement, work); err != nil {
		return req, err
	}

	view := s.member.Host.Machine.View.Now()
	ownerID, _, validName := signed.ParseRepositoryName(req.GetRepository())
	owner, _ := view.Log.Device(ownerID)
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
		req.repo.markUnreadable(ctx, err)
		return req, err
	}

	req.runs = runsByPlan(ledger)[req.GetPlan()]
	if len(req.runs) == 0 {
		s.member.SyncNow(ctx) // the controllers may still list a backup
		return req, errNoBackup
	}

	// Select the last run at or before the permit's time (At). A permit without a time selects the
	// last run of all.
	for _, run := range req.runs {
		// An interrupted run is selected only if the permit names its time to the second, or if
		// there is no earlier run.
		isPassedOver := run.GetPartial() == reasonInterrupted && req.run != nil && req.GetAt()-run.GetTime() >= time.Second.Milliseconds()
		if req.GetAt() == 0 || (run.GetTime() <= req.GetAt() && !isPassedOver) {
			req.run = run
		}
	}

	// Check the author's right even if no run is old enough, because the error for that case
	// reveals the time of the first run.
	first := req.runs[0]
	osUser := cmp.Or(req.run, first).GetUser()
	if err := req.Authorise(view, ownerID, verb, osUser); err != nil {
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
	results, err := req.repo.runVerification(ctx, true)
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
