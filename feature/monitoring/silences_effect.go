package monitoring

import (
	"slices"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// inEffect cuts a silence down to what it covers, and tells whether anything is left.
// Controllers let it count only for machines that its author may read now.
func (k keptSilence) inEffect(roster *fleet.Roster) (keptSilence, bool) {
	scope := roster.ScopeOf(k.document.GetAuthor())
	if scope.All || scope.Name == "" {
		return k, scope.All
	}
	// lost holds for a tag, site or customer that has machines, none of them readable.
	// One that has none yet covers those that join it.
	lost := func(has func(m *fleetv1.Machine, word string) bool) func(string) bool {
		return func(word string) bool {
			return slices.ContainsFunc(roster.GetMachines(), func(m *fleetv1.Machine) bool { return has(m, word) }) &&
				!slices.ContainsFunc(roster.GetMachines(), func(m *fleetv1.Machine) bool { return has(m, word) && scope.Has(m.GetId()) })
		}
	}
	s := proto.CloneOf(k.Silence)
	s.Machines = slices.DeleteFunc(s.Machines, func(id string) bool { return !scope.Has(id) })
	s.Tags = slices.DeleteFunc(s.Tags, lost(func(m *fleetv1.Machine, tag string) bool { return slices.Contains(m.GetTags(), tag) }))
	s.Sites = slices.DeleteFunc(s.Sites, lost(func(m *fleetv1.Machine, site string) bool { return m.GetSite() == site }))
	s.Customers = slices.DeleteFunc(s.Customers, lost(func(m *fleetv1.Machine, customer string) bool { return m.GetCustomer() == customer }))
	targets := func(s *fleetv1.Silence) int {
		return len(s.GetMachines()) + len(s.GetTags()) + len(s.GetSites()) + len(s.GetCustomers())
	}
	everyMachine := targets(k.Silence) == 0 && k.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE
	return keptSilence{s, k.document}, targets(s) > 0 || everyMachine
}
