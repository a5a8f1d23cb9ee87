package node

import (
	"context"
	"errors"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/node/view"
)

const (
	// reconcileInterval is how often the leader reconciles if nothing changes, which catches
	// controllers that were away. minReconcilePause is the shortest pause between two rounds.
	reconcileInterval = 5 * time.Second
	minReconcilePause = 100 * time.Millisecond
)

// runLeaderDuties does the Raft leader's housekeeping whenever this replica leads. It adds new
// controllers to the cluster, removes former ones, commits revocations that arrived outside Raft,
// and compacts the audit log.
func (r *replica) runLeaderDuties(ctx context.Context) error {
	for {
		stateChanged := r.State().Watch()
		elected := r.store.Changed()
		viewChanged := r.member.view.Watch()
		released := r.catchUp.Released()

		if r.cluster.Leads() {
			bounded, cancel := context.WithTimeout(ctx, reconcileInterval)
			if err := r.reconcile(bounded); err != nil && ctx.Err() == nil {
				r.member.log.Info("not all controllers are as they should be", "part", "replica", "err", err)
			}
			cancel()
		}

		if !retry.Pause(ctx, minReconcilePause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-stateChanged:
		case <-elected:
		case <-viewChanged:
		case <-released:
		case <-time.After(reconcileInterval):
		}
	}
}

// reconcile does one round of the leader's housekeeping.
func (r *replica) reconcile(ctx context.Context) error {
	if _, err := r.store.Current(ctx); err != nil { // a new leader has not applied all entries yet
		return err
	}
	if r.State().Log() == nil {
		return nil // the mesh's first entries are not committed yet
	}

	// Wait while a restored controller collects missing entries from the members. A revocation that
	// was committed first would reject the entries that its target had signed earlier.
	if !r.catchUp.Holding() {
		if err := r.commitRevocations(ctx); err != nil {
			return err
		}
		r.repeatLostReplacement(ctx)
	}
	return errors.Join(r.cluster.Reconcile(ctx), r.compactAudit(ctx))
}

// repeatLostReplacement enters a replacement of the recovery key again that a restore has lost, so
// that the new key can sign, and machines that never saw the replacement refuse the old key. It waits
// for no expired machine, since no admin may be left who could renew or revoke one.
func (r *replica) repeatLostReplacement(ctx context.Context) {
	record := r.member.view.Now().Log.LostReplacement()
	if record == nil || !r.member.view.AllUnexpiredRead(command.RepeatedReplacementSince, r.member.key.ID()) {
		return
	}
	// This fails if the restore has lost the admin who signed. The status then asks another admin.
	_ = r.Enter(ctx, record, func(log *trust.Log) bool { return log.WasRecoveryKey(record.GetKey()) })
}

// compactAudit drops old hashes, so that the audit log does not fill the replicated state.
func (r *replica) compactAudit(ctx context.Context) error {
	snapshot := r.State().Snapshot()
	if !snapshot.Audit().HalfFull() {
		return nil
	}

	// Below this format a full log displaces what people did, so the raise waits for no outdated member.
	if err := r.cluster.RaiseFormat(ctx, command.RecoverySince); errors.Is(err, state.ErrEarly) {
		return nil
	} else if err != nil {
		return err
	}

	if !snapshot.Audit().CanShorten() || r.catchUp.Holding() {
		return nil
	}
	_, err := r.cluster.ProposeHere(ctx, &warrenv1.AuditShortened{})
	return err
}

// commitRevocations proposes the revocations that spread by gossip while there was no leader.
func (r *replica) commitRevocations(ctx context.Context) error {
	var errs []error
	uncommitted := view.Beyond(r.member.view.Now().Log, r.State().Log())
	for _, s := range uncommitted {
		c, err := command.New(&warrenv1.Revoked{Revocation: s})
		if err == nil {
			_, err = r.store.Propose(ctx, c)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
