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

// compose makes the facts of now, and takes from c.facts what nobody tells. The caller holds c.mu.
func (c *Collector) compose() []*registerv1.Facts {
	before := make(map[string]*registerv1.Facts, len(c.facts))
	for _, f := range c.facts {
		before[f.GetDevice()] = f
	}
	answered := time.Since(c.told.at) < current
	out := c.members(before, answered)
	if answered {
		out = withAgentless(out, c.told)
	} else {
		for _, f := range c.facts {
			if f.GetRole() == fleet.RoleAgentless {
				f = proto.CloneOf(f)
				f.State = presence.StateUnknown
				out = append(out, f)
			}
		}
	}
	steady := time.Since(c.contacts) < current
	if !steady {
		c.contacts = time.Now()
	}
	for i, f := range out {
		old := before[f.GetDevice()]
		// A gateway forgets its handshakes when it restarts.
		f.LastContact = max(f.GetLastContact(), old.GetLastContact())
		if steady && old.GetState() == f.GetState() && old.GetLastContact() != 0 {
			f.LastContact = old.GetLastContact()
		}
		if old != nil && proto.Equal(old, f) {
			out[i] = old
		}
	}
	return out
}

func (c *Collector) members(before map[string]*registerv1.Facts, answered bool) (out []*registerv1.Facts) {
	log, seen := c.host.Machine.Shown(), c.host.Peers.Sight()
	for d := range log.Devices() {
		if d.Revoked {
			continue
		}
		f := ofRecord(client.DeviceRecord(directory.Describe(log, d, seen)))
		switch old := before[f.GetDevice()]; {
		case d.Client != nil:
			f.Kind, f.LastContact = clientKind(d.Name, d.Tags), seen.Handshake(d.ID)*1000
		case answered:
			addSummary(f, c.told.summaries.ByNode[f.GetDevice()])
		case old != nil:
			f.Kind = old.GetKind()
			f.Serial = old.GetSerial()
			f.Manufacturer = old.GetManufacturer()
			f.Model = old.GetModel()
			f.Os = old.GetOs()
			f.Virtual = old.GetVirtual()
		}
		if d.Client == nil && seen.Online(d) {
			f.LastContact = time.Now().UnixMilli()
		}
		out = append(out, f)
	}
	return out
}

// withAgentless adds the devices without an agent to members. The virtual machine that a member
// runs on, and a server with the serial number of one member, only complete that member's facts.
func withAgentless(members []*registerv1.Facts, t told) []*registerv1.Facts {
	type key struct{ customer, word string }
	byID, bySerial := map[key]*registerv1.Facts{}, map[key][]*registerv1.Facts{}
	for _, f := range members {
		byID[key{f.GetCustomer(), f.GetDevice()}] = f
		if k := (key{f.GetCustomer(), book.SerialKey(f.GetSerial())}); k.word != "" {
			bySerial[k] = append(bySerial[k], f)
		}
	}
	var all []*fleetv1.DeviceSummary
	for _, id := range slices.Sorted(maps.Keys(t.summaries.ByNode)) {
		all = append(all, t.summaries.ByNode[id])
	}
	for _, hit := range t.many {
		all = append(all, hit.GetSummary())
	}
	for _, s := range all {
		polled := s.GetRecord().GetAgentless()
		if polled == nil || classOf(s) == "sensor" || polled.GetKind() == "subnet" {
			continue
		}
		f := ofRecord(s.GetRecord())
		addSummary(f, s)
		member := byID[key{f.GetCustomer(), polled.GetMember()}]
		if same := bySerial[key{f.GetCustomer(), book.SerialKey(f.GetSerial())}]; member == nil && len(same) == 1 && f.GetKind() == "server" {
			member = same[0]
		}
		if member == nil {
			members = append(members, f)
			continue
		}
		member.Kind, member.Virtual = f.GetKind(), member.GetVirtual() || f.GetVirtual()
		member.Serial = cmp.Or(member.GetSerial(), f.GetSerial())
		member.Manufacturer, member.Model = cmp.Or(member.GetManufacturer(), f.GetManufacturer()), cmp.Or(member.GetModel(), f.GetModel())
	}
	return members
}

func ofRecord(d *fleetv1.DeviceRecord) *registerv1.Facts {
	return &registerv1.Facts{
		Device: d.GetId(), Name: d.GetName(), Customer: identity.CustomerCode(d.GetCustomer()), Role: d.GetRole(), State: d.GetState(),
		Site: d.GetSite(), Kind: "hardware", Holder: d.GetOwner(), Private: d.GetOwnership() == "byod",
	}
}

// addSummary completes f with a summary, which may be nil.
func addSummary(f *registerv1.Facts, s *fleetv1.DeviceSummary) {
	hardware, system := s.GetInventory().GetHardware(), s.GetInventory().GetOs()
	f.Serial = filledIn(hardware.GetSerial())
	f.Manufacturer = filledIn(hardware.GetVendor())
	f.Model = filledIn(hardware.GetModel())
	f.Os, f.LastContact = book.Clean(system.GetPrettyName()), s.GetLastSeen()
	f.Kind, f.Virtual = KindOf(s), hardware.GetVirtual() || classOf(s) == "vm"
}

// filledIn drops what makers leave in fields that they do not use.
func filledIn(text string) string {
	switch book.SerialKey(text) {
	case "", "systemmanufacturer", "systemproductname", "o.e.m.", "type1productconfigid":
		return ""
	}
	return book.Clean(text)
}

func classOf(s *fleetv1.DeviceSummary) string {
	return cmp.Or(s.GetInventory().GetClass(), s.GetRecord().GetAgentless().GetClass())
}

// KindOf is the kind of component that a summary tells of. s may be nil.
func KindOf(s *fleetv1.DeviceSummary) string {
	hardware := s.GetInventory().GetHardware()
	switch class := classOf(s); {
	case class == "switch", class == "router", class == "firewall", class == "access point":
		return "network device"
	case class == "printer", class == "service", class == "server":
		return class
	case class == "vm", hardware.GetVirtual():
		return "server"
	case class != "": // the battery of a UPS makes it no laptop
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
