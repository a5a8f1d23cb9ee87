package tracker

import (
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// minSerialLength is the length below which a serial number is taken to be a placeholder.
const minSerialLength = 8

// hardwareIDs are the normalised serial numbers and MAC addresses that a virtual machine or a
// member reports. They are immutable.
type hardwareIDs struct{ serials, macs []string }

// identified is a virtual machine or a member, with its hardware IDs.
type identified struct {
	id, customer string
	*hardwareIDs
}

func (c *hardwareIDs) equal(other *hardwareIDs) bool {
	if c == nil || other == nil {
		return c == other
	}
	return slices.Equal(c.serials, other.serials) && slices.Equal(c.macs, other.macs)
}

// hardwareOf returns the hardware IDs in a summary, together with some further serial numbers.
func hardwareOf(s *fleetv1.DeviceSummary, serials ...string) *hardwareIDs {
	c := &hardwareIDs{}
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

// hardwareOfVM returns nil unless the device is a virtual machine that still exists. The provider's
// key counts as a serial number.
func hardwareOfVM(s *fleetv1.DeviceSummary) *hardwareIDs {
	inv := s.GetInventory()
	if inv.GetVm() == nil || inv.GetVm().GetState() == "terminated" {
		return nil
	}
	return hardwareOf(s, inv.GetOrigin().GetKey())
}

// serialKey normalises a UUID or an instance's ID, and returns "" for a placeholder. A guest of
// VMware sees its UUID as "VMware-42 1a ... 9f-b0 ...".
func serialKey(serial string) string {
	key := strings.Map(func(r rune) rune {
		if r == ' ' || r == '-' {
			return -1
		}
		return r
	}, strings.TrimPrefix(strings.ToLower(serial), "vmware-"))
	if len(key) < minSerialLength || strings.Trim(key, key[:1]) == "" {
		return ""
	}
	return key
}

func (t *Tracker) virtualMachines() (out []identified) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range t.setSources {
		for id, c := range d.set.hardware {
			out = append(out, identified{id, d.source.GetCustomer(), c})
		}
	}
	return out
}

// findMembers maps the ID of each virtual machine on which a member runs to that member's NodeID.
func (t *Tracker) findMembers(roster *fleet.Roster) map[string]string {
	machines := t.virtualMachines()
	if len(machines) == 0 {
		return nil
	}
	var members []identified
	for _, m := range roster.GetMachines() {
		if !m.GetPrivate() {
			members = append(members, identified{m.GetId(), m.GetCustomer(), hardwareOf(t.storage.Catalog().Summary(m.GetId()))})
		}
	}
	return pairByHardware(machines, members)
}

// pairByHardware maps the ID of a virtual machine to the ID of the member that has the same
// hardware. Both belong to one customer, and neither matches any other. MAC addresses count only
// for machines and members that match nothing by serial number.
func pairByHardware(machines, members []identified) map[string]string {
	memberByVM := map[string]string{}
	matched := map[string]bool{}
	serials := func(h *hardwareIDs) []string { return h.serials }
	macs := func(h *hardwareIDs) []string { return h.macs }
	for _, keysOf := range []func(*hardwareIDs) []string{serials, macs} {
		partners := findPartners(machines, members, keysOf, matched)
		for id, other := range partners {
			matched[id] = true
			isVM := fleet.SourceOf(id) != ""
			if isVM && partners[other] == id {
				memberByVM[id] = other
			}
		}
	}
	return memberByVM
}

// findPartners maps the ID of each virtual machine and member to the ID of the member or virtual
// machine of its customer that shares a key with it, or to "" if several do. It leaves out the IDs
// in skip, and IDs without a match.
func findPartners(machines, members []identified, keysOf func(*hardwareIDs) []string, skip map[string]bool) map[string]string {
	type customerKey struct{ customer, key string }
	membersByKey := map[customerKey][]string{}
	for _, m := range members {
		if skip[m.id] {
			continue
		}
		for _, key := range keysOf(m.hardwareIDs) {
			k := customerKey{m.customer, key}
			membersByKey[k] = append(membersByKey[k], m.id)
		}
	}
	partners := map[string]string{}
	addPartner := func(id, partner string) {
		if earlier, known := partners[id]; known && earlier != partner {
			partner = ""
		}
		partners[id] = partner
	}
	for _, vm := range machines {
		if skip[vm.id] {
			continue
		}
		for _, key := range keysOf(vm.hardwareIDs) {
			for _, member := range membersByKey[customerKey{vm.customer, key}] {
				addPartner(vm.id, member)
				addPartner(member, vm.id)
			}
		}
	}
	return partners
}

// memberOn returns the NodeID of the member that runs on a virtual machine, or "".
func (t *topology) memberOn(machine string) string {
	if t == nil {
		return ""
	}
	return t.members[machine]
}

// markRelinked marks as dirty the virtual machines whose members differ between two topologies. The
// caller holds t.mu.
func (t *Tracker) markRelinked(before, after *topology) {
	for _, links := range []*topology{before, after} {
		if links == nil || before == after {
			continue
		}
		for id := range links.members {
			if d := t.setSources[fleet.SourceOf(id)]; d != nil && d.set.devices[id] != nil && before.memberOn(id) != after.memberOn(id) {
				d.set.dirty[d.set.devices[id]] = true
			}
		}
	}
}
