package monitoring

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/policy"
	"warren/fleet"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/directory"
)

// resolveWord returns the devices that one word of a selector stands for. If the word selects a
// whole device set, the result has the set's source in place of its devices.
func resolveWord(ctx context.Context, finder *directory.Finder, word string, all []search.Device) ([]search.Device, error) {
	var wholeSets []search.Device
	sources := finder.Sources(ctx)
	inGroup := search.GroupMatcher(word)
	for _, s := range sources {
		isNamed := strings.EqualFold(word, s.GetName()) || word == s.GetId()
		if inGroup != nil && inGroup(s) || isNamed {
			wholeSets = append(wholeSets, search.Device{Record: s})
		}
	}

	// The filter "false" leaves out the single devices of sets, except those that the word names.
	filter := ""
	if len(wholeSets) > 0 || len(sources) == 0 {
		filter = "false"
	}
	chosen, inSets, err := finder.SelectedWithDeviceSets(ctx, []string{word}, slices.Clone(all), filter)
	return slices.Concat(chosen, inSets, wholeSets), err
}

// agentlessRoster builds a roster of the devices without an agent that the local caller may read,
// with every technician's rights on them. Of a device set it includes only the source, and the
// devices that the given silences list.
func (m *monitor) agentlessRoster(ctx context.Context, silences ...storedSilence) *fleet.Roster {
	finder := m.devices.Finder(ctx)
	found, _ := finder.Agentless(ctx) // after an error, the last known devices are enough
	for _, s := range finder.Sources(ctx) {
		found = append(found, search.Device{Record: s})
	}

	var ids []string
	for _, silence := range silences {
		ids = append(ids, silence.GetMachines()...)
	}
	silenced, _ := finder.Records(ctx, ids) // these records only supply names and customers

	v := m.machine.View.Now()
	table := &fleetv1.AgentlessDevices{}
	for _, r := range silenced {
		table.Devices = append(table.Devices, &fleetv1.Machine{Id: r.GetId(), Name: r.GetName(), Customer: r.GetCustomer()})
	}
	for _, d := range found {
		r := d.Record
		table.Devices = append(table.Devices, &fleetv1.Machine{Id: r.GetId(), Name: r.GetName(), Tags: r.GetTags(), Site: r.GetSite(), Customer: r.GetCustomer()})
	}

	// Work out each technician's rights on each source. A technician operates a source if they
	// manage its customer or have a verb other than ping on it. They may read it if they operate it
	// or monitor its customer.
	for _, t := range v.Log.Technicians() {
		reader := &fleetv1.Reader{Name: t.Name, Monitor: &fleetv1.MonitorRights{}}
		monitored := v.Policy.Monitored(v.Log, t, time.Now())
		for _, d := range found {
			verbs := v.Policy.OnSource(v.Log, t, &agentlessv1.Source{
				Name: d.Record.GetAgentless().GetSource(), Tags: d.Record.GetTags(), Site: d.Record.GetSite(), Customer: d.Record.GetCustomer(),
			}, time.Now())
			source := fleet.SourceOf(d.Record.GetId())
			operates := t.Manages(d.Record.GetCustomer()) || slices.ContainsFunc(verbs, func(verb policy.Verb) bool { return verb != policy.Ping })
			if operates {
				reader.Monitor.Operated = append(reader.Monitor.Operated, source)
			}
			if operates || monitored.Has(identity.CustomerCode(d.Record.GetCustomer())) {
				reader.Machines = append(reader.Machines, source)
			}
		}
		table.Readers = append(table.Readers, reader)
	}
	return fleet.NewRoster(nil).WithAgentless(fleet.NewAgentless(table))
}

// effectivePart narrows a silence down to the targets on which it takes effect, and reports whether
// any are left. Controllers apply a silence only to the machines that its author may silence now.
func (s storedSilence) effectivePart(roster *fleet.Roster) (storedSilence, bool) {
	scope := roster.ScopeOf(s.document.GetAuthor())
	if s.Register != nil {
		return s, scope.MaySilenceRow(s.GetRegister(), s.Silence, s.document.GetTime())
	}

	// Two cases need no narrowing. The silence applies in full if the author's scope covers
	// everything, although only for an admin does that include devices without an agent. If the
	// scope names no technician, the silence applies either in full or not at all.
	hasAgentless := slices.ContainsFunc(s.GetMachines(), func(id string) bool { return fleet.SourceOf(id) != "" })
	seesEverything := scope.All && !scope.HasMonitorRights() && (scope.Admin || !hasAgentless)
	if seesEverything || scope.Name == "" {
		return s, scope.All
	}

	devices := slices.Collect(roster.Devices())
	maySilence := func(id string) bool {
		return scope.MaySilence(id, roster.Machine(id).GetCustomer(), s.Silence, s.document.GetTime())
	}
	// isIneffective returns a test for a tag, site or customer. The test is true if the group has
	// machines, but the author may silence none of them. An empty group stays in the silence, since
	// it covers the machines that join it later.
	isIneffective := func(isIn func(m *fleetv1.Machine, word string) bool) func(string) bool {
		return func(word string) bool {
			return slices.ContainsFunc(devices, func(m *fleetv1.Machine) bool { return isIn(m, word) }) &&
				!slices.ContainsFunc(devices, func(m *fleetv1.Machine) bool { return isIn(m, word) && maySilence(m.GetId()) })
		}
	}

	narrowed := proto.CloneOf(s.Silence)
	narrowed.Machines = slices.DeleteFunc(narrowed.Machines, func(id string) bool { return !maySilence(id) })
	narrowed.Tags = slices.DeleteFunc(narrowed.Tags, isIneffective(func(m *fleetv1.Machine, tag string) bool { return slices.Contains(m.GetTags(), tag) }))
	narrowed.Sites = slices.DeleteFunc(narrowed.Sites, isIneffective(func(m *fleetv1.Machine, site string) bool { return m.GetSite() == site }))
	narrowed.Customers = slices.DeleteFunc(narrowed.Customers, isIneffective(func(m *fleetv1.Machine, customer string) bool { return m.GetCustomer() == customer }))

	countTargets := func(silence *fleetv1.Silence) int {
		return len(silence.GetMachines()) + len(silence.GetTags()) + len(silence.GetSites()) + len(silence.GetCustomers())
	}
	// A maintenance window that never had targets covers every machine.
	coversEverything := countTargets(s.Silence) == 0 && s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE
	return storedSilence{narrowed, s.document}, countTargets(narrowed) > 0 || coversEverything
}
