package tracker

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/internal/retry"
)

// linksPauseFactor limits the share of time spent on finding links: the pause after each search is
// this many times as long as the search took.
const linksPauseFactor = 20

// topology describes how devices are connected, according to their inventories. It is immutable,
// and a nil topology is empty.
type topology struct {
	links []link
	// classByID maps a device's ID to its class, such as "switch". linkedIDs maps a device's ID to
	// the IDs of the devices with which it has a link.
	classByID map[string]string
	linkedIDs map[string][]string
	// memberByVM maps the ID of a virtual machine to the NodeID of the member that runs on it.
	memberByVM map[string]string
}

// link is a connection from a port of a polled device, such as a switch, to another device.
type link struct {
	// from and to are IDs. foundBy is "lldp" or "mac".
	from, fromPort, to, toPort, foundBy string
	// unmonitoredName is the name of a neighbour that warren does not monitor, and is empty
	// otherwise. For such a neighbour, the field to holds its chassis ID, or its name if it has no
	// chassis ID.
	unmonitoredName string
}

func (t *topology) classOf(id string) string {
	if t == nil {
		return ""
	}
	return t.classByID[id]
}

func (t *topology) linkedTo(id string) []string {
	if t == nil {
		return nil
	}
	return t.linkedIDs[id]
}

// linkFacts is the part of one inventory from which links are found.
type linkFacts struct {
	// reportedAt is when the inventory was reported.
	reportedAt int64
	class      string
	hostname   string
	macs, ips  []string
	neighbours []*fleetv1.Neighbour
	// edgePorts are the ports, other than uplinks, that have learnt a MAC address.
	edgePorts []*fleetv1.Port
}

func linkFactsOf(inv *fleetv1.Inventory, reportedAt int64) linkFacts {
	equipment := inv.GetEquipment()
	facts := linkFacts{reportedAt: reportedAt, class: inv.GetClass(), hostname: inv.GetHostname(), macs: []string{equipment.GetChassisId()}, neighbours: equipment.GetNeighbours()}

	for _, nic := range inv.GetInterfaces() {
		facts.macs = append(facts.macs, nic.GetMac())
		facts.ips = append(facts.ips, nic.GetAddresses()...)
	}
	for _, p := range equipment.GetPorts() {
		facts.macs = append(facts.macs, p.GetMac())
		if len(p.GetLearnt()) > 0 && !p.GetUplink() {
			facts.edgePorts = append(facts.edgePorts, p)
		}
	}

	return facts
}

// keepTopologyCurrent rebuilds the topology whenever its input has changed, until ctx ends.
func (t *Tracker) keepTopologyCurrent(ctx context.Context) error {
	type input struct {
		members                            *fleet.Roster
		sources                            *fleetv1.AgentlessDevices
		inventoriesVersion, pairingVersion uint64
	}
	var last input
	var links topology
	factsByID := map[string]linkFacts{}

	for {
		started := time.Now()
		roster := t.controller.Roster()
		t.mu.Lock()
		current := input{members: roster, sources: roster.Agentless.SourceList(), pairingVersion: t.pairingVersion}
		t.mu.Unlock()
		if roster.SameRecords(last.members) { // going online or offline changes no link
			current.members = last.members
		}
		current.inventoriesVersion = t.storage.Catalog().InventoryVersion()

		if roster.Agentless != nil && current != last {
			// A change of virtual machines alone affects only memberByVM, and no link.
			last.pairingVersion = current.pairingVersion
			if current != last {
				factsByID = t.gatherFacts(roster, factsByID)
				links = *findLinks(roster, factsByID)
			}
			last = current
			links.memberByVM = t.findMembersOnVMs(roster)
			t.latestTopology.Store(new(links))
		}

		if !retry.Pause(ctx, max(minRebuildInterval, linksPauseFactor*time.Since(started))) {
			return nil
		}
	}
}

