package view

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Restoring the controllers from a backup rolls the trust log back, and can lose revocations. A
// machine that had verified such a revocation goes on enforcing it: the revocation is "kept". The
// machine also reports it, so that others learn that its target is back in the mesh.

// KeepRevocationsOf adopts only the revocations of another history of the mesh, such as a history
// that a restore has abandoned. This machine must have verified that history.
func (c *Cache) KeepRevocationsOf(other *trust.Log) error {
	return c.keep(func(log *trust.Log) (*trust.Log, error) {
		log, _, err := log.Extend(nil, Beyond(other, log))
		if err != nil {
			return nil, err
		}
		// Extend skips a revocation whose signer the local log does not authorise. Keep those too.
		return log.KeepFrom(other), nil
	})
}

// KeepReplacement keeps a replacement of the recovery key that a member reports, if it verifies.
func (c *Cache) KeepReplacement(entry *warrenv1.Statement, restoredLen uint64) error {
	return c.keep(func(log *trust.Log) (*trust.Log, error) { return log.KeepReplacement(entry, restoredLen), nil })
}

// KeepWithdrawal remembers that an invite is revoked, although the log does not say so: its inviter
// has withdrawn it, or a restore has lost the revocation.
func (c *Cache) KeepWithdrawal(invite []byte) error {
	withdrawal := &warrenv1.KeptRevocation{Kind: warrenv1.RevocationKind_REVOCATION_KIND_INVITE, Target: invite}
	return c.keep(func(log *trust.Log) (*trust.Log, error) { return log.Keep([]*warrenv1.KeptRevocation{withdrawal}), nil })
}

// keep replaces the log by one that revokes more, and stores it.
func (c *Cache) keep(add func(*trust.Log) (*trust.Log, error)) error {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	next := c.Now()
	log, err := add(next.Log)
	if err != nil || log == next.Log {
		return err
	}

	next.Log = log
	const changed = true
	c.setCurrent(next, changed)
	return c.saveLocked()
}

// keptReports are other members' reports of revocations that they keep from another history. The
// reports cannot be verified, so they revoke nothing here. Members repeat them when they connect,
// so they are not stored.
type keptReports struct {
	mu       sync.Mutex
	byTarget map[string]*warrenv1.KeptRevocation
	version  uint64 // counts the added reports
}

// NoteKeptElsewhere records other members' reports of kept revocations, one for each target that is
// still in the mesh.
func (c *Cache) NoteKeptElsewhere(reports []*warrenv1.KeptRevocation) {
	if log := c.Now().Log; log != nil && c.reports.add(log, reports) {
		c.notifyWatchers()
	}
}

func (k *keptReports) add(log *trust.Log, reports []*warrenv1.KeptRevocation) (added bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, r := range reports {
		key := fmt.Sprintf("%d %x", r.GetKind(), r.GetTarget())
		if !isRelevantReport(log, r) || isRelevantReport(log, k.byTarget[key]) {
			continue
		}

		if k.byTarget == nil {
			k.byTarget = map[string]*warrenv1.KeptRevocation{}
		}
		k.byTarget[key] = r
		k.version++
		added = true
	}
	return added
}

// KeptElsewhere returns the reports that still matter, and the version to pass as seen next time.
// It returns no reports if none was added since seen.
func (c *Cache) KeptElsewhere(seen uint64) (reports []*warrenv1.KeptRevocation, version uint64) {
	log := c.Now().Log
	k := &c.reports
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.version == seen {
		return nil, seen
	}

	for _, key := range slices.Sorted(maps.Keys(k.byTarget)) {
		if r := k.byTarget[key]; isRelevantReport(log, r) {
			reports = append(reports, r)
		}
	}
	return reports, k.version
}

// isRelevantReport reports whether both the target and the reporter are still in the mesh. r may be
// nil.
func isRelevantReport(log *trust.Log, r *warrenv1.KeptRevocation) bool {
	if len(r.GetReporter()) != len(identity.NodeID{}) {
		return false
	}
	reporter, known := log.Device(identity.NodeID(r.GetReporter()))
	return known && !reporter.Gone() && log.StillAdmits(r)
}
