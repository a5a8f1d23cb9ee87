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

// linksPauseFactor bounds the share of time spent on links: the pause after a search is this many
// times as long as the search took.
const linksPauseFactor = 20

// topology is what the inventories say of how devices are connected. It is immutable, and a nil
// topology is empty.
type topology struct {
	links []link
	// classes and peers are keyed by a device's ID, and give its class and the IDs of the devices
	// with which it has a link.
	classes map[string]string
	peers   map[string][]string
	// members maps the ID of a virtual machine to the NodeID of the member that runs on it.
	members map[string]string
}

// link leads from a port of a device without an agent.
type link struct {
	from, fromPort, to, toPort, foundBy string
	// unmonitoredName is set for a neighbour that warren does not monitor. to is then its chassis
	// ID, or its name if it has none.
	unmonitoredName string
}

func (t *topology) class(id string) string {
	if t == nil {
		return ""
	}
	return t.classes[id]
}

func (t *topology) linked(id string) []string {
	if t == nil {
		return nil
	}
	return t.peers[id]
}

// linkFacts is the part of one inventory from which links are found.
type linkFacts struct {
	// reported is the inventory's time.
	reported   int64
	class      string
	hostname   string
	macs, ips  []string
	neighbours []*fleetv1.Neighbour
	// learning are the ports, other than uplinks, that have learnt a MAC address.
	learning []*fleetv1.Port
}

func linkFactsOf(inv *fleetv1.Inventory, reported int64) linkFacts {
	e := inv.GetEquipment()
	f := linkFacts{reported: reported, class: inv.GetClass(), hostname: inv.GetHostname(), macs: []string{e.GetChassisId()}, neighbours: e.GetNeighbours()}
	for _, nic := range inv.GetInterfaces() {
		f.macs = append(f.macs, nic.GetMac())
		f.ips = append(f.ips, nic.GetAddresses()...)
	}
	for _, p := range e.GetPorts() {
		f.macs = append(f.macs, p.GetMac())
		if len(p.GetLearnt()) > 0 && !p.GetUplink() {
			f.learning = append(f.learning, p)
		}
	}
	return f
}

// followLinks keeps the topology current until ctx ends.
func (t *Tracker) followLinks(ctx context.Context) error {
	type input struct {
		members              *fleet.Roster
		sources              *fleetv1.AgentlessDevices
		inventories, virtual uint64
	}
	var last input
	var links topology
	known := map[string]linkFacts{}
	for {
		started := time.Now()
		r := t.controller.Roster()
		t.mu.Lock()
		current := input{members: r, sources: r.Agentless.Wire(), virtual: t.virtualVersion}
		t.mu.Unlock()
		if r.SameRecords(last.members) { // presence moves no link
			current.members = last.members
		}
		current.inventories = t.storage.Catalog().Inventories()
		if r.Agentless != nil && current != last {
			last.virtual = current.virtual // a change of virtual machines alone moves no link
			if current != last {
				known = t.gatherFacts(r, known)
				links = *findLinks(r, known)
			}
			last = current
			links.members = t.findMembers(r)
			t.latestTopology.Store(new(links))
		}
		if !retry.Pause(ctx, max(rebuildEvery, linksPauseFactor*time.Since(started))) {
			return nil
		}
	}
}

// gatherFacts returns the facts of all members and sources, by ID. It reads only the inventories
// that have changed since known.
func (t *Tracker) gatherFacts(roster *fleet.Roster, known map[string]linkFacts) map[string]linkFacts {
	c := t.storage.Catalog()
	gathered := make(map[string]linkFacts, len(known))
	for m := range roster.Devices() {
		id := m.GetId()
		s := c.Summary(id)
		gathered[id] = known[id]
		switch {
		case m.GetPolled() == nil:
			gathered[id] = linkFacts{hostname: s.GetInventory().GetHostname(), macs: s.GetMacs(), ips: s.GetIps()}
		case s.GetReported() != known[id].reported:
			if inv, err := c.ReadInventory(id); err != nil {
				t.log.Warn("could not read an inventory", "err", err)
			} else {
				gathered[id] = linkFactsOf(inv, s.GetReported())
			}
		}
	}
	return gathered
}

