package fleet

import (
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Targets describes the devices that a job or a silence applies to.
type Targets struct {
	// IDs identify machines and devices without an agent.
	IDs    []string
	Groups Groups
	// All selects every device.
	All bool
	// Author limits Groups and All to the devices that the job's or silence's author may read.
	Author Scope
	// Signed is when the job or silence was made, in Unix milliseconds. The customers that the
	// machines in IDs belonged to at that time count as targeted too.
	Signed int64
}

// CoversHiddenCustomer reports whether targets name or include a customer that the reader may not
// see. The name, reason and targets of the job or silence could then reveal that customer. A device
// that no longer exists counts as hidden, because its customer is unknown.
func (r *Roster) CoversHiddenCustomer(reader Scope, targets Targets) bool {
	if !reader.Confined() {
		return false
	}

	isHidden := func(label string) bool { return !reader.HasCustomer(label) }
	// A customer's site is named CODE/SITE, with the customer's code.
	isHiddenSite := func(name string) bool {
		code, _, ok := strings.Cut(name, "/")
		return ok && isHidden(code)
	}
	isHiddenDevice := func(id string) bool {
		m := r.Machine(id)
		return m == nil || isHidden(m.GetCustomer()) || reader.HidesPast(m, targets.Signed)
	}

	// Check the customers, sites and devices that are named.
	g := targets.Groups
	if slices.ContainsFunc(g.Customers, isHidden) || slices.ContainsFunc(g.Sites, isHiddenSite) || slices.ContainsFunc(targets.IDs, isHiddenDevice) {
		return true
	}

	// Check the devices that are selected by All or by a group.
	if !targets.All && len(g.Tags)+len(g.Sites) == 0 {
		return false
	}
	for m := range r.Devices() {
		if targets.Author.Has(m.GetId()) && (targets.All || g.Match(m.GetTags(), m.GetSite(), m.GetCustomer())) && isHidden(m.GetCustomer()) {
			return true
		}
	}
	return false
}

// IsSilenceHidden reports whether a silence or a maintenance window must be hidden from the reader,
// because it concerns a customer or a register that the reader may not see. It is never hidden from
// its author. signed is in Unix milliseconds.
func (r *Roster) IsSilenceHidden(reader Scope, s *fleetv1.Silence, author string, signed int64) bool {
	// A silence that names a register is hidden exactly if that register is.
	if s.Register != nil && reader.Name != author {
		return !reader.HasRegister(s.GetRegister())
	}
	if !reader.Confined() || reader.Name == author {
		return false
	}

	g := GroupsOf(s)
	// A silence that names no machines or groups applies to all devices.
	all := len(s.GetMachines())+len(g.Tags)+len(g.Sites)+len(g.Customers) == 0
	return r.CoversHiddenCustomer(reader, Targets{IDs: s.GetMachines(), Groups: g, All: all, Author: r.ScopeOf(author), Signed: signed})
}
