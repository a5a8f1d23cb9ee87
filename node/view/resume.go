package view

import (
	"errors"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Resume replaces the history held by that of a controller which an admin let go on
// from an older one: what was signed until then and is not in it is lost. An entry or
// change of later than that is ErrFork, since nobody has given it up. Revocations stay,
// also where the new history does not know their signers. If v has More,
// Merge takes the further parts.
func (c *Cache) Resume(v *warrenv1.View, until time.Time) error {
	c.merging.Lock()
	defer c.merging.Unlock()
	held := c.Now().Log
	p := &partial{resumed: &until}
	if held == nil || v.GetFromSequence() > held.Len() {
		return fmt.Errorf("resumed history: %w", ErrFork)
	}
	if n := v.GetFromSequence(); n > 0 { // the earlier parts were the same as ours
		if first, more := firstPart(held.Stream(0)); !more || n < uint64(len(first)) {
			return fmt.Errorf("resumed history lacks its first entries: %w", ErrFork)
		}
		shared := &warrenv1.View{Entries: held.Entries(0), Revocations: held.Revocations(), More: true}
		if err := held.Err(); err != nil {
			return err
		}
		shared.Entries = shared.GetEntries()[:n]
		if _, _, err := c.advance(p, Now{}, shared); err != nil {
			return err
		}
	}
	c.partial = p
	return c.resume(v)
}

func (c *Cache) resume(v *warrenv1.View) error {
	before := c.Now()
	p := c.partial
	c.partial = nil
	next, _, err := c.advance(p, Now{PolicyText: before.PolicyText, Policy: before.Policy, PolicyErr: before.PolicyErr}, v)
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
	c.swap(next, true)
	c.mergeBeside(v)
	if err := c.save(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = next.Revision // revisions begin again from there
	c.wake()
	return nil
}

// checkGivenUp refuses a history that lacks an entry or a change which was signed after until.
func checkGivenUp(held, resumed *trust.Log, until time.Time) error {
	isLater := func(s *warrenv1.Statement) bool {
		// With a date in the future, a manager could block every restore.
		t, byPerson := held.Technician(s.GetSignatures()[0].GetKey())
		return (!byPerson || t.Admin) && trust.SignedAt(s).After(until)
	}

	var sequence uint64
	for s := range held.Stream(0) {
		if isLater(s) && !resumed.Contains(identity.HashOf(s), sequence) {
			return fmt.Errorf("entry %d is newer than the resumed history: %w", sequence, ErrFork)
		}
		sequence++
	}

	sequence = 0
	for _, s := range held.Changes(0) {
		if isLater(s) && !resumed.ContainsChange(identity.HashOf(s), sequence) {
			return fmt.Errorf("change %d is newer than the resumed history: %w", sequence, ErrFork)
		}
		sequence++
	}
	return nil
}

// ForgetRevision lets the next View set a lower revision, as that of a restored controller is.
// Otherwise Await would return before a change has come.
func (c *Cache) ForgetRevision() {
	c.merging.Lock()
	defer c.merging.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now.Revision = 0
	c.stored = 0
}
