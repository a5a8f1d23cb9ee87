package subnet

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

// host is what one address has answered.
type host struct {
	address netip.Addr
	mac     net.HardwareAddr
	methods []string // by which it was found, such as "arp" or "ping"
	ports   []uint16 // its open TCP ports
	answers int      // how many datagrams it has sent

	name, model, class fact
	// v2c is false for an SNMP agent that knows only version 1.
	v2c bool
	// claimedAddresses are the addresses that the host's SNMP agent calls its own.
	claimedAddresses []netip.Addr
	// location is the URL of the host's UPnP description.
	location string
	// These are the URLs that a source could poll.
	site, exporter, redfish string
	// fingerprint is the fingerprint of the Redfish service's certificate.
	fingerprint string
}

// fact is the most reliable statement that a host has made about one matter, such as its name.
type fact struct {
	text string
	rank int
}

// The ranks of facts by their origin, beginning with the least reliable.
const (
	byPorts = iota + 1
	byDescription
	bySSDP
	byMDNS
	bySNMP
	byRedfish
)

// offer replaces the fact if text is not empty and has a higher rank.
func (f *fact) offer(rank int, text string) {
	if text = kind.Text(text); text != "" && rank > f.rank {
		*f = fact{text, rank}
	}
}

func (h *host) addMethod(method string) {
	if !h.wasFoundBy(method) {
		h.methods = append(h.methods, method)
	}
}

func (h *host) wasFoundBy(method string) bool { return slices.Contains(h.methods, method) }

// isSameDevice reports whether two addresses belong to one device. A router that answers ARP for
// other hosts lends them its MAC address, so different names keep two addresses apart.
func (h *host) isSameDevice(other *host) bool {
	if h.name.rank == other.name.rank && h.name.text != other.name.text {
		return false
	}
	sameMAC := h.mac != nil && slices.Equal(h.mac, other.mac)
	claimEachOther := slices.Contains(h.claimedAddresses, other.address) && slices.Contains(other.claimedAddresses, h.address)
	return sameMAC || claimEachOther
}

// proposeSource returns the kind, target and options that suit a host best. A higher rank means a
// source that tells more. The kind is empty for a host that answers nothing that could be polled.
func (h *host) proposeSource() (source *agentlessv1.Host, rank int) {
	port := slices.IndexFunc(tcpPorts(), func(p uint16) bool { return p != rawPort && slices.Contains(h.ports, p) })
	source = &agentlessv1.Host{Target: h.address.String()}
	switch {
	case h.redfish != "":
		source.Kind = "redfish"
		source.Target = h.redfish
		rank = 7
		if h.fingerprint != "" {
			source.Options = map[string]string{"fingerprint": h.fingerprint}
		}
	case h.wasFoundBy("ipmi"):
		source.Kind = "ipmi"
		rank = 6
	case h.wasFoundBy("snmp"):
		source.Kind = "snmp"
		rank = 5
		if !h.v2c {
			source.Options = map[string]string{"v1": "true"}
		}
	case h.exporter != "":
		source.Kind = "exporter"
		source.Target = h.exporter
		rank = 4
	case h.site != "":
		source.Kind = "http"
		source.Target = h.site + "/"
		rank = 3
		if h.site == "https://"+h.address.String() { // hardly any certificate names an address
			source.Options = map[string]string{"insecure": "true"}
		}
	case port >= 0:
		source.Kind = "tcp"
		source.Target = netip.AddrPortFrom(h.address, tcpPorts()[port]).String()
		rank = 2
	case h.wasFoundBy("ping"):
		source.Kind = "ping"
		rank = 1
	default:
		source.Target = ""
	}
	return source, rank
}

// describe returns one entry for each device that has answered, sorted by its lowest address.
func describe(hosts map[netip.Addr]*host) (described []*agentlessv1.Host) {
	var devices [][]*host
	for _, a := range slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare) {
		h := hosts[a]
		if len(h.methods) == 0 {
			continue
		}
		if i := slices.IndexFunc(devices, func(d []*host) bool { return d[0].isSameDevice(h) }); i >= 0 {
			devices[i] = append(devices[i], h)
		} else {
			devices = append(devices, []*host{h})
		}
	}
	for _, d := range devices {
		described = append(described, merge(d))
	}
	addMakers(described)
	return described
}

// merge combines the addresses of one device into one entry, under the address at which it is best
// polled.
func merge(addresses []*host) *agentlessv1.Host {
	rank := func(h *host) int {
		_, rank := h.proposeSource()
		return rank
	}
	best := slices.MaxFunc(addresses, func(a, b *host) int { return cmp.Compare(rank(a), rank(b)) })
	merged, _ := best.proposeSource()
	merged.Address = best.address.String()
	merged.Mac = best.mac.String()
	var name, model, class fact
	for _, h := range addresses {
		if h != best {
			merged.Addresses = append(merged.Addresses, h.address.String())
		}
		for _, port := range h.ports {
			merged.Ports = append(merged.Ports, uint32(port))
		}
		merged.FoundBy = append(merged.FoundBy, h.methods...)
		name.offer(h.name.rank, h.name.text)
		model.offer(h.model.rank, h.model.text)
		class.offer(h.class.rank, h.class.text)
		if h.mayPrint() && slices.Contains(h.ports, rawPort) {
			class.offer(byPorts, "printer")
		}
	}
	slices.Sort(merged.Ports)
	slices.Sort(merged.FoundBy)
	merged.Ports = slices.Compact(merged.Ports)
	merged.FoundBy = slices.Compact(merged.FoundBy)
	byKind := map[string]string{"redfish": "server", "ipmi": "server", "exporter": "server"}
	merged.Name = name.text
	merged.Model = model.text
	merged.Class = cmp.Or(byKind[merged.GetKind()], class.text, "other")
	return merged
}
