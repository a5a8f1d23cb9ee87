package subnet

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/kind"
)

// host is what one address has answered.
type host struct {
	address netip.Addr
	mac     net.HardwareAddr
	methods []string
	ports   []uint16
	answers int

	name, model, class fact
	// v2c is false for an SNMP agent that knows only version 1.
	v2c bool
	// claims are the addresses that its SNMP agent calls its own.
	claims []netip.Addr
	// location is the URL of its UPnP description.
	location string
	// These are the URLs that a source could poll.
	site, exporter, redfish string
	// fingerprint is that of the Redfish service's certificate.
	fingerprint string
}

// fact is the most reliable of what a host has said on one matter.
type fact struct {
	text string
	rank int
}

// The ranks of facts, from the least reliable.
const (
	byPorts = iota + 1
	byDescription
	bySSDP
	byMDNS
	bySNMP
	byRedfish
)

func (f *fact) offer(rank int, text string) {
	if text = kind.Text(text); text != "" && rank > f.rank {
		*f = fact{text, rank}
	}
}

func (h *host) foundBy(method string) {
	if !h.has(method) {
		h.methods = append(h.methods, method)
	}
}

func (h *host) has(method string) bool { return slices.Contains(h.methods, method) }

// same tells whether two addresses are one device. A router that answers ARP for others lends
// them its MAC address, so names that differ keep them apart.
func (h *host) same(other *host) bool {
	if h.name.rank == other.name.rank && h.name.text != other.name.text {
		return false
	}
	return h.mac != nil && slices.Equal(h.mac, other.mac) || slices.Contains(h.claims, other.address) && slices.Contains(other.claims, h.address)
}

// fit gives the source that suits an address, and how well. There is none for a host that
// answers nothing that could be polled.
func (h *host) fit() (source *agentlessv1.Host, rank int) {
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
	case h.has("ipmi"):
		source.Kind, rank = "ipmi", 6
	case h.has("snmp"):
		source.Kind, rank = "snmp", 5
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
	case h.has("ping"):
		source.Kind, rank = "ping", 1
	default:
		source.Target = ""
	}
	return source, rank
}

// describe gives one entry for each device that has answered, by address.
func describe(hosts map[netip.Addr]*host) (out []*agentlessv1.Host) {
	var devices [][]*host
	for _, a := range slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare) {
		h := hosts[a]
		if len(h.methods) == 0 {
			continue
		}
		if i := slices.IndexFunc(devices, func(d []*host) bool { return d[0].same(h) }); i >= 0 {
			devices[i] = append(devices[i], h)
		} else {
			devices = append(devices, []*host{h})
		}
	}
	for _, d := range devices {
		out = append(out, merge(d))
	}
	addMakers(out)
	return out
}

// merge describes a device by the address at which it is best polled.
func merge(addresses []*host) *agentlessv1.Host {
	rank := func(h *host) int {
		_, rank := h.fit()
		return rank
	}
	best := slices.MaxFunc(addresses, func(a, b *host) int { return cmp.Compare(rank(a), rank(b)) })
	out, _ := best.fit()
	out.Address, out.Mac = best.address.String(), best.mac.String()
	var name, model, class fact
	for _, h := range addresses {
		if h != best {
			out.Addresses = append(out.Addresses, h.address.String())
		}
		for _, port := range h.ports {
			out.Ports = append(out.Ports, uint32(port))
		}
		out.FoundBy = append(out.FoundBy, h.methods...)
		name.offer(h.name.rank, h.name.text)
		model.offer(h.model.rank, h.model.text)
		class.offer(h.class.rank, h.class.text)
		if h.mayPrint() && slices.Contains(h.ports, rawPort) {
			class.offer(byPorts, "printer")
		}
	}
	slices.Sort(out.Ports)
	slices.Sort(out.FoundBy)
	out.Ports, out.FoundBy = slices.Compact(out.Ports), slices.Compact(out.FoundBy)
	byKind := map[string]string{"redfish": "server", "ipmi": "server", "exporter": "server"}
	out.Name = name.text
	out.Model = model.text
	out.Class = cmp.Or(byKind[out.GetKind()], class.text, "other")
	return out
}
