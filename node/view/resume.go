package view

import (
	"errors"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A machine normally refuses a trust log that does not extend its own. The exception is a resumed
// history: an admin has restored a controller to an older state, and has given up what was signed
// in between. A history is the log's entries together with its changes (signed edits of records).
// A long history arrives in parts, as several View messages.

// Resume replaces the local history by the resumed history in v. Entries and changes that v lacks
// are discarded if they were signed no later than until. A later one causes ErrFork, since no admin
// has given it up. Revocations stay, even if the new history does not know their signers. So does a
// newer policy, unless v discards it. If v has More set, pass the remaining parts to Merge.
func (c *Cache) Resume(v *warrenv1.View, until time.Time) error {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	local := c.Now().Log
	partial := &partialLog{resumed: &until}
	if local == nil || v.GetFromSequence() > local.Len() {
		return fmt.Errorf("resumed history: %w", ErrFork)
	}

	// If v is not the first part, the earlier parts matched the local log, so rebuild them from it.
	// They must amount to at least one whole part.
	if n := v.GetFromSequence(); n > 0 {
		if first, more := firstPart(local.Stream(0)); !more || n < uint64(len(first)) {
			return fmt.Errorf("resumed history lacks its first entries: %w", ErrFork)
		}
		shared := &warrenv1.View{Entries: local.Entries(0), Revocations: local.Revocations(), More: true}
		if err := local.Err(); err != nil {
			return err
		}
		shared.Entries = shared.GetEntries()[:n]
		if _, _, err := c.verifyParts(partial, Now{}, shared); err != nil {
			return err
		}
	}

	c.partial = partial
	return c.continueResume(v)
}

// continueResume verifies the next part of the replacement history, and after the last part puts
// that history into force.
func (c *Cache) continueResume(v *warrenv1.View) error {
	before := c.Now()
	partial := c.partial
	c.partial = nil

	policyOnly := Now{PolicyText: before.PolicyText, Policy: before.Policy, PolicyErr: before.PolicyErr, replacedPolicy: before.replacedPolicy}
	next, _, err := c.verifyParts(partial, policyOnly, v)
	if err == nil && v.GetMore() && partial.log != nil {
		c.partial = partial
		return nil
	}
	if err != nil || next.Log == nil {
		return errors.Join(fmt.Errorf("resumed history: %w", ErrFork), err)
	}

	if err := checkGivenUp(before.Log, next.Log, *partial.resumed); err != nil {
		return err
	}

	// Carry the revocations over: as signed statements if the new log accepts them, and otherwise,
	// through KeepFrom, as revocations that only this machine enforces.
	missing := Beyond(before.Log, next.Log)
	next.Log, _, err = next.Log.Extend(nil, missing)
	if err = errors.Join(err, before.Log.Err()); err != nil {
		return err
	}
	next.Log = next.Log.KeepFrom(before.Log)
	if !v.GetDiscardsNewer() {
		next.Log = next.Log.KeepPolicy(before.Log, before.PolicyText)
		applyPolicy(&next, nil)
	}

	c.packed = partial.packed
	const changed = true
	c.setCurrent(next, changed)
	c.mergeMetadata(v)
	if err := c.saveLocked(); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = next.Revision // revisions restart from the restored controller's
	c.notifyLocked()
	return nil
}

// checkGivenUp refuses a history that lacks an entry or a change which was signed after until.
func checkGivenUp(local, resumed *trust.Log, until time.Time) error {
	isLater := func(s *warrenv1.Statement) bool {
		// Ignore the statements of technicians who are not admins. Such a person could otherwise
		// block every restore by signing with a date in the future.
		t, byPerson := local.Technician(s.GetSignatures()[0].GetKey())
		return (!byPerson || t.Admin) && trust.SignedAt(s).After(until)
	}

	var sequence uint64
	for s := range local.Stream(0) {
		if isLater(s) && !resumed.Contains(identity.HashOf(s), sequence) {
			return fmt.Errorf("entry %d is newer than the resumed history: %w", sequence, ErrFork)
		}
		sequence++
	}

	sequence = 0
	for _, s := range local.Changes(0) {
		if isLater(s) && !resumed.ContainsChange(identity.HashOf(s), sequence) {
			return fmt.Errorf("change %d is newer than the resumed history: %w", sequence, ErrFork)
		}
		sequence++
	}
	return nil
}

// ForgetRevision lets the next View set a lower revision, as a restored controller has. Otherwise
// Await would return before a change has arrived.
func (c *Cache) ForgetRevision() {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.Revision = 0
	c.stored = 0
}
