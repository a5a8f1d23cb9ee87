package view

import (
	"errors"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Resume replaces the local history by the history in v, from a controller that an admin has
// restored to an older state. Entries and changes that v lacks are discarded if they were signed no
// later than until. A later one causes ErrFork, since no admin has given it up. Revocations stay,
// even if the new history does not know their signers. If v has More set, pass the remaining parts
// to Merge.
func (c *Cache) Resume(v *warrenv1.View, until time.Time) error {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	local := c.Now().Log
	p := &partialLog{resumed: &until}
	if local == nil || v.GetFromSequence() > local.Len() {
		return fmt.Errorf("resumed history: %w", ErrFork)
	}

	if n := v.GetFromSequence(); n > 0 { // the earlier parts were the same as ours
		if first, more := firstPart(local.Stream(0)); !more || n < uint64(len(first)) {
			return fmt.Errorf("resumed history lacks its first entries: %w", ErrFork)
		}
		shared := &warrenv1.View{Entries: local.Entries(0), Revocations: local.Revocations(), More: true}
		if err := local.Err(); err != nil {
			return err
		}
		shared.Entries = shared.GetEntries()[:n]
		if _, _, err := c.verifyParts(p, Now{}, shared); err != nil {
			return err
		}
	}

	c.partial = p
	return c.continueResume(v)
}

// continueResume verifies the next part of the replacement history, and after the last part puts
// that history into force.
func (c *Cache) continueResume(v *warrenv1.View) error {
	before := c.Now()
	p := c.partial
	c.partial = nil

	next, _, err := c.verifyParts(p, Now{PolicyText: before.PolicyText, Policy: before.Policy, PolicyErr: before.PolicyErr}, v)
	if err == nil && v.GetMore() && p.log != nil {
		c.partial = p
		return nil
	}
	if err != nil || next.Log == nil {
		return errors.Join(fmt.Errorf("resumed history: %w", ErrFork), err)
	}

	if err := checkGivenUp(before.Log, next.Log, *p.resumed); err != nil {
		return err
	}
	next.Log, _, err = next.Log.Extend(nil, Beyond(before.Log, next.Log))
	if err = errors.Join(err, before.Log.Err()); err != nil {
		return err
	}
	next.Log = next.Log.KeepFrom(before.Log)

	c.packed = p.packed
	c.setCurrent(next, true)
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
		// With a date in the future, a manager could block every restore.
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
	c.now.Revision = 0
	c.stored = 0
}
