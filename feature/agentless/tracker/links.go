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

// linksYield bounds the share of time spent on links: the pause after a search is this many
// times as long as the search took.
const linksYield = 20

// topology is what the inventories say of the devices. It is immutable, and a nil one says nothing.
type topology struct {
	links []link
	// By a device's ID: its class, and the IDs of those that it has a link with.
	classes map[string]string
	peers   map[string][]string
	// members are the NodeIDs of those that run on virtual machines, by the IDs of these.
	members map[string]string
}

// link leads from a port of a device without an agent.
type link struct {
	from, fromPort, to, toPort, foundBy string
	// stranger is the name of a neighbour that warren does not monitor. to is its chassis ID.
	stranger string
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

// facts are what links need of one inventory.
type facts struct {
	// reported is the inventory's time.
	reported   int64
	class      string
	hostname   string
	macs, ips  []string
	neighbours []*fleetv1.Neighbour
	// learning are the ports that have learnt an address.
	learning []*fleetv1.Port
}

func factsOf(inv *fleetv1.Inventory, reported int64) facts {
	e := inv.GetEquipment()
	f := facts{reported: reported, class: inv.GetClass(), hostname: inv.GetHostname(), macs: []string{e.GetChassisId()}, neighbours: e.GetNeighbours()}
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
	known := map[string]facts{}
	for {
		started, c := time.Now(), t.storage.Catalog()
		r := t.controller.Roster()
		t.mu.Lock()
		now := input{r, r.Agentless.Wire(), 0, t.virtualVersion}
		t.mu.Unlock()
		if r.SameRecords(last.members) { // presence moves no link
			now.members = last.members
		}
		now.inventories = c.Inventories()
		if r.Agentless != nil && now != last {
			last.virtual = now.virtual
			if now != last {
				known = t.gather(r, known)
				links = *connectAll(r, known)
			}
			last, links.members = now, t.findMembers(r)
			t.topology.Store(new(links))
		}
		if !retry.Pause(ctx, max(rebuildEvery, linksYield*time.Since(started))) {
			return nil
		}
	}
}

// gather gives the facts of all devices and members. It reads only the inventories that have changed.
func (t *Tracker) gather(roster *fleet.Roster, known map[string]facts) map[string]facts {
	c, out := t.storage.Catalog(), make(map[string]facts, len(known))
	for m := range roster.Devices() {
		id, s := m.GetId(), c.Summary(m.GetId())
		out[id] = known[id]
		switch {
		case m.GetPolled() == nil:
			out[id] = facts{hostname: s.GetInventory().GetHostname(), macs: s.GetMacs(), ips: s.GetIps()}
		case s.GetReported() != known[id].reported:
			if inv, err := c.ReadInventory(id); err != nil {
				t.log.Warn("could not read an inventory", "err", err)
			} else {
				out[id] = factsOf(inv, s.GetReported())
			}
		}
	}
	return out
}

// connectAll finds the links within each site.
func connectAll(roster *fleet.Roster, known map[string]facts) *topology {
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
		t.links = append(t.links, connectSite(machines, known)...)
	}
	for _, l := range t.links {
		if l.stranger == "" {
			t.peers[l.from], t.peers[l.to] = append(t.peers[l.from], l.to), append(t.peers[l.to], l.from)
		}
	}
	for id, peers := range t.peers {
		slices.Sort(peers)
		t.peers[id] = slices.Compact(peers)
	}
	return t
}

// owners are the IDs of the devices that have an address or a name. Several sources may poll one box.
type owners map[string][]string

func (o owners) add(key, id string) {
	if list := o[key]; key != "" && (len(list) == 0 || list[len(list)-1] != id) {
		o[key] = append(list, id)
	}
}

// connectSite finds the links of one site. LLDP comes first: a device that it has placed is on no
// other port, and neither is one whose address a port with fewer addresses has learnt.
func connectSite(machines []*fleetv1.Machine, known map[string]facts) (out []link) {
	byMAC := owners{}
	byIP := owners{}
	byName := owners{}
	for _, m := range machines {
		id, f := m.GetId(), known[m.GetId()]
		for _, mac := range f.macs {
			byMAC.add(macKey(mac), id)
		}
		for _, ip := range f.ips {
			byIP.add(ipKey(ip), id)
		}
		if m.GetPolled() != nil { // a member reports from its router's address
			byIP.add(ipKey(m.GetAddress()), id)
		}
		byName.add(nameKey(m.GetName()), id)
		byName.add(nameKey(f.hostname), id)
	}
	placed, seen := map[string]bool{}, map[[2]string]bool{}
	for _, m := range machines {
		from, own := m.GetId(), len(out)
		for _, n := range known[from].neighbours {
			found := byMAC[macKey(n.GetChassisId())]
			for _, next := range [][]string{byMAC[macKey(n.GetRemotePort())], byIP[ipKey(n.GetAddress())], sole(byName[nameKey(n.GetName())])} {
				if len(found) == 0 {
					found = next
				}
			}
			l := link{from: from, fromPort: n.GetPort(), toPort: n.GetRemotePort(), foundBy: "lldp"}
			if l.to = cmp.Or(n.GetChassisId(), n.GetName()); len(found) == 0 && l.to != "" {
				l.stranger = cmp.Or(n.GetName(), l.to)
				out = append(out, l)
			}
			for _, l.to = range found {
				if l.to != from && !seen[[2]string{l.to, from}] { // else its other end has told of it
					out = append(out, l)
					placed[from] = true
					placed[l.to] = true
					l.stranger = ""
				}
			}
		}
		for _, l := range out[own:] {
			seen[[2]string{from, l.to}] = true
		}
	}
	nearest, crowd := map[string]link{}, map[string]int{}
	for _, m := range machines {
		for _, port := range known[m.GetId()].learning {
			for _, mac := range port.GetLearnt() {
				found := byMAC[macKey(mac)]
				if slices.Contains(found, m.GetId()) {
					continue
				}
				for _, to := range found {
					if n := len(port.GetLearnt()); !placed[to] && (crowd[to] == 0 || n < crowd[to]) {
						nearest[to], crowd[to] = link{from: m.GetId(), fromPort: port.GetName(), to: to, foundBy: "mac"}, n
					}
				}
			}
		}
	}
	for _, m := range machines {
		if l, ok := nearest[m.GetId()]; ok {
			out = append(out, l)
		}
	}
	return out
}

// sole is empty unless it names one device: makers give all of a model the same name.
func sole(ids []string) []string {
	if len(ids) != 1 {
		return nil
	}
	return ids
}

// macKey is one spelling of a MAC address, or of a chassis ID that is none.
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

// ipKey is empty for an address that every device has.
func ipKey(text string) string {
	text, _, _ = strings.Cut(text, "/")
	if ip, err := netip.ParseAddr(text); err == nil && ip.IsGlobalUnicast() {
		return ip.Unmap().String()
	}
	return ""
}

func nameKey(name string) string {
	name, _, _ = strings.Cut(name, ".")
	return strings.ToLower(name)
}