// gatherFacts returns the link facts of all members and sources, by ID. It reads a polled device's
// inventory only if that has changed since the previous facts were gathered.
func (t *Tracker) gatherFacts(roster *fleet.Roster, previous map[string]linkFacts) map[string]linkFacts {
	catalogue := t.storage.Catalog()
	gathered := make(map[string]linkFacts, len(previous))

	for m := range roster.Devices() {
		id := m.GetId()
		summary := catalogue.Summary(id)
		gathered[id] = previous[id]
		switch {
		// The device is a member, whose summary has all that is needed.
		case m.GetPolled() == nil:
			gathered[id] = linkFacts{hostname: summary.GetInventory().GetHostname(), macs: summary.GetMacs(), ips: summary.GetIps()}
		case summary.GetReported() != previous[id].reportedAt:
			if inv, err := catalogue.ReadInventory(id); err != nil {
				t.log.Warn("could not read an inventory", "err", err)
			} else {
				gathered[id] = linkFactsOf(inv, summary.GetReported())
			}
		}
	}
	return gathered
}

// findLinks finds the links within each site.
func findLinks(roster *fleet.Roster, factsByID map[string]linkFacts) *topology {
	t := &topology{classByID: map[string]string{}, linkedIDs: map[string][]string{}}
	devicesBySite := map[string][]*fleetv1.Machine{}
	for m := range roster.Devices() {
		if !m.GetPrivate() && !m.GetPolled().GetIsSource() {
			label := trust.SiteLabel(m.GetSite())
			devicesBySite[label] = append(devicesBySite[label], m)
			t.classByID[m.GetId()] = factsByID[m.GetId()].class
		}
	}

	for _, machines := range devicesBySite {
		t.links = append(t.links, findSiteLinks(machines, factsByID)...)
	}

	for _, l := range t.links {
		if l.unmonitoredName == "" {
			t.linkedIDs[l.from] = append(t.linkedIDs[l.from], l.to)
			t.linkedIDs[l.to] = append(t.linkedIDs[l.to], l.from)
		}
	}
	for id, ids := range t.linkedIDs {
		slices.Sort(ids)
		t.linkedIDs[id] = slices.Compact(ids)
	}
	return t
}

// deviceIndex maps an address or a name to the IDs of the devices that have it. There can be
// several, since several sources may poll the same physical device.
type deviceIndex map[string][]string

// add files an ID under a key. It ignores an empty key, and a repetition of the key's last ID.
func (x deviceIndex) add(key, id string) {
	if list := x[key]; key != "" && (len(list) == 0 || list[len(list)-1] != id) {
		x[key] = append(list, id)
	}
}

// findSiteLinks finds the links of one site. It prefers the neighbours that devices report by LLDP,
// and uses the MAC addresses that switches have learnt only for devices without such a link.
func findSiteLinks(machines []*fleetv1.Machine, factsByID map[string]linkFacts) []link {
	index := indexSite(machines, factsByID)
	links, hasLLDPLink := lldpLinks(machines, factsByID, index)
	return append(links, learntLinks(machines, factsByID, index, hasLLDPLink)...)
}

// siteIndex finds the devices of one site by their addresses and names.
type siteIndex struct{ byMAC, byIP, byName deviceIndex }

func indexSite(machines []*fleetv1.Machine, factsByID map[string]linkFacts) siteIndex {
	index := siteIndex{byMAC: deviceIndex{}, byIP: deviceIndex{}, byName: deviceIndex{}}
	for _, m := range machines {
		id := m.GetId()
		facts := factsByID[id]
		for _, mac := range facts.macs {
			index.byMAC.add(macKey(mac), id)
		}
		for _, ip := range facts.ips {
			index.byIP.add(ipKey(ip), id)
		}
		if m.GetPolled() != nil { // a member's Address is that of its router
			index.byIP.add(ipKey(m.GetAddress()), id)
		}
		index.byName.add(nameKey(m.GetName()), id)
		index.byName.add(nameKey(facts.hostname), id)
	}
	return index
}

// findNeighbour returns the IDs of the devices that match an LLDP neighbour. It tries the most
// reliable key first.
func (x siteIndex) findNeighbour(n *fleetv1.Neighbour) []string {
	if ids := x.byMAC[macKey(n.GetChassisId())]; len(ids) > 0 {
		return ids
	}
	if ids := x.byMAC[macKey(n.GetRemotePort())]; len(ids) > 0 {
		return ids
	}
	if ids := x.byIP[ipKey(n.GetAddress())]; len(ids) > 0 {
		return ids
	}
	return onlyIfUnique(x.byName[nameKey(n.GetName())])
}

