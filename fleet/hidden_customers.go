package fleet

import (
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Reach is what a job or a silence applies to.
type Reach struct {
	// IDs identify machines and devices without an agent.
	IDs    []string
	Groups Groups
	// All is every device.
	All bool
	// Author limits Groups and All to the devices that they may read.
	Author Scope
	// Signed is when it was made, in Unix milliseconds. The customers that the machines in IDs had
	// then count too.
	Signed int64
}

// Hidden reports whether something names or covers a customer that a reader may not be shown. Its
// name, reason and targets may then tell of that customer. Of a device that is gone nobody knows
// whose it was, so it counts as hidden.
func (r *Roster) Hidden(reader Scope, reach Reach) bool {
	if !reader.Confined() {
		return false
	}
	hidden := func(label string) bool { return !reader.HasCustomer(label) }
	site := func(name string) bool {
		code, _, ok := strings.Cut(name, "/")
		return ok && hidden(code)
	}
	device := func(id string) bool {
		m := r.Machine(id)
		return m == nil || hidden(m.GetCustomer()) || reader.HidesPast(m, reach.Signed)
	}
	g := reach.Groups
	if slices.ContainsFunc(g.Customers, hidden) || slices.ContainsFunc(g.Sites, site) || slices.ContainsFunc(reach.IDs, device) {
		return true
	}
	if !reach.All && len(g.Tags)+len(g.Sites) == 0 {
		return false
	}
	for m := range r.Devices() {
		if reach.Author.Has(m.GetId()) && (reach.All || g.Match(m.GetTags(), m.GetSite(), m.GetCustomer())) && hidden(m.GetCustomer()) {
			return true
		}
	}
	return false
}

// HiddenSilence is Hidden for a silence or a maintenance window. Its author may always see it.
func (r *Roster) HiddenSilence(reader Scope, s *fleetv1.Silence, author string, signed int64) bool {
	if s.Register != nil && reader.Name != author {
		return !reader.HasRegister(s.GetRegister())
	}
	if !reader.Confined() || reader.Name == author {
		return false
	}
	g := GroupsOf(s)
	all := len(s.GetMachines())+len(g.Tags)+len(g.Sites)+len(g.Customers) == 0
	return r.Hidden(reader, Reach{IDs: s.GetMachines(), Groups: g, All: all, Author: r.ScopeOf(author), Signed: signed})
}
