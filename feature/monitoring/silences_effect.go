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

// covered is what a word of a window's selector stands for. The source of a device set stands in
// for all its devices where the word takes it whole.
func covered(ctx context.Context, f *directory.Finder, word string, all []search.Device) ([]search.Device, error) {
	var whole []search.Device
	sources := f.Sources(ctx)
	in := search.Group(word)
	for _, s := range sources {
		isNamed := strings.EqualFold(word, s.GetName()) || word == s.GetId()
		if in != nil && in(s) || isNamed {
			whole = append(whole, search.Device{Record: s})
		}
	}
	filter := ""
	if len(whole) > 0 || len(sources) == 0 {
		filter = "false"
	}
	chosen, inSets, err := f.SelectedWithDeviceSets(ctx, []string{word}, slices.Clone(all), filter)
	return slices.Concat(chosen, inSets, whole), err
}

// agentless is a roster of the devices without an agent that the local caller may read, and of
// who else may. Of a device set it has the source, and the devices that silences list.
func (m *monitor) agentless(ctx context.Context, silences ...keptSilence) *fleet.Roster {
	f := m.devices.Finder(ctx)
	found, _ := f.Agentless(ctx) // the last known ones will do
	for _, s := range f.Sources(ctx) {
		found = append(found, search.Device{Record: s})
	}
	var ids []string
	for _, one := range silences {
		ids = append(ids, one.GetMachines()...)
	}
	listed, _ := f.Records(ctx, ids) // they only give names and customers
	v := m.machine.View.Now()
	table := &fleetv1.AgentlessDevices{}
	for _, r := range listed {
		table.Devices = append(table.Devices, &fleetv1.Machine{Id: r.GetId(), Name: r.GetName(), Customer: r.GetCustomer()})
	}
	for _, d := range found {
		r := d.Record
		table.Devices = append(table.Devices, &fleetv1.Machine{Id: r.GetId(), Name: r.GetName(), Tags: r.GetTags(), Site: r.GetSite(), Customer: r.GetCustomer()})
	}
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
	return fleet.NewRoster(nil).With(fleet.NewAgentless(table))
}

// inEffect cuts a silence down to what it covers, and reports whether anything is left.
// Controllers let it count only for machines that its author may silence now.
func (k keptSilence) inEffect(roster *fleet.Roster) (keptSilence, bool) {
	scope := roster.ScopeOf(k.document.GetAuthor())
	if k.Register != nil {
		return k, scope.MaySilenceRow(k.GetRegister(), k.Silence, k.document.GetTime())
	}
	hasAgentless := slices.ContainsFunc(k.GetMachines(), func(id string) bool { return fleet.SourceOf(id) != "" })
	seesEverything := scope.All && !scope.Monitors() && (scope.Admin || !hasAgentless)
	if seesEverything || scope.Name == "" {
		return k, scope.All
	}
	devices := slices.Collect(roster.Devices())
	holdsFor := func(id string) bool {
		return scope.MaySilence(id, roster.Machine(id).GetCustomer(), k.Silence, k.document.GetTime())
	}
	// lost holds for a tag, site or customer that has machines, none of them readable.
	// One that has none yet covers those that join it.
	lost := func(has func(m *fleetv1.Machine, word string) bool) func(string) bool {
		return func(word string) bool {
			return slices.ContainsFunc(devices, func(m *fleetv1.Machine) bool { return has(m, word) }) &&
				!slices.ContainsFunc(devices, func(m *fleetv1.Machine) bool { return has(m, word) && holdsFor(m.GetId()) })
		}
	}
	s := proto.CloneOf(k.Silence)
	s.Machines = slices.DeleteFunc(s.Machines, func(id string) bool { return !holdsFor(id) })
	s.Tags = slices.DeleteFunc(s.Tags, lost(func(m *fleetv1.Machine, tag string) bool { return slices.Contains(m.GetTags(), tag) }))
	s.Sites = slices.DeleteFunc(s.Sites, lost(func(m *fleetv1.Machine, site string) bool { return m.GetSite() == site }))
	s.Customers = slices.DeleteFunc(s.Customers, lost(func(m *fleetv1.Machine, customer string) bool { return m.GetCustomer() == customer }))
	targets := func(s *fleetv1.Silence) int {
		return len(s.GetMachines()) + len(s.GetTags()) + len(s.GetSites()) + len(s.GetCustomers())
	}
	everyMachine := targets(k.Silence) == 0 && k.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE
	return keptSilence{s, k.document}, targets(s) > 0 || everyMachine
}
