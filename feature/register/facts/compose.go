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

// compose returns the current facts. What no controller has answered lately, it takes from c.facts.
// The caller holds c.mu.
func (c *Collector) compose() []*registerv1.Facts {
	previous := make(map[string]*registerv1.Facts, len(c.facts))
	for _, f := range c.facts {
		previous[f.GetDevice()] = f
	}
	answered := time.Since(c.answer.at) < answerLifetime
	facts := c.memberFacts(previous, answered)
	if answered {
		facts = withAgentless(facts, c.answer)
	} else {
		for _, f := range c.facts {
			if f.GetRole() == fleet.RoleAgentless {
				f = proto.CloneOf(f)
				f.State = presence.StateUnknown
				facts = append(facts, f)
			}
		}
	}
	keepContacts := time.Since(c.contactsAt) < answerLifetime
	if !keepContacts {
		c.contactsAt = time.Now()
	}
	for i, f := range facts {
		old := previous[f.GetDevice()]
		// A gateway forgets its handshakes when it restarts.
		f.LastContact = max(f.GetLastContact(), old.GetLastContact())
		if keepContacts && old.GetState() == f.GetState() && old.GetLastContact() != 0 {
			f.LastContact = old.GetLastContact()
		}
		if old != nil && proto.Equal(old, f) {
			facts[i] = old
		}
	}
	return facts
}

// memberFacts returns the facts of the members. Their hardware comes from the controller's answer
// if answered is set, and otherwise from the previous facts, which are by device ID.
func (c *Collector) memberFacts(previous map[string]*registerv1.Facts, answered bool) (facts []*registerv1.Facts) {
	log := c.host.Machine.Shown()
	sight := c.host.Peers.Sight()
	for d := range log.Devices() {
		if d.Revoked {
			continue
		}
		f := factsOfRecord(client.DeviceRecord(directory.Describe(log, d, sight)))
		switch old := previous[f.GetDevice()]; {
		case d.Client != nil:
			f.Kind = clientKind(d.Name, d.Tags)
			f.LastContact = sight.Handshake(d.ID) * 1000
		case answered:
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

// withAgentless returns members followed by the devices without an agent. The virtual machine that
// a member runs on, and a server with the serial number of exactly one member, are not added: they
// complete that member's facts.
func withAgentless(members []*registerv1.Facts, answer controllerAnswer) []*registerv1.Facts {
	// A key is a device's ID or a serial number, within one customer.
	type key struct{ customer, word string }
	byID := map[key]*registerv1.Facts{}
	bySerial := map[key][]*registerv1.Facts{}
	for _, f := range members {
		byID[key{f.GetCustomer(), f.GetDevice()}] = f
		if k := (key{f.GetCustomer(), book.SerialKey(f.GetSerial())}); k.word != "" {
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
		if polled == nil || classOf(s) == "sensor" || polled.GetKind() == "subnet" {
			continue
		}
		f := factsOfRecord(s.GetRecord())
		addSummary(f, s)
		member := byID[key{f.GetCustomer(), polled.GetMember()}]
		if same := bySerial[key{f.GetCustomer(), book.SerialKey(f.GetSerial())}]; member == nil && len(same) == 1 && f.GetKind() == "server" {
			member = same[0]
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

// addSummary completes f with a summary, which may be nil.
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

// withoutPlaceholder returns text, or "" if it is a placeholder that makers leave in fields which
// they do not use.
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

// KindOf returns the kind of component that a summary describes. s may be nil. The tags laptop and desk
// overrule what a machine reports, unless it is also tagged as a server. A portable one may stand on a desk.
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

// reportedKind is the kind by a device's class and hardware.
func reportedKind(s *fleetv1.DeviceSummary) string {
	hardware := s.GetInventory().GetHardware()
	switch class := classOf(s); {
	case class == "switch", class == "router", class == "firewall", class == "access point":
		return "network device"
	case class == "printer", class == "service", class == "server":
		return class
	case class == "vm", hardware.GetVirtual():
		return "server"
	case class != "": // other classes are plain hardware, so that a UPS is no laptop for having a battery
	case slices.Contains([]string{"laptop", "desktop", "server", "tablet"}, hardware.GetChassis()):
		return hardware.GetChassis()
	case s.GetReadings() != nil && s.GetReadings().Battery != nil:
		return "laptop"
	}
	return "hardware"
}

// clientKind takes a stock WireGuard client for a phone, unless its name or a tag says tablet.
func clientKind(name string, tags []string) string {
	if words := name + " " + strings.Join(tags, " "); strings.Contains(words, "tablet") || strings.Contains(words, "ipad") {
		return "tablet"
	}
	return "phone"
}
