package agent

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// Nudge implements AgentService. It syncs with the controller that calls.
func (a *Agent) Nudge(ctx context.Context, _ *snapshotv1.Nothing) (*snapshotv1.Nothing, error) {
	from, _ := peertls.PeerFrom(ctx)
	if !a.member.Trust().IsController(from.ID) {
		return nil, fault.New(fault.Denied, "only a controller may ask this")
	}
	return &snapshotv1.Nothing{}, a.member.Sync(ctx, from.ID)
}

// Status implements AgentService. An admin's machine calls it when no controller answers.
func (a *Agent) Status(ctx context.Context, _ *snapshotv1.Nothing) (*snapshotv1.Report, error) {
	if from, _ := peertls.PeerFrom(ctx); !signed.IsAdminMachine(from.ID, a.member.Trust()) {
		return nil, fault.New(fault.Denied, "only an admin's machine may ask this")
	}
	return a.member.Report(), nil
}

// authorise verifies a permit for work on this machine, and checks that its author may use verb
// here. machineOf returns the permit's field that has to name this machine.
//
// The call has to come from the author's own machine. Otherwise a controller that has relayed the
// permit to a store could replay it here.
func (a *Agent) authorise(ctx context.Context, statement *warrenv1.Statement, work snapshotv1.Work, verb policy.Verb, machineOf func(*snapshotv1.Permit) string) (signed.Permit, error) {
	current := a.member.Host.Machine.View.Now()
	self := a.member.Self()
	permit, err := signed.OpenPermit(statement, work, current.Log, time.Now())
	if err != nil {
		return permit, err
	}

	caller, _ := peertls.PeerFrom(ctx)
	if caller.ID != permit.Author.Node || machineOf(permit.Permit) != self.ID.String() || !signed.IsManaged(self) {
		return permit, fault.New(fault.Denied, "%s is private, or the request was not signed for it by the caller", self.Name)
	}
	return permit, permit.Authorise(current, self.ID, verb, member.OSUser())
}

// Take implements AgentService. It makes a backup now, and streams its progress.
func (a *Agent) Take(ctx context.Context, req *warrenv1.Statement, stream snapshotv1connect.AgentServiceTakeServerStream) (err error) {
	permit, err := a.authorise(ctx, req, snapshotv1.Work_WORK_TAKE, policy.Run, (*snapshotv1.Permit).GetNode)
	if err != nil {
		return err
	}

	auditEnd := permit.Audit(a.member.Host.Activity.Note, policy.Run, member.OSUser(), "backup by plan "+permit.GetPlan())
	defer func() { auditEnd(err) }()

	a.member.SyncNow(ctx) // the plan may have changed a moment ago
	run, err := a.runPlan(ctx, permit.GetPlan(), permit.GetForgetMounts(), func(progress *snapshotv1.Progress) {
		_ = stream.Send(progress) // if the caller is gone, ctx ends too
	})
	if err != nil {
		return err
	}

	outcome := &snapshotv1.Progress{State: member.OK, Reason: run.GetPartial(), Files: run.GetFiles(), Bytes: run.GetBytes()}
	if outcome.GetReason() != "" {
		outcome.State = member.Partial
	}
	return stream.Send(outcome)
}

// Restore implements AgentService. It restores files onto this machine. The store must already have
// accepted the same permit, in a call of Admit.
func (a *Agent) Restore(ctx context.Context, req *warrenv1.Statement, stream snapshotv1connect.AgentServiceRestoreServerStream) (err error) {
	m := a.member
	permit, err := a.authorise(ctx, req, snapshotv1.Work_WORK_RESTORE, policy.Files, (*snapshotv1.Permit).GetTarget)
	if err != nil {
		return err
	}
	auditEnd := permit.Audit(m.Host.Activity.Note, policy.Files, member.OSUser(), "restore a backup to "+permit.GetDir())
	defer func() { auditEnd(err) }()

	r := &restore{permit: permit.Permit, journal: a.journal, log: m.Log, send: stream.Send}
	if err := a.restoreFromStore(ctx, r, req, permit); err != nil {
		return err
	}
	return r.sendOutcome()
}

// CompareOwners implements AgentService. For the dry run of a restore onto this machine, it returns
// the warnings that the restore would give about file owners.
func (a *Agent) CompareOwners(ctx context.Context, req *snapshotv1.CompareOwnersRequest) (*snapshotv1.Progress, error) {
	if _, err := a.authorise(ctx, req.GetPermit(), snapshotv1.Work_WORK_RESTORE, policy.Files, (*snapshotv1.Permit).GetTarget); err != nil {
		return nil, err
	}
	outcome := &snapshotv1.Progress{}
	return outcome, a.member.Host.Machine.WithHostFiles(func() error {
		outcome.Reason = joinWarnings(previewOwners(ctx, req.GetOwners()))
		return nil
	})
}

// restoreFromStore opens a read session with the store, and runs a restore in it. When it ends the
// session, it tells the store of any error in reading the repository.
func (a *Agent) restoreFromStore(ctx context.Context, r *restore, statement *warrenv1.Statement, permit signed.Permit) error {
	m := a.member
	// An invalid ID leaves store zero, which matches no member.
	store, _ := identity.ParseNodeID(permit.GetStoreNode())

	releaseTunnel := m.KeepTunnel(store)
	defer releaseTunnel()
	access, err := m.StoreClient(store).Read(ctx, statement)
	if err != nil {
		return err
	}

	defer func() {
		timeout := releaseTimeout
		if r.readError != "" {
			timeout = finishTimeout
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		// The error is ignored, since the store also ends an idle session by itself.
		_, _ = m.StoreClient(store).Finish(ctx, &snapshotv1.FinishRequest{Token: access.GetToken(), ReadError: r.readError})
	}()

	if !filepath.IsAbs(permit.GetDir()) && permit.GetDir() != "/" {
		return fault.New(fault.Invalid, "%.200q is not an absolute path on %s", permit.GetDir(), m.Self().Name).Try(`a folder such as /srv/restored or C:\Restored`).
			Says(fault.NotAbsolute, permit.GetDir())
	}
	if err := permit.CheckStore(access.GetStore(), m.Trust(), time.Now()); err != nil {
		return err
	}

	return m.WithRepository(ctx, store, access, func(ctx context.Context, repo restic.Repository) (err error) {
		// A machine without a plan has no programs document, and uses the one that the store has
		// sent. If that document is invalid, it is nil here, and EnsureRestic fails.
		programsFromStore, _ := signed.Open(access.GetPrograms(), m.Trust())
		programs := cmp.Or(m.Documents().Programs, programsFromStore)
		if repo.Program, err = m.EnsureRestic(ctx, programs, store); err != nil {
			return err
		}

		repo.Cache = "" // the repository may be another machine's, so leave no cache of it here
		r.repo = repo
		r.snapshotIDs = access.GetSnapshots()
		return m.Host.Machine.WithHostFiles(func() error { return r.run(ctx) })
	})
}
