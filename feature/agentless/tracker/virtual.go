package tracker

import (
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// leastSerial is the length below which a serial number is taken to be a placeholder.
const leastSerial = 8

// claim is what a virtual machine or a member says of its hardware. It is immutable.
type claim struct{ serials, macs []string }

// claimant is a virtual machine or a member.
type claimant struct {
	id, customer string
	*claim
}

func (c *claim) equal(other *claim) bool {
	if c == nil || other == nil {
		return c == other
	}
	return slices.Equal(c.serials, other.serials) && slices.Equal(c.macs, other.macs)
}

func claimOf(s *fleetv1.DeviceSummary, serials ...string) *claim {
	c := &claim{}
	for _, serial := range append(serials, s.GetInventory().GetHardware().GetSerial()) {
		if key := serialKey(serial); key != "" {
			c.serials = append(c.serials, key)
		}
	}
	for _, mac := range s.GetMacs() {
		if key := macKey(mac); key != "" {
			c.macs = append(c.macs, key)
		}
	}
	return c
}

// virtualClaim is nil unless a device is a virtual machine that still exists.
func virtualClaim(s *fleetv1.DeviceSummary) *claim {
	inv := s.GetInventory()
	if inv.GetVm() == nil || inv.GetVm().GetState() == "terminated" {
		return nil
	}
	return claimOf(s, inv.GetOrigin().GetKey())
}

// serialKey is one spelling of a UUID or an instance's ID. A guest of VMware sees its UUID as
// "VMware-42 1a ... 9f-b0 ...".
func serialKey(serial string) string {
	key := strings.Map(func(r rune) rune {
		if r == ' ' || r == '-' {
			return -1
		}
		return r
	}, strings.TrimPrefix(strings.ToLower(serial), "vmware-"))
	if len(key) < leastSerial || strings.Trim(key, key[:1]) == "" {
		return ""
	}
	return key
}

func (t *Tracker) virtualMachines() (out []claimant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range t.setSources {
		for id, c := range d.set.claims {
			out = append(out, claimant{id, d.source.GetCustomer(), c})
		}
	}
	return out
}

// findMembers gives the NodeID of the member on each virtual machine that has one.
func (t *Tracker) findMembers(roster *fleet.Roster) map[string]string {
	machines := t.virtualMachines()
	if len(machines) == 0 {
		return nil
	}
	var members []claimant
	for _, m := range roster.GetMachines() {
		if !m.GetPrivate() {
			members = append(members, claimant{m.GetId(), m.GetCustomer(), claimOf(t.storage.Catalog().Summary(m.GetId()))})
		}
	}
	return pair(machines, members)
}

// pair gives the member of each virtual machine that has one. Both belong to one customer, and
// neither matches any other. MAC addresses count only for those that match nothing by serial number.
func pair(machines, members []claimant) map[string]string {
	out, matched := map[string]string{}, map[string]bool{}
	for _, keys := range []func(*claim) []string{func(c *claim) []string { return c.serials }, func(c *claim) []string { return c.macs }} {
		byKey := map[[2]string][]string{}
		for _, m := range members {
			for _, key := range keys(m.claim) {
				if !matched[m.id] {
					byKey[[2]string{m.customer, key}] = append(byKey[[2]string{m.customer, key}], m.id)
				}
			}
		}
		// partner is empty for one that matches several.
		partner := map[string]string{}
		meet := func(a, b string) {
			if before, known := partner[a]; known && before != b {
				b = ""
			}
			partner[a] = b
		}
		for _, vm := range machines {
			for _, key := range keys(vm.claim) {
				for _, member := range byKey[[2]string{vm.customer, key}] {
					if !matched[vm.id] {
						meet(vm.id, member)
						meet(member, vm.id)
					}
				}
			}
		}
		for id, other := range partner {
			matched[id] = true
			if fleet.SourceOf(id) != "" && partner[other] == id {
				out[id] = other
			}
		}
	}
	return out
}

func (t *topology) member(machine string) string {
	if t == nil {
		return ""
	}
	return t.members[machine]
}

// relink notes the virtual machines whose members differ between two topologies. The caller holds t.mu.
func (t *Tracker) relink(before, after *topology) {
	for _, links := range []*topology{before, after} {
		if links == nil || before == after {
			continue
		}
		for id := range links.members {
			if d := t.setSources[fleet.SourceOf(id)]; d != nil && d.set.devices[id] != nil && before.member(id) != after.member(id) {
				d.set.changed[d.set.devices[id]] = true
			}
		}
	}
}
