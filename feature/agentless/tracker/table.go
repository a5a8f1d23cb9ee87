package tracker

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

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

// basis is what decides which devices there are, who polls them and who reads them.
type basis struct {
	sequence uint64
	log      *trust.Log
	policy   *policy.Policy
	// technicians counts those in force, which changes with time alone.
	technicians int
	// until is when the next grant begins or ends.
	until time.Time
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
		t.leaderless = now
	}
	b := basis{set.Sequence(), v.Log, v.Policy, len(roster.GetReaders()), v.Policy.NextChange(v.Log, now)}
	sourcesChanged := b != t.basis || roster.Roster != t.members || t.topology.Load() != t.links || !now.Before(t.due)
	setsChanged := len(t.setSources) > 0 && (t.setsChanged || !now.Before(t.setsDue) || t.storage.Catalog().DeviceSetVersion() != t.setsVersion)
	if b != t.basis {
		t.follow(b, set, now)
	} else if !sourcesChanged && !setsChanged || !t.rebuilds.AllowN(now, 1) {
		return t.table
	}
	if sourcesChanged {
		t.rebuild(roster, now)
	}
	t.updateDeviceSets(now)
	return t.table
}

// follow takes over the sources, their pollers and their readers. The caller holds t.mu.
func (t *Tracker) follow(b basis, set document.Set, now time.Time) {
	sources, before := t.index.Sources(set), t.devices
	t.basis = b
	t.devices = make(map[string]*device, len(sources))
	t.ordered = nil
	t.readers = nil
	t.pollers, t.setSources = map[string]bool{}, map[string]*device{}
	t.virtualVersion++
	for v := range set.Newest() {
		if v.Time.After(t.signed) {
			t.signed = v.Time
		}
	}
	for _, s := range sources {
		id := s.Device()
		if t.devices[id] != nil { // two names with one ID, which warren never signs
			continue
		}
		d := before[id]
		if d == nil {
			d = &device{id: id, met: s.Version, polls: map[string]poll{}}
		}
		var pollers []string
		for _, p := range records.Pollers(s.Source, b.log) {
			pollers = append(pollers, p.ID.String())
			t.pollers[p.ID.String()] = true
		}
		for _, p := range d.pollers {
			if !slices.Contains(pollers, p) {
				t.former[duty{s.GetId(), p}] = now
				delete(d.polls, p)
			}
		}
		d.revise(s, pollers, now)
		if d.set != nil {
			t.setSources[s.GetId()] = d
		}
		t.devices[id] = d
		t.ordered = append(t.ordered, d)
	}
	for id, d := range before {
		if t.devices[id] == nil {
			for _, p := range d.pollers {
				t.doubted[duty{d.source.GetId(), p}] = time.Time{}
			}
		}
	}
	if len(sources) == 0 {
		return
	}
	for _, person := range b.log.Technicians() {
		reader := &fleetv1.Reader{Node: person.Node.String(), Name: person.Name}
		for _, s := range sources {
			if !person.Admin && signed.MayRead(b.policy, b.log, person, s.Source, now) {
				reader.Machines = append(reader.Machines, s.GetId())
			}
		}
		if len(reader.GetMachines()) > 0 {
			t.readers = append(t.readers, reader)
		}
	}
}

// rebuild replaces the rows of the sources if they differ. An unchanged device keeps its pointer. The caller holds t.mu.
func (t *Tracker) rebuild(roster *fleet.Roster, now time.Time) {
	links := t.topology.Load()
	t.relink(t.links, links)
	t.members = roster.Roster
	t.links = links
	t.due = now.Add(time.Hour)
	next, held := &fleetv1.AgentlessDevices{Readers: t.readers}, t.table.Wire()
	for _, d := range t.ordered {
		if m := d.machine(t.judge(d, roster, now), roster, t.links, now); !proto.Equal(m, d.shown) {
			d.shown = m
		}
		next.Devices = append(next.Devices, d.shown)
	}
	sameReader := func(a, b *fleetv1.Reader) bool { return a == b || proto.Equal(a, b) }
	if !slices.Equal(next.GetDevices(), held.GetDevices()) || !slices.EqualFunc(next.GetReaders(), held.GetReaders(), sameReader) {
		t.table = t.table.Next(next)
	}
}

// before tells whether now is before a moment, and then has the table looked over at that
// moment. The caller holds t.mu.
func (t *Tracker) before(now, moment time.Time) bool {
	if now.Before(moment) && moment.Before(t.due) {
		t.due = moment
	}
	return now.Before(moment)
}
