package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// ReadsAll reports whether a scope has every machine and every device without an agent. That is
// needed for whatever a rule may have computed from any of them.
func (r *Roster) ReadsAll(s Scope) bool {
	return s.Admin || s.All && (s.Name == "" ||
		!slices.ContainsFunc(r.Agentless.Wire().GetDevices(), func(d *fleetv1.Machine) bool { return !s.Has(d.GetId()) }))
}
