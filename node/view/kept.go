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

// KeepRevocationsOf adopts only the revocations of another history of the mesh, such as a history
// that a restore has abandoned. This machine must have verified that history.
func (c *Cache) KeepRevocationsOf(other *trust.Log) error {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	next := c.Now()
	log, _, err := next.Log.Extend(nil, Beyond(other, next.Log))
	if err != nil {
		return err
	}

	log = log.KeepFrom(other)
	if log == next.Log {
		return nil
	}

	next.Log = log
	c.setCurrent(next, true)
	return c.saveLocked()
}

// keptReports are other members' reports of revocations that they keep from another history. The
// reports cannot be verified, so they revoke nothing here. Members repeat them when they connect,
// so they are not stored.
type keptReports struct {
	mu       sync.Mutex
	byTarget map[string]*warrenv1.KeptRevocation
	version  uint64
}

// NoteKeptElsewhere records such reports, one for each target that is still in the mesh.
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
		if !isOpenReport(log, r) || isOpenReport(log, k.byTarget[key]) {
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

// KeptElsewhere returns the open reports and their version, or no reports if the version is seen.
func (c *Cache) KeptElsewhere(seen uint64) (reports []*warrenv1.KeptRevocation, version uint64) {
	log := c.Now().Log
	k := &c.reports
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.version == seen {
		return nil, seen
	}

	for _, key := range slices.Sorted(maps.Keys(k.byTarget)) {
		if r := k.byTarget[key]; isOpenReport(log, r) {
			reports = append(reports, r)
		}
	}
	return reports, k.version
}

// isOpenReport reports whether both the target and the reporter are still in the mesh. r may be
// nil.
func isOpenReport(log *trust.Log, r *warrenv1.KeptRevocation) bool {
	if len(r.GetReporter()) != len(identity.NodeID{}) {
		return false
	}
	reporter, known := log.Device(identity.NodeID(r.GetReporter()))
	return known && !reporter.Gone() && log.StillAdmits(r)
}
