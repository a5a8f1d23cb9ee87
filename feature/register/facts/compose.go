package facts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/presence"
)

// composeFacts returns the current facts. Without a recent answer from a controller, it takes the
// hardware details and the agentless devices from c.facts. The caller holds c.mu.
func (c *Collector) composeFacts() []*registerv1.Facts {
	previous := make(map[string]*registerv1.Facts, len(c.facts))
	for _, f := range c.facts {
		previous[f.GetDevice()] = f
	}

	hasRecentAnswer := time.Since(c.answer.receivedAt) < answerLifetime
	facts := c.memberFacts(previous, hasRecentAnswer)
	if hasRecentAnswer {
		facts = appendAgentless(facts, c.answer)
	} else {
		for _, f := range c.facts {
			if f.GetRole() == fleet.RoleAgentless {
				f = proto.CloneOf(f)
				f.State = presence.StateUnknown
				facts = append(facts, f)
			}
		}
	}

	// Keep the facts stable: reuse the old times of last contact, and the old pointers.
	freezeContacts := time.Since(c.contactsUpdatedAt) < answerLifetime
	if !freezeContacts {
		c.contactsUpdatedAt = time.Now()
	}
	for i, f := range facts {
		old := previous[f.GetDevice()]
		// A gateway forgets its handshakes when it restarts, so never move the last contact back.
		f.LastContact = max(f.GetLastContact(), old.GetLastContact())
		if freezeContacts && old.GetState() == f.GetState() && old.GetLastContact() != 0 {
			f.LastContact = old.GetLastContact()
		}
		if old != nil && proto.Equal(old, f) {
			facts[i] = old
		}
	}

	return facts
}

// memberFacts returns the facts of the members. Their hardware details come from the controller's
// answer if hasRecentAnswer is set, and otherwise from previous, which maps a device's ID to its
// earlier facts.
func (c *Collector) memberFacts(previous map[string]*registerv1.Facts, hasRecentAnswer bool) (facts []*registerv1.Facts) {
	// Shown returns the trust log without the hidden customers. Sight returns this machine's view
	// of which members are online.
	log := c.host.Machine.Shown()
	sight := c.host.Peers.Sight()
	for d := range log.Devices() {
		if d.Revoked {
			continue
		}

		f := factsOfRecord(client.DeviceRecord(directory.Describe(log, d, sight)))
		switch old := previous[f.GetDevice()]; {
		// The member is a stock WireGuard client, which reports no inventory.
		case d.Client != nil:
			f.Kind = clientKind(d.Name, d.Tags)
			f.LastContact = sight.Handshake(d.ID) * 1000
		case hasRecentAnswer:
			addSummary(f, c.answer.summaries.ByNode[f.GetDevice()])
		case old != nil:
			f.Kind = old.GetKind()
			f.Serial = old.GetSerial()
			f.Manufacturer = old.GetManufacturer()
			f.Model = old.GetModel()
			f.Os = old.GetOs()
			f.Virtual = old.GetVirtual()
		}

		if d.Client == nil && sight.Online(d) {
			f.LastContact = time.Now().UnixMilli()
		}
		facts = append(facts, f)
	}
	return facts
}

// appendAgentless appends the agentless devices to members. Two kinds of device are merged into a
// member's facts instead: the virtual machine that the member runs on, and a server that shares its
// serial number with exactly one member.
func appendAgentless(members []*registerv1.Facts, answer controllerAnswer) []*registerv1.Facts {
	// A key is a device's ID or a serial number, within one customer.
	type key struct{ customer, value string }
	byID := map[key]*registerv1.Facts{}
	bySerial := map[key][]*registerv1.Facts{}
	for _, f := range members {
		byID[key{f.GetCustomer(), f.GetDevice()}] = f
		if k := (key{f.GetCustomer(), book.SerialKey(f.GetSerial())}); k.value != "" {
			bySerial[k] = append(bySerial[k], f)
		}
	}

	var summaries []*fleetv1.DeviceSummary
	for _, id := range slices.Sorted(maps.Keys(answer.summaries.ByNode)) {
		summaries = append(summaries, answer.summaries.ByNode[id])
	}
	for _, hit := range answer.setDevices {
		summaries = append(summaries, hit.GetSummary())
	}

	for _, s := range summaries {
		polled := s.GetRecord().GetAgentless()
		// Members have been added already, and sensors and subnets are not components.
		if polled == nil || classOf(s) == "sensor" || polled.GetKind() == "subnet" {
			continue
		}

		f := factsOfRecord(s.GetRecord())
		addSummary(f, s)
		member := byID[key{f.GetCustomer(), polled.GetMember()}]
		if sameSerial := bySerial[key{f.GetCustomer(), book.SerialKey(f.GetSerial())}]; member == nil && len(sameSerial) == 1 && f.GetKind() == "server" {
			member = sameSerial[0]
		}
		if member == nil {
			members = append(members, f)
			continue
		}

		member.Kind = f.GetKind()
		member.Virtual = member.GetVirtual() || f.GetVirtual()
		member.Serial = cmp.Or(member.GetSerial(), f.GetSerial())
		member.Manufacturer = cmp.Or(member.GetManufacturer(), f.GetManufacturer())
		member.Model = cmp.Or(member.GetModel(), f.GetModel())
	}
	return members
}

