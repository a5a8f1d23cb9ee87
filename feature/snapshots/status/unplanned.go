package status

import (
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/signed"
	"warren/fleet"
	"warren/mesh/identity"
)

// unplannedServers returns the servers that no plan covers and that are not backed up in another
// way, sorted by name.
func (c *Controller) unplannedServers(set *signed.Set, now time.Time) (servers []*snapshotv1.Server) {
	roster := c.host.Roster()
	for machine := range c.member.Trust().Devices() {
		listed := roster.Machine(machine.ID.String())
		if !signed.IsManaged(machine) || machine.Ended(now) || !isServer(listed) || fleet.IsBackedUpElsewhere(listed) {
			continue
		}
		if !slices.ContainsFunc(set.Plans, func(plan signed.Plan) bool { return plan.Selects(machine) }) {
			servers = append(servers, &snapshotv1.Server{Node: machine.ID.String(), Device: machine.Name, Customer: identity.CustomerCode(machine.Customer)})
		}
	}
	slices.SortFunc(servers, func(a, b *snapshotv1.Server) int { return strings.Compare(a.GetDevice(), b.GetDevice()) })
	return servers
}

// isServer reports whether a machine counts as a server. A machine with the role "device" does,
// unless it is somebody's personal computer. Controllers back themselves up and gateways hold no
// data, so they count only with the tag "server".
func isServer(m *fleetv1.Machine) bool {
	isPersonal := fleet.IsWorkplace(m) || m.GetChassis() == "desktop" || m.GetChassis() == "tablet"
	return slices.Contains(m.GetTags(), "server") || (m.GetRole() == "device" && !isPersonal)
}

// Unplanned returns the NodeIDs of the servers that no plan covers, for the monthly report.
func (c *Controller) Unplanned(now time.Time) map[string]bool {
	byNode := map[string]bool{}
	set, _ := c.documents()
	for _, server := range c.unplannedServers(set, now) {
		byNode[server.GetNode()] = true
	}
	return byNode
}