// lldpLinks returns the links to LLDP neighbours, and the IDs of the devices that have such a link
// with another monitored device. A link that both ends report is returned once.
func lldpLinks(machines []*fleetv1.Machine, factsByID map[string]linkFacts, index siteIndex) (links []link, hasLLDPLink map[string]bool) {
	type ends struct{ from, to string }
	reported := map[ends]bool{}
	hasLLDPLink = map[string]bool{}

	for _, m := range machines {
		from := m.GetId()
		firstNew := len(links)
		for _, n := range factsByID[from].neighbours {
			l := link{from: from, fromPort: n.GetPort(), toPort: n.GetRemotePort(), foundBy: "lldp"}
			found := index.findNeighbour(n)
			// A neighbour that matches no monitored device is linked under the ID or name that it
			// announces.
			if id := cmp.Or(n.GetChassisId(), n.GetName()); len(found) == 0 && id != "" {
				l.to = id
				l.unmonitoredName = cmp.Or(n.GetName(), id)
				links = append(links, l)
			}

			for _, to := range found {
				// Skip a link to the device itself, and a link that the other end has already
				// reported.
				if to == from || reported[ends{from: to, to: from}] {
					continue
				}
				l.to = to
				links = append(links, l)
				hasLLDPLink[from] = true
				hasLLDPLink[to] = true
			}
		}

		for _, l := range links[firstNew:] {
			reported[ends{from: from, to: l.to}] = true
		}
	}
	return links, hasLLDPLink
}

// learntLinks links each device that has no LLDP link to a port that has learnt its MAC address. Of
// several such ports, the port with the fewest addresses is taken to be the nearest.
func learntLinks(machines []*fleetv1.Machine, factsByID map[string]linkFacts, index siteIndex, hasLLDPLink map[string]bool) (links []link) {
	nearest := map[string]link{}
	addressesOnNearest := map[string]int{}

	for _, m := range machines {
		for _, port := range factsByID[m.GetId()].edgePorts {
			addressCount := len(port.GetLearnt())
			for _, mac := range port.GetLearnt() {
				found := index.byMAC[macKey(mac)]
				if slices.Contains(found, m.GetId()) { // it is the switch's own address
					continue
				}

				for _, to := range found {
					fewest, hasPort := addressesOnNearest[to]
					if !hasLLDPLink[to] && (!hasPort || addressCount < fewest) {
						nearest[to] = link{from: m.GetId(), fromPort: port.GetName(), to: to, foundBy: "mac"}
						addressesOnNearest[to] = addressCount
					}
				}
			}
		}
	}

	for _, m := range machines {
		if l, ok := nearest[m.GetId()]; ok {
			links = append(links, l)
		}
	}
	return links
}

// onlyIfUnique returns nil unless ids has exactly one ID. It is applied to matches by name, since
// makers give all devices of a model the same name.
func onlyIfUnique(ids []string) []string {
	if len(ids) != 1 {
		return nil
	}
	return ids
}

// macKey normalises a MAC address, or a chassis ID of another form. It returns "" for an address of
// all zeros.
func macKey(text string) string {
	mac, err := net.ParseMAC(text)
	switch {
	case err != nil:
		return strings.ToLower(text)
	case !slices.ContainsFunc(mac, func(b byte) bool { return b != 0 }):
		return ""
	}
	return mac.String()
}

// ipKey normalises an IP address or prefix. It returns "" for an address that identifies no device,
// such as a loopback or link-local address.
func ipKey(text string) string {
	text, _, _ = strings.Cut(text, "/")
	if ip, err := netip.ParseAddr(text); err == nil && ip.IsGlobalUnicast() {
		return ip.Unmap().String()
	}
	return ""
}

// nameKey returns a host name without its domain, in lower case.
func nameKey(name string) string {
	name, _, _ = strings.Cut(name, ".")
	return strings.ToLower(name)
}
