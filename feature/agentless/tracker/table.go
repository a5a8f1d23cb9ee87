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

// The table has a row for each device without an agent. Rebuilds that are caused by polls, by
// members going online or offline, or by the passing of time are rate-limited by these two values.
// A change of sources or rights rebuilds the table at once.
const minRebuildInterval, rebuildBurst = time.Second, 5

// configVersion identifies the input that decides which sources exist, who polls them and who may
// read them. If two values are equal, none of that has changed.
type configVersion struct {
	// documentSequence counts the changes of documents.
	documentSequence uint64
	log              *trust.Log
	policy           *policy.Policy
	// activeTechnicians counts the technicians whose keys are valid, which can change by time
	// alone.
	activeTechnicians int
	// nextPolicyChange is when the next grant begins or ends.
	nextPolicyChange time.Time
}

// currentTable returns the table, and first rebuilds the rows that are out of date. It returns nil
// if this machine is not a controller. It implements host.Feature.Agentless, so it is called for
// every request that needs the roster.
func (t *Tracker) currentTable(roster *fleet.Roster) *fleet.Agentless {
	if t.controller == nil {
		return nil
	}

	documents := t.controller.Documents()
	current := t.view.Now()
	now := time.Now()

	t.mu.Lock()
	defer t.mu.Unlock()
	if roster.GetLeader() == "" {
		t.lastLeaderless = now
	}

	config := configVersion{
		documentSequence: documents.Sequence(), log: current.Log, policy: current.Policy,
		activeTechnicians: len(roster.GetReaders()), nextPolicyChange: current.Policy.NextChange(current.Log, now),
	}
	sourceRowsStale := config != t.config || roster.Roster != t.tableMembers || t.latestTopology.Load() != t.tableTopology || !now.Before(t.tableDue)
	setRowsStale := len(t.setSources) > 0 && (t.setsChanged || !now.Before(t.setsDue) || t.storage.Catalog().DeviceSetVersion() != t.setsVersion)

	// A new configuration is applied at once. Any other rebuild happens only if rows are stale and
	// the rate limit allows it.
	switch {
	case config != t.config:
		t.applyConfig(config, documents, now)
	case !sourceRowsStale && !setRowsStale:
		return t.table
	case !t.rebuildLimiter.AllowN(now, 1):
		return t.table
	}

	if sourceRowsStale {
		t.rebuildSourceRows(roster, now)
	}
	t.updateDeviceSets(now)
	return t.table
}

// applyConfig rebuilds the list of sources, with their pollers and readers. A source that existed
// before keeps its polls. The caller holds t.mu.
func (t *Tracker) applyConfig(config configVersion, documents document.Set, now time.Time) {
	sources := t.sourceIndex.Sources(documents)
	oldDevices := t.devices

	// The rights are unchanged if only the documents differ.
	t.config.documentSequence = config.documentSequence
	sameRights := t.config == config
	t.config = config

	t.devices = make(map[string]*device, len(sources))
	t.sortedDevices = make([]*device, 0, len(sources))
	t.readers = nil
	t.allPollers = map[string]bool{}
	t.setSources = map[string]*device{}
	t.pairingVersion++

	for v := range documents.Newest() {
		if v.Time.After(t.lastDocumentTime) {
			t.lastDocumentTime = v.Time
		}
	}

	technicians := config.log.Technicians()
	for _, s := range sources {
		id := s.Device()
		if t.devices[id] != nil { // two names with one ID, which warren never signs
			continue
		}
		d := oldDevices[id]
		if d == nil {
			d = &device{id: id, firstRevision: s.Version, lastPollBy: map[string]pollResult{}}
		}

		if !sameRights || s.Source != d.source.Source {
			t.assignSource(d, s, technicians, now)
		}
		for _, poller := range d.pollers {
			t.allPollers[poller] = true
		}
		if d.set != nil {
			t.setSources[s.GetId()] = d
		}
		t.devices[id] = d
		t.sortedDevices = append(t.sortedDevices, d)
	}

	// The remaining polls of a removed source are dropped without waiting. The zero time tells
	// checkUnexpectedPoll that their waiting time is long over.
	for id, d := range oldDevices {
		if t.devices[id] == nil {
			for _, poller := range d.pollers {
				t.unexpectedSince[sourcePoller{d.source.GetId(), poller}] = time.Time{}
			}
		}
	}

	// List the sources that each technician may read. For a technician with a monitoring grant,
	// also list the sources that they may operate.
	for i, technician := range technicians {
		reader := &fleetv1.Reader{Node: technician.Node.String(), Name: technician.Name}
		if !config.policy.Monitored(config.log, technician, now).None() {
			reader.Monitor = &fleetv1.MonitorRights{}
		}

		for _, d := range t.sortedDevices {
			if !d.readableBy[i] {
				continue
			}
			reader.Machines = append(reader.Machines, d.source.GetId())
			if reader.GetMonitor() != nil && signed.MayOperate(config.policy, config.log, technician, d.source.Source, now) {
				reader.Monitor.Operated = append(reader.Monitor.Operated, d.source.GetId())
			}
		}
		if len(reader.GetMachines()) > 0 {
			t.readers = append(t.readers, reader)
		}
	}
}

// assignSource gives a device its source, and the pollers and readers that follow from t.config.
// The caller holds t.mu.
func (t *Tracker) assignSource(d *device, s signed.Source, technicians []trust.Technician, now time.Time) {
	var pollers []string
	for _, poller := range records.Pollers(s.Source, t.config.log) {
		pollers = append(pollers, poller.ID.String())
	}

	for _, poller := range d.pollers {
		if !slices.Contains(pollers, poller) {
			t.formerPollers[sourcePoller{s.GetId(), poller}] = now
			delete(d.lastPollBy, poller)
		}
	}

	d.setSource(s, pollers, now)
	d.readableBy = make([]bool, len(technicians))
	for i, technician := range technicians {
		d.readableBy[i] = !technician.Admin && signed.MayRead(t.config.policy, t.config.log, technician, s.Source, now)
	}
}

// rebuildSourceRows decides the state of every source again, and replaces the table if any row or
// reader differs. An unchanged row keeps its pointer. The caller holds t.mu.
func (t *Tracker) rebuildSourceRows(roster *fleet.Roster, now time.Time) {
	links := t.latestTopology.Load()
	t.markChangedPairings(t.tableTopology, links)
	t.tableMembers = roster.Roster
	t.tableTopology = links
	t.tableDue = now.Add(time.Hour)

	current := t.table.SourceList()
	next := &fleetv1.AgentlessDevices{Readers: t.readers, Devices: make([]*fleetv1.Machine, 0, len(t.sortedDevices))}
	for _, d := range t.sortedDevices {
		d.updateRow(t.decideState(d, roster, now), roster, links, now)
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

// rebuildBy makes sure that the rows of the sources are rebuilt no later than deadline. The caller
// holds t.mu.
func (t *Tracker) rebuildBy(deadline time.Time) {
	if deadline.Before(t.tableDue) {
		t.tableDue = deadline
	}
}
