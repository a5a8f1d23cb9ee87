package tracker

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/node/records"
)

// Polls, presence and time change the table every rebuildEvery at most, after a burst. Sources
// and rights change it at once.
const rebuildEvery, rebuildBurst = time.Second, 5

// basis is the input that decides which sources there are, who polls them and who reads them.
// Comparing two of them reports whether any of that may have changed.
type basis struct {
	// sequence counts the changes of documents.
	sequence uint64
	log      *trust.Log
	policy   *policy.Policy
	// technicians counts the technicians in force, a number that can change by time alone.
	technicians int
	// nextPolicyChange is when the next grant begins or ends.
	nextPolicyChange time.Time
}

// agentless implements host.Feature.Agentless.
func (t *Tracker) agentless(roster *fleet.Roster) *fleet.Agentless {
	if t.controller == nil {
		return nil
	}
	set := t.controller.Documents()
	v := t.view.Now()
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if roster.GetLeader() == "" {
		t.lastLeaderless = now
	}
	b := basis{
		sequence: set.Sequence(), log: v.Log, policy: v.Policy,
		technicians: len(roster.GetReaders()), nextPolicyChange: v.Policy.NextChange(v.Log, now),
	}
	sourcesChanged := b != t.basis || roster.Roster != t.tableMembers || t.latestTopology.Load() != t.tableTopology || !now.Before(t.tableDue)
	setsChanged := len(t.setSources) > 0 && (t.setsChanged || !now.Before(t.setsDue) || t.storage.Catalog().DeviceSetVersion() != t.setsVersion)
	switch {
	case b != t.basis:
		t.applyBasis(b, set, now)
	case !sourcesChanged && !setsChanged:
		return t.table
	case !t.rebuilds.AllowN(now, 1):
		return t.table
	}
	if sourcesChanged {
		t.rebuildSourceRows(roster, now)
	}
	t.updateDeviceSets(now)
	return t.table
}

// applyBasis derives the devices, their pollers and their readers from a new basis. A device that
// existed before keeps its polls. The caller holds t.mu.
func (t *Tracker) applyBasis(b basis, set document.Set, now time.Time) {
	sources := t.index.Sources(set)
	oldDevices := t.devices
	t.basis.sequence = b.sequence
	sameRights := t.basis == b
	t.basis = b
	t.devices = make(map[string]*device, len(sources))
	t.ordered = make([]*device, 0, len(sources))
	t.readers = nil
	t.allPollers = map[string]bool{}
	t.setSources = map[string]*device{}
	t.virtualVersion++
	for v := range set.Newest() {
		if v.Time.After(t.newestDocument) {
			t.newestDocument = v.Time
		}
	}
	technicians := b.log.Technicians()
	for _, s := range sources {
		id := s.Device()
		if t.devices[id] != nil { // two names with one ID, which warren never signs
			continue
		}
		d := oldDevices[id]
		if d == nil {
			d = &device{id: id, firstRevision: s.Version, polls: map[string]poll{}}
		}
		if !sameRights || s.Source != d.source.Source {
			t.assign(d, s, technicians, now)
		}
		for _, poller := range d.pollers {
			t.allPollers[poller] = true
		}
		if d.set != nil {
			t.setSources[s.GetId()] = d
		}
		t.devices[id] = d
		t.ordered = append(t.ordered, d)
	}
	for id, d := range oldDevices {
		if t.devices[id] == nil {
			for _, poller := range d.pollers {
				t.doubtedSince[sourcePoller{d.source.GetId(), poller}] = time.Time{}
			}
		}
	}
	for i, person := range technicians {
		reader := &fleetv1.Reader{Node: person.Node.String(), Name: person.Name}
		if !b.policy.Monitored(b.log, person, now).None() {
			reader.Monitor = &fleetv1.MonitorRights{}
		}
		for _, d := range t.ordered {
			if !d.readBy[i] {
				continue
			}
			reader.Machines = append(reader.Machines, d.source.GetId())
			if reader.GetMonitor() != nil && signed.MayOperate(b.policy, b.log, person, d.source.Source, now) {
				reader.Monitor.Operated = append(reader.Monitor.Operated, d.source.GetId())
			}
		}
		if len(reader.GetMachines()) > 0 {
			t.readers = append(t.readers, reader)
		}
	}
}

// assign gives a device its source, and the pollers and readers that follow from t.basis. The
// caller holds t.mu.
func (t *Tracker) assign(d *device, s signed.Source, technicians []trust.Technician, now time.Time) {
	var pollers []string
	for _, poller := range records.Pollers(s.Source, t.basis.log) {
		pollers = append(pollers, poller.ID.String())
	}
	for _, poller := range d.pollers {
		if !slices.Contains(pollers, poller) {
			t.formerPollers[sourcePoller{s.GetId(), poller}] = now
			delete(d.polls, poller)
		}
	}
	d.setSource(s, pollers, now)
	d.readBy = make([]bool, len(technicians))
	for i, person := range technicians {
		d.readBy[i] = !person.Admin && signed.MayRead(t.basis.policy, t.basis.log, person, s.Source, now)
	}
}

// rebuildSourceRows judges every source again, and replaces the table if any row or reader differs.
// An unchanged row keeps its pointer. The caller holds t.mu.
func (t *Tracker) rebuildSourceRows(roster *fleet.Roster, now time.Time) {
	links := t.latestTopology.Load()
	t.markRelinked(t.tableTopology, links)
	t.tableMembers = roster.Roster
	t.tableTopology = links
	t.tableDue = now.Add(time.Hour)
	current := t.table.Wire()
	next := &fleetv1.AgentlessDevices{Readers: t.readers, Devices: make([]*fleetv1.Machine, 0, len(t.ordered))}
	for _, d := range t.ordered {
		d.updateRow(t.judge(d, roster, now), roster, links, now)
		next.Devices = append(next.Devices, d.row)
	}
	sameReader := func(a, b *fleetv1.Reader) bool {
		return a.GetNode() == b.GetNode() && a.GetName() == b.GetName() && slices.Equal(a.GetMachines(), b.GetMachines()) &&
			slices.Equal(a.GetMonitor().GetOperated(), b.GetMonitor().GetOperated())
	}
	if !slices.Equal(next.GetDevices(), current.GetDevices()) || !slices.EqualFunc(next.GetReaders(), current.GetReaders(), sameReader) {
		t.table = t.table.Next(next)
	}
}

// rebuildBy has the rows of the sources rebuilt no later than at a moment in the future. The caller
// holds t.mu.
func (t *Tracker) rebuildBy(moment time.Time) {
	if moment.Before(t.tableDue) {
		t.tableDue = moment
	}
}