// findLinks finds the links within each site.
func findLinks(roster *fleet.Roster, known map[string]linkFacts) *topology {
	t := &topology{classes: map[string]string{}, peers: map[string][]string{}}
	sites := map[string][]*fleetv1.Machine{}
	for m := range roster.Devices() {
		if !m.GetPrivate() && !m.GetPolled().GetIsSource() {
			label := trust.SiteLabel(m.GetSite())
			sites[label] = append(sites[label], m)
			t.classes[m.GetId()] = known[m.GetId()].class
		}
	}
	for _, machines := range sites {
		t.links = append(t.links, findSiteLinks(machines, known)...)
	}
	for _, l := range t.links {
		if l.unmonitoredName == "" {
			t.peers[l.from] = append(t.peers[l.from], l.to)
			t.peers[l.to] = append(t.peers[l.to], l.from)
		}
	}
	for id, peers := range t.peers {
		slices.Sort(peers)
		t.peers[id] = slices.Compact(peers)
	}
	return t
}

// deviceIndex maps an address or a name to the IDs of the devices that have it. There can be
// several, since several sources may poll one box.
type deviceIndex map[string][]string

// add ignores an empty key, and an ID that was the last to be added for the key.
func (o deviceIndex) add(key, id string) {
	if list := o[key]; key != "" && (len(list) == 0 || list[len(list)-1] != id) {
		o[key] = append(list, id)
	}
}

// findSiteLinks finds the links of one site. LLDP comes first: learnt MAC addresses place only the
// devices that have no link by LLDP.
func findSiteLinks(machines []*fleetv1.Machine, known map[string]linkFacts) []link {
	index := indexSite(machines, known)
	links, placed := lldpLinks(machines, known, index)
	return append(links, learntLinks(machines, known, index, placed)...)
}

// siteIndex finds the devices of one site by their addresses and names.
type siteIndex struct{ byMAC, byIP, byName deviceIndex }

func indexSite(machines []*fleetv1.Machine, known map[string]linkFacts) siteIndex {
	index := siteIndex{byMAC: deviceIndex{}, byIP: deviceIndex{}, byName: deviceIndex{}}
	for _, m := range machines {
		id := m.GetId()
		facts := known[id]
		for _, mac := range facts.macs {
			index.byMAC.add(macKey(mac), id)
		}
		for _, ip := range facts.ips {
			index.byIP.add(ipKey(ip), id)
		}
		if m.GetPolled() != nil { // a member reports from its router's address
			index.byIP.add(ipKey(m.GetAddress()), id)
		}
		index.byName.add(nameKey(m.GetName()), id)
		index.byName.add(nameKey(facts.hostname), id)
	}
	return index
}

// find returns the IDs of the devices that an LLDP neighbour is, by the most reliable key that
// matches any.
func (x siteIndex) find(n *fleetv1.Neighbour) []string {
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
func lldpLinks(machines []*fleetv1.Machine, known map[string]linkFacts, index siteIndex) (links []link, placed map[string]bool) {
	type ends struct{ from, to string }
	reported := map[ends]bool{}
	placed = map[string]bool{}
	for _, m := range machines {
		from := m.GetId()
		firstOwn := len(links)
		for _, n := range known[from].neighbours {
			l := link{from: from, fromPort: n.GetPort(), toPort: n.GetRemotePort(), foundBy: "lldp"}
			found := index.find(n)
			if id := cmp.Or(n.GetChassisId(), n.GetName()); len(found) == 0 && id != "" {
				l.to = id
				l.unmonitoredName = cmp.Or(n.GetName(), id)
				links = append(links, l)
			}
			for _, to := range found {
				if to == from || reported[ends{from: to, to: from}] {
					continue
				}
				l.to = to
				links = append(links, l)
				placed[from] = true
				placed[to] = true
			}
		}
		for _, l := range links[firstOwn:] {
			reported[ends{from: from, to: l.to}] = true
		}
	}
	return links, placed
}

// learntLinks links each device that is not placed yet to a port that has learnt its MAC address.
// Of several such ports, the port with the fewest addresses is taken to be the nearest.
func learntLinks(machines []*fleetv1.Machine, known map[string]linkFacts, index siteIndex, placed map[string]bool) (links []link) {
	nearest := map[string]link{}
	addressesOnNearest := map[string]int{}
	for _, m := range machines {
		for _, port := range known[m.GetId()].learning {
			addresses := len(port.GetLearnt())
			for _, mac := range port.GetLearnt() {
				found := index.byMAC[macKey(mac)]
				if slices.Contains(found, m.GetId()) { // it is the switch's own address
					continue
				}
				for _, to := range found {
					fewest, hasPort := addressesOnNearest[to]
					if !placed[to] && (!hasPort || addresses < fewest) {
						nearest[to] = link{from: m.GetId(), fromPort: port.GetName(), to: to, foundBy: "mac"}
						addressesOnNearest[to] = addresses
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

// onlyIfUnique returns nil unless ids has exactly one ID. It is for names, since makers give all
// devices of a model the same name.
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
