package node

import (
	"context"
	"errors"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/internal/retry"
	"warren/node/limits"
	"warren/node/view"
)

const (
	// leadEvery is how often the leader looks after controllers that were
	// away, leadPause how often it looks at all.
	leadEvery = 5 * time.Second
	leadPause = 100 * time.Millisecond
)

// lead is what a replica does while it leads: who is a controller gets the
// log, who is none any more does not, and revocations that came another way are
// entered.
func (r *replica) lead(ctx context.Context) error {
	for {
		watch := r.State().Watch()
		elected := r.store.Changed()
		seen := r.member.view.Watch()
		if r.cluster.Leads() {
			bounded, cancel := context.WithTimeout(ctx, leadEvery)
			if err := r.reconcile(bounded); err != nil && ctx.Err() == nil {
				r.member.log.Info("not all controllers are as they should be", "part", "replica", "err", err)
			}
			cancel()
		}
		if !retry.Pause(ctx, leadPause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-watch:
		case <-elected:
		case <-seen:
		case <-time.After(leadEvery):
		}
	}
}

func (r *replica) reconcile(ctx context.Context) error {
	if _, err := r.store.Current(ctx); err != nil { // a leader that has just begun knows not all yet
		return err
	}
	if r.State().Log() == nil {
		return nil
	}
	// A revocation that is entered first would shut out what its target had signed before it.
	if !r.catchUp.Holding() {
		if err := r.enterRevocations(ctx); err != nil {
			return err
		}
	}
	return errors.Join(r.cluster.Reconcile(ctx), r.tidyAudit(ctx))
}

// tidyAudit has the audit log retain records before any is displaced, and drop old hashes once every
// member can do without them. Both end the way back to an older version, and so wait a day after an
// upgrade, unless the state is filling up.
func (r *replica) tidyAudit(ctx context.Context) error {
	now := r.State().Snapshot()
	mayGoBack := now.Format() < command.RecoverySince && r.cluster.JustUpgraded() && now.Filled() < limits.FillsUp
	if !now.Audit().HalfFull() || mayGoBack {
		return nil
	}
	if now.Format() < command.RecoverySince {
		return r.cluster.RaiseFormat(ctx, command.RecoverySince)
	}

	if !now.Audit().CanShorten() || r.catchUp.Holding() || !r.AllRead(command.RecoverySince) {
		return nil
	}
	_, err := r.cluster.ProposeHere(ctx, &warrenv1.AuditShortened{})
	return err
}

// enterRevocations orders those that travelled by gossip while nobody led.
func (r *replica) enterRevocations(ctx context.Context) error {
	var errs []error
	for _, s := range view.Beyond(r.member.view.Now().Log, r.State().Log()) {
		c, err := command.New(&warrenv1.Revoked{Revocation: s})
		if err == nil {
			_, err = r.store.Propose(ctx, c)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
