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

// KeepRevocationsOf takes over the revocations of another history of the mesh, which this machine
// has verified, and nothing else of it.
func (c *Cache) KeepRevocationsOf(other *trust.Log) error {
	c.merging.Lock()
	defer c.merging.Unlock()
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
	c.swap(next, true)
	return c.save()
}

// keptReports are the revocations that other members say they keep. They cannot be verified, so
// they take nothing away. Members repeat them when they connect, so they are not stored.
type keptReports struct {
	mu       sync.Mutex
	byTarget map[string]*warrenv1.KeptRevocation
	version  uint64
}

// NoteKeptElsewhere notes one report for each target that is still in the mesh.
func (c *Cache) NoteKeptElsewhere(reports []*warrenv1.KeptRevocation) {
	if log := c.Now().Log; log != nil && c.reports.add(log, reports) {
		c.stir()
	}
}

func (k *keptReports) add(log *trust.Log, reports []*warrenv1.KeptRevocation) (news bool) {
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
		news = true
	}
	return news
}

// KeptElsewhere lists the reports that are still open, or none if their version is seen.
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

// isOpenReport tells that both the target and the reporter are still in the mesh. r may be nil.
func isOpenReport(log *trust.Log, r *warrenv1.KeptRevocation) bool {
	if len(r.GetReporter()) != len(identity.NodeID{}) {
		return false
	}
	reporter, known := log.Device(identity.NodeID(r.GetReporter()))
	return known && !reporter.Gone() && log.StillAdmits(r)
}
