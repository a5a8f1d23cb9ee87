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
// member reports. Matching IDs show that the member runs on that virtual machine. They are
// immutable.
type hardwareIDs struct{ serials, macs []string }

// pairingCandidate is a virtual machine or a member, with its hardware IDs.
type pairingCandidate struct {
	id, customer string
	*hardwareIDs
}

func (h *hardwareIDs) equal(other *hardwareIDs) bool {
	if h == nil || other == nil {
		return h == other
	}
	return slices.Equal(h.serials, other.serials) && slices.Equal(h.macs, other.macs)
}

// hardwareOf returns the hardware IDs in a device's summary, together with extraSerials.
func hardwareOf(s *fleetv1.DeviceSummary, extraSerials ...string) *hardwareIDs {
	ids := &hardwareIDs{}
	for _, serial := range append(extraSerials, s.GetInventory().GetHardware().GetSerial()) {
		if key := serialKey(serial); key != "" {
			ids.serials = append(ids.serials, key)
		}
	}

	for _, mac := range s.GetMacs() {
		if key := macKey(mac); key != "" {
			ids.macs = append(ids.macs, key)
		}
	}
	return ids
}

// hardwareOfVM returns the hardware IDs of a virtual machine. It returns nil for a terminated one,
// and for any other device. The provider's ID for the machine counts as a serial number.
func hardwareOfVM(s *fleetv1.DeviceSummary) *hardwareIDs {
	inv := s.GetInventory()
	if inv.GetVm() == nil || inv.GetVm().GetState() == "terminated" {
		return nil
	}
	return hardwareOf(s, inv.GetOrigin().GetKey())
}

// serialKey normalises a UUID or an instance's ID. It returns "" for a placeholder, which is too
// short or repeats one character. A guest of VMware sees its UUID as "VMware-42 1a ... 9f-b0 ...".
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

func (t *Tracker) virtualMachines() (out []pairingCandidate) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range t.setSources {
		for id, ids := range d.set.hardware {
			out = append(out, pairingCandidate{id, d.source.GetCustomer(), ids})
		}
	}
	return out
}

// findMembersOnVMs maps the ID of each virtual machine on which a member runs to that member's NodeID.
func (t *Tracker) findMembersOnVMs(roster *fleet.Roster) map[string]string {
	vms := t.virtualMachines()
	if len(vms) == 0 {
		return nil
	}

	var members []pairingCandidate
	for _, m := range roster.GetMachines() {
		if !m.GetPrivate() {
			members = append(members, pairingCandidate{m.GetId(), m.GetCustomer(), hardwareOf(t.storage.Catalog().Summary(m.GetId()))})
		}
	}
	return pairByHardware(vms, members)
}

// pairByHardware maps the ID of a virtual machine to the ID of the member that has the same
// hardware. The two must belong to the same customer, and neither may match a second candidate. MAC
// addresses are compared only for candidates that match nothing by serial number.
func pairByHardware(vms, members []pairingCandidate) map[string]string {
	memberByVM := map[string]string{}
	matched := map[string]bool{}
	serials := func(h *hardwareIDs) []string { return h.serials }
	macs := func(h *hardwareIDs) []string { return h.macs }

	for _, keysOf := range []func(*hardwareIDs) []string{serials, macs} {
		partners := findPartners(vms, members, keysOf, matched)
		for id, other := range partners {
			matched[id] = true
			// Only a polled device has a source. The match has to be mutual, which it is not if
			// either side has several partners.
			isVM := fleet.SourceOf(id) != ""
			if isVM && partners[other] == id {
				memberByVM[id] = other
			}
		}
	}
	return memberByVM
}

// findPartners matches virtual machines with members of the same customer that share a key with
// them. The result works in both directions: it maps each ID to its partner's ID, or to "" if it
// has several partners. It leaves out the IDs in skip, and IDs without a match.
func findPartners(vms, members []pairingCandidate, keysOf func(*hardwareIDs) []string, skip map[string]bool) map[string]string {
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

	for _, vm := range vms {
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
func (t *topology) memberOn(vmID string) string {
	if t == nil {
		return ""
	}
	return t.memberByVM[vmID]
}

// markChangedPairings marks the row of a virtual machine for rebuilding if its member differs
// between two topologies. The caller holds t.mu.
func (t *Tracker) markChangedPairings(before, after *topology) {
	// Go through both topologies, so that pairings that have ended are found as well as new ones.
	for _, links := range []*topology{before, after} {
		if links == nil || before == after {
			continue
		}
		for id := range links.memberByVM {
			if d := t.setSources[fleet.SourceOf(id)]; d != nil && d.set.devices[id] != nil && before.memberOn(id) != after.memberOn(id) {
				d.set.dirty[d.set.devices[id]] = true
			}
		}
	}
}
