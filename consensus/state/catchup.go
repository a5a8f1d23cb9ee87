package state

import (
	"errors"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// CaughtUp returns a snapshot of v that also has the further statements of a longer trust log, and
// the text of that log's policy. It is for a controller that has lost the end of its log. Commands
// cannot restore that part, because they need the invites, the claims and each earlier policy's
// text, which only controllers had. The audit log gains a record for each statement, with the time
// now.
//
// No command may be applied to v's State meanwhile, since the two share the audit log's memory.
func (v View) CaughtUp(longer *trust.Log, policy []byte, revision uint64, now time.Time) ([]byte, error) {
	db := v.db.Snapshot()
	ch := &change{txn: db.Txn(true), meta: v.meta, now: now}
	defer ch.txn.Abort()
	if err := ch.catchUp(longer); err != nil {
		return nil, err
	}
	if err := checkPolicyText(policy, ch.meta.log); err != nil {
		return nil, err
	}

	ch.meta.policy = policy
	ch.meta.revision = revision
	ch.appendAuditRecords()
	ch.txn.Commit()
	return View{db: db, meta: ch.meta}.Marshal()
}

func (ch *change) catchUp(longer *trust.Log) error {
	before := ch.meta.log
	if !longer.Descends(before) {
		return fmt.Errorf("%w: it does not continue this controller's log", ErrStale)
	}
	entries := longer.Entries(before.Len())
	changes := longer.Changes(before.Changed())

	extended, _, err := before.Extend(entries, longer.Revocations())
	if err != nil {
		return err
	}
	next, err := extended.Amend(before, changes...)
	if err != nil {
		return err
	}
	if countNameClashes(next) > countNameClashes(before) { // the log alone would let a manager take a name
		return fmt.Errorf("%w: it gives two machines the same name", ErrTaken)
	}
	if err := ch.checkControllerTimes(entries); err != nil {
		return err
	}

	if err := errors.Join(ch.recordEntries(extended, before.Len()), ch.recordChanges(extended, changes), ch.recordRevocations(next)); err != nil {
		return err
	}

	for _, claim := range listRows[claimRow](ch.txn, tableClaims, byState, claimPending) {
		if _, joined := next.Device(claim.claim.Node); joined {
			ch.setClaimState(claim, claimAdmitted, nil)
		}
	}

	if next.HasRecoveryRecords() {
		ch.meta.format = max(ch.meta.format, command.RecoverySince)
	}
	ch.setLog(next)
	return nil
}

// checkControllerTimes refuses entries that a controller has dated in the future, since timed
// grants end by the time of the newest entry.
func (ch *change) checkControllerTimes(entries []*warrenv1.Statement) error {
	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			return err
		}
		byController := e.GetRenewal() != nil || e.GetAdmission() != nil
		if ahead := unixMilli(e.GetTime()).Sub(ch.now); byController && ahead > MaxSkew {
			return fmt.Errorf("%w: entry %d is %s ahead of this controller's clock", ErrInvalid, e.GetSequence(), ahead.Round(time.Minute))
		}
	}
	return nil
}

// recordRevocations queues an audit record for each revocation of next that the state's log lacks.
func (ch *change) recordRevocations(next *trust.Log) error {
	recorded := map[[32]byte]bool{}
	for _, s := range ch.meta.log.Revocations() {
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
		ch.queueRecord(r)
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