func factsOfRecord(d *fleetv1.DeviceRecord) *registerv1.Facts {
	return &registerv1.Facts{
		Device: d.GetId(), Name: d.GetName(), Customer: identity.CustomerCode(d.GetCustomer()), Role: d.GetRole(), State: d.GetState(),
		Site: d.GetSite(), Kind: "hardware", Holder: d.GetOwner(), Private: d.GetOwnership() == "byod",
	}
}

// addSummary completes f with the details in a summary, which may be nil.
func addSummary(f *registerv1.Facts, s *fleetv1.DeviceSummary) {
	hardware := s.GetInventory().GetHardware()
	system := s.GetInventory().GetOs()
	f.Serial = withoutPlaceholder(hardware.GetSerial())
	f.Manufacturer = withoutPlaceholder(hardware.GetVendor())
	f.Model = withoutPlaceholder(hardware.GetModel())
	f.Os = book.Clean(system.GetPrettyName())
	f.LastContact = s.GetLastSeen()
	f.Kind = KindOf(s)
	f.Virtual = hardware.GetVirtual() || classOf(s) == "vm"
}

// withoutPlaceholder returns the cleaned text, or "" if text is a placeholder that manufacturers
// leave in unused fields.
func withoutPlaceholder(text string) string {
	switch book.SerialKey(text) {
	case "", "systemmanufacturer", "systemproductname", "o.e.m.", "type1productconfigid":
		return ""
	}
	return book.Clean(text)
}

func classOf(s *fleetv1.DeviceSummary) string {
	return cmp.Or(s.GetInventory().GetClass(), s.GetRecord().GetAgentless().GetClass())
}

// KindOf returns the kind of component that a summary describes. s may be nil.
//
// The tags "laptop" and "desk" overrule the kind that a computer reports, with two exceptions. A
// computer that is also tagged "server" keeps its reported kind. So does a laptop or tablet, since
// it may well stand on a desk.
func KindOf(s *fleetv1.DeviceSummary) string {
	reported := reportedKind(s)
	isPortable := reported == "laptop" || reported == "tablet"
	isComputer := classOf(s) == "" || classOf(s) == "vm"

	switch tags := s.GetRecord().GetTags(); {
	case slices.Contains(tags, "server"), isPortable, !isComputer:
		return reported
	case slices.Contains(tags, "laptop"):
		return "laptop"
	case slices.Contains(tags, "desk"):
		return "desktop"
	}
	return reported
}

// reportedKind returns the kind that follows from a device's class and hardware, ignoring its tags.
func reportedKind(s *fleetv1.DeviceSummary) string {
	hardware := s.GetInventory().GetHardware()
	switch class := classOf(s); {
	case class == "switch", class == "router", class == "firewall", class == "access point":
		return "network device"
	case class == "printer", class == "service", class == "server":
		return class
	case class == "vm", hardware.GetVirtual():
		return "server"
	case class != "": // Other classes are plain hardware, so that a UPS's battery does not make it a laptop.
	case slices.Contains([]string{"laptop", "desktop", "server", "tablet"}, hardware.GetChassis()):
		return hardware.GetChassis()
	case s.GetReadings() != nil && s.GetReadings().Battery != nil:
		return "laptop"
	}
	return "hardware"
}

// clientKind returns the kind of a stock WireGuard client: "tablet" if its name or a tag suggests a
// tablet, and otherwise "phone".
func clientKind(name string, tags []string) string {
	if labels := name + " " + strings.Join(tags, " "); strings.Contains(labels, "tablet") || strings.Contains(labels, "ipad") {
		return "tablet"
	}
	return "phone"
}
