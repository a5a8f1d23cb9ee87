package state

import (
	"errors"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A controller can lose the end of its trust log while other members still have it. The lost part
// consists of signed statements: entries (which admit members), changes (which edit their records)
// and revocations. Ordinary commands cannot replay them, because they need the invites, the claims
// on them and each earlier policy's text, which only controllers had. So a new snapshot is built
// instead.

// CaughtUp returns an encoded snapshot of v that also has the further statements of a longer trust
// log, and the text of that log's policy. The audit log gains a record for each statement, with the
// time now.
//
// No command may be applied to v's State meanwhile, since the two share the audit log's memory.
func (v View) CaughtUp(longer *trust.Log, policy []byte, revision uint64, now time.Time) ([]byte, error) {
	return v.rewritten(revision, now, func(tx *transaction) error {
		if err := tx.catchUp(longer); err != nil {
			return err
		}
		tx.meta.policy = policy
		return checkPolicyText(policy, tx.meta.log)
	})
}

// InNextEpoch returns an encoded snapshot of v as it goes on after a restore; see document.Epoch.
func (v View) InNextEpoch(discards bool, revision uint64, now time.Time) ([]byte, error) {
	return v.rewritten(revision, now, func(tx *transaction) error {
		tx.meta.documents = tx.meta.documents.NextEpoch(now, discards)
		return nil
	})
}

// TakenBack returns an encoded snapshot of v that also has secrets and rows which a restore has
// lost. It skips those that v refuses, and fails with ErrStale if that is all of them. The caller
// checks who may hand them back. As with CaughtUp, no command may be applied meanwhile.
func (v View) TakenBack(secrets []*document.Version, batches []*warrenv1.StoredRows, revision uint64, now time.Time) ([]byte, error) {
	return v.rewritten(revision, now, func(tx *transaction) error {
		log := tx.meta.log
		result := fmt.Errorf("%w: nothing of it was lost", ErrStale)
		for _, secret := range secrets {
			if set, err := tx.meta.documents.TakeBack(secret, now); err == nil {
				tx.meta.documents = set
				tx.queueAuditRecord(audit.Document(log, secret.DocumentHeader, secret.Public().GetDocument().GetHeader()))
				result = nil
			}
		}

		if epoch := tx.meta.documents.Epoch(); epoch != 0 && !epoch.Discards() {
			for _, batch := range batches {
				if set, err := tx.meta.register.TakeBack(batch, log, epoch.Began(), tx.roomForRows()); err == nil {
					tx.meta.register = set
					header, _ := rows.Claimed(batch.GetRows())
					tx.queueAuditRecord(audit.Rows(log, header, batch.GetRows().GetBatch()))
					result = nil
				}
			}
		}

		tx.meta.format = max(tx.meta.format, command.BadDaysSince) // the command that raised it may be lost too
		return result
	})
}

// rewritten returns an encoded snapshot of v with a change that no command can make.
func (v View) rewritten(revision uint64, now time.Time, change func(*transaction) error) ([]byte, error) {
	db := v.db.Snapshot()
	tx := &transaction{txn: db.Txn(true), meta: v.meta, now: now, sizeLimit: MaxSnapshot}
	defer tx.txn.Abort()
	if err := change(tx); err != nil {
		return nil, err
	}

	tx.meta.revision = revision
	tx.appendAuditRecords()
	tx.txn.Commit()
	return View{db: db, meta: tx.meta}.Marshal()
}

// catchUp verifies the further statements of longer against the state's own log, and adopts them.
func (tx *transaction) catchUp(longer *trust.Log) error {
	before := tx.meta.log
	if !longer.Descends(before) {
		return fmt.Errorf("%w: it does not continue this controller's log", ErrStale)
	}
	entries := longer.Entries(before.Len())
	changeCount := before.Changed()
	changes := longer.Changes(changeCount)

	// A revocation that is refused is left out, and does not stop the rest.
	extended, _, err := before.Extend(entries, longer.Revocations())
	if err != nil {
		return err
	}
	next, err := extended.Amend(before, changes...)
	if err != nil {
		return err
	}

	// Check rules that controllers enforce, but the trust log does not. Without the first, a
	// customer's manager could take another machine's name.
	if countNameClashes(next) > countNameClashes(before) {
		return fmt.Errorf("%w: it gives two machines the same name", ErrTaken)
	}
	if err := tx.checkControllerTimes(entries); err != nil {
		return err
	}

	if err := errors.Join(tx.recordEntries(extended, before.Len()), tx.recordChanges(extended, changes), tx.recordRevocations(next)); err != nil {
		return err
	}

	// A machine that waited for approval may have been admitted in the lost part.
	for _, claim := range listRows[claimRow](tx.txn, tableClaims, byState, claimPending) {
		if _, joined := next.Device(claim.claim.Node); joined {
			tx.setClaimState(claim, claimAdmitted, nil)
		}
	}

	// Such entries need a newer format of commands, and the command that raised it may be lost too.
	if next.HasRecoveryRecords() {
		tx.meta.format = max(tx.meta.format, command.RecoverySince)
	}
	if next.HasServiceAccounts() {
		tx.meta.format = max(tx.meta.format, command.AutomationSince)
	}
	if next.HasRepeatedReplacement() {
		tx.meta.format = max(tx.meta.format, command.RepeatedReplacementSince)
	}
	tx.setLog(next)
	return nil
}

// checkControllerTimes refuses entries that a controller has dated in the future, since timed
// grants end by the time of the newest entry.
func (tx *transaction) checkControllerTimes(entries []*warrenv1.Statement) error {
	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			return err
		}
		byController := e.GetRenewal() != nil || e.GetAdmission() != nil || e.GetRecoveryKey().GetOriginal() != nil
		if ahead := unixMilli(e.GetTime()).Sub(tx.now); byController && ahead > MaxSkew {
			return fmt.Errorf("%w: entry %d is %s ahead of this controller's clock", ErrInvalid, e.GetSequence(), ahead.Round(time.Minute))
		}
	}
	return nil
}

// recordRevocations queues an audit record for each revocation of next that the state's log lacks.
func (tx *transaction) recordRevocations(next *trust.Log) error {
	recorded := map[[32]byte]bool{}
	for _, s := range tx.meta.log.Revocations() {
		recorded[identity.HashOf(s)] = true
	}

	for _, s := range next.Revocations() {
		if recorded[identity.HashOf(s)] {
			continue
		}
		r, err := audit.Revocation(next, s)
		if err != nil {
			return err
		}
		tx.queueAuditRecord(r)
	}
	return nil
}

func countNameClashes(log *trust.Log) (clashes int) {
	taken := map[string]bool{}
	for d := range log.DevicesByID() {
		if d.Revoked {
			continue
		}
		if taken[d.Name] {
			clashes++
		}
		taken[d.Name] = true
	}
	return clashes
}
