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

// Nudge implements AgentService.
func (a *Agent) Nudge(ctx context.Context, _ *snapshotv1.Nothing) (*snapshotv1.Nothing, error) {
	from, _ := peertls.PeerFrom(ctx)
	if !a.member.Trust().IsController(from.ID) {
		return nil, fault.New(fault.Denied, "only a controller may ask this")
	}
	return &snapshotv1.Nothing{}, a.member.Sync(ctx, from.ID)
}

// Status implements AgentService.
func (a *Agent) Status(ctx context.Context, _ *snapshotv1.Nothing) (*snapshotv1.Report, error) {
	if from, _ := peertls.PeerFrom(ctx); !signed.OfAdmin(from.ID, a.member.Trust()) {
		return nil, fault.New(fault.Denied, "only an admin's machine may ask this")
	}
	return a.member.Report(), nil
}

// permit takes one only from its author's own machine, since a controller that has relayed it to a
// store could otherwise use it again.
func (a *Agent) permit(ctx context.Context, s *warrenv1.Statement, work snapshotv1.Work, verb policy.Verb, machine func(*snapshotv1.Permit) string) (signed.Permit, error) {
	now, self := a.member.Host.Machine.View.Now(), a.member.Self()
	p, err := signed.OpenPermit(s, work, now.Log, time.Now())
	if err != nil {
		return p, err
	}
	if from, _ := peertls.PeerFrom(ctx); from.ID != p.By.Node || machine(p.Permit) != self.ID.String() || !signed.Managed(self) {
		return p, fault.New(fault.Denied, "%s is private, or the request was not signed for it by the caller", self.Name)
	}
	return p, p.Allows(now, self.ID, verb, member.User())
}

// Take implements AgentService.
func (a *Agent) Take(ctx context.Context, req *warrenv1.Statement, stream snapshotv1connect.AgentServiceTakeServerStream) (err error) {
	p, err := a.permit(ctx, req, snapshotv1.Work_WORK_TAKE, policy.Run, (*snapshotv1.Permit).GetNode)
	if err != nil {
		return err
	}
	end := p.Audit(a.member.Host.Activity.Note, policy.Run, member.User(), "backup by plan "+p.GetPlan())
	defer func() { end(err) }()
	a.member.Publish(ctx)                                                                       // the plan may have changed a moment ago
	run, err := a.take(ctx, p.GetPlan(), func(so *snapshotv1.Progress) { _ = stream.Send(so) }) // ctx ends with the caller
	if err != nil {
		return err
	}
	last := &snapshotv1.Progress{State: member.OK, Reason: run.GetPartial(), Files: run.GetFiles(), Bytes: run.GetBytes()}
	if last.GetReason() != "" {
		last.State = member.Partial
	}
	return stream.Send(last)
}

// Restore implements AgentService.
func (a *Agent) Restore(ctx context.Context, req *warrenv1.Statement, stream snapshotv1connect.AgentServiceRestoreServerStream) (err error) {
	m := a.member
	p, err := a.permit(ctx, req, snapshotv1.Work_WORK_RESTORE, policy.Files, (*snapshotv1.Permit).GetTarget)
	if err != nil {
		return err
	}
	end := p.Audit(m.Host.Activity.Note, policy.Files, member.User(), "restore a backup to "+p.GetDir())
	defer func() { end(err) }()
	store, _ := identity.ParseNodeID(p.GetStoreNode()) // no member has the zero ID
	defer m.Meet(store)()
	access, err := m.Store(store).Read(ctx, req)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTime/20)
		defer cancel()
		_, _ = m.Store(store).Finish(ctx, &snapshotv1.FinishRequest{Token: access.GetToken()}) // else the store ends it by itself
	}()
	if !filepath.IsAbs(p.GetDir()) {
		return fault.New(fault.Invalid, "%.200q is not an absolute path on %s", p.GetDir(), m.Self().Name).Try("a folder such as /srv/restored")
	}
	if err := p.Names(access.GetStore(), m.Trust(), time.Now()); err != nil {
		return err
	}
	return m.Use(ctx, store, access, func(ctx context.Context, r restic.Repository) (err error) {
		programs, _ := signed.Open(access.GetPrograms(), m.Trust()) // Restic refuses none
		if r.Program, err = m.Restic(ctx, cmp.Or(m.Set().Programs, programs), store); err != nil {
			return err
		}
		return a.restore(ctx, r, access.GetSnapshots(), p.Permit, stream.Send)
	})
}
