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

// host holds the facts that a sweep has learnt about one address.
type host struct {
	address       netip.Addr
	mac           net.HardwareAddr
	foundBy       []string // the methods that found it, such as "arp" or "ping"
	ports         []uint16 // its open TCP ports
	datagramCount int      // how many datagrams it has sent

	name, model, class fact
	// speaksV2c means that the host's SNMP agent has answered SNMPv2c, and not only version 1.
	speaksV2c bool
	// claimedAddresses are the addresses that the host's SNMP agent calls its own.
	claimedAddresses []netip.Addr
	// upnpURL is the URL of the host's UPnP description.
	upnpURL string
	// These are the URLs that a source could poll. Each is empty unless the host has such a
	// service.
	siteURL, exporterURL, redfishURL string
	// fingerprint is the fingerprint of the Redfish service's certificate.
	fingerprint string
}

// fact is one property of a host, such as its name. It holds the text from the most reliable origin
// so far, and the rank of that origin.
type fact struct {
	text string
	rank int
}

// The ranks of facts by their origin, beginning with the least reliable.
const (
	rankPorts = iota + 1
	rankSysDescr
	rankSSDP
	rankMDNS
	rankSNMP
	rankRedfish
)

// setIfBetter replaces the fact if text is not empty and rank is higher than the fact's rank.
func (f *fact) setIfBetter(rank int, text string) {
	if text = kind.Text(text); text != "" && rank > f.rank {
		*f = fact{text, rank}
	}
}

func (h *host) markFoundBy(method string) {
	if !h.wasFoundBy(method) {
		h.foundBy = append(h.foundBy, method)
	}
}

func (h *host) wasFoundBy(method string) bool { return slices.Contains(h.foundBy, method) }

// isSameDevice reports whether two addresses belong to one device. A shared MAC address alone does
// not prove that, since a router may answer ARP for other hosts. So two addresses with different
// names count as different devices.
func (h *host) isSameDevice(other *host) bool {
	if h.name.rank == other.name.rank && h.name.text != other.name.text {
		return false
	}

	sameMAC := h.mac != nil && slices.Equal(h.mac, other.mac)
	claimEachOther := slices.Contains(h.claimedAddresses, other.address) && slices.Contains(other.claimedAddresses, h.address)
	return sameMAC || claimEachOther
}

// proposeSource returns the kind, target and options of the source that suits a host best. A higher
// rank means a source that yields more information. The kind is empty if the host offers nothing
// that could be polled.
func (h *host) proposeSource() (source *agentlessv1.Host, rank int) {
	// Find the open port that suits a source of the kind "tcp" best. The port on which printers
	// print everything is never proposed.
	portIndex := slices.IndexFunc(tcpPorts(), func(p uint16) bool { return p != rawPrintPort && slices.Contains(h.ports, p) })
	source = &agentlessv1.Host{Target: h.address.String()}

	switch {
	case h.redfishURL != "":
		source.Kind = "redfish"
		source.Target = h.redfishURL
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
		if !h.speaksV2c {
			source.Options = map[string]string{"v1": "true"}
		}
	case h.exporterURL != "":
		source.Kind = "exporter"
		source.Target = h.exporterURL
		rank = 4
	case h.siteURL != "":
		source.Kind = "http"
		source.Target = h.siteURL + "/"
		rank = 3
		// Skip the check of the certificate, since hardly any certificate names an IP address.
		if h.siteURL == "https://"+h.address.String() {
			source.Options = map[string]string{"insecure": "true"}
		}
	case portIndex >= 0:
		source.Kind = "tcp"
		source.Target = netip.AddrPortFrom(h.address, tcpPorts()[portIndex]).String()
		rank = 2
	case h.wasFoundBy("ping"):
		source.Kind = "ping"
		rank = 1
	default:
		source.Target = ""
	}
	return source, rank
}

// listDevices returns one entry for each device that has answered, in the order of the devices'
// lowest addresses.
func listDevices(hosts map[netip.Addr]*host) (entries []*agentlessv1.Host) {
	// Group the hosts by device.
	var devices [][]*host
	for _, a := range slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare) {
		h := hosts[a]
		if len(h.foundBy) == 0 {
			continue
		}
		if i := slices.IndexFunc(devices, func(d []*host) bool { return d[0].isSameDevice(h) }); i >= 0 {
			devices[i] = append(devices[i], h)
		} else {
			devices = append(devices, []*host{h})
		}
	}

	for _, d := range devices {
		entries = append(entries, mergeHosts(d))
	}
	addMakers(entries)
	return entries
}

// mergeHosts combines the hosts of one device into one entry. The entry's main address is the one
// at which the device is best polled.
func mergeHosts(hosts []*host) *agentlessv1.Host {
	rank := func(h *host) int {
		_, rank := h.proposeSource()
		return rank
	}
	best := slices.MaxFunc(hosts, func(a, b *host) int { return cmp.Compare(rank(a), rank(b)) })
	merged, _ := best.proposeSource()
	merged.Address = best.address.String()
	merged.Mac = best.mac.String()

	var name, model, class fact
	for _, h := range hosts {
		if h != best {
			merged.Addresses = append(merged.Addresses, h.address.String())
		}
		for _, port := range h.ports {
			merged.Ports = append(merged.Ports, uint32(port))
		}
		merged.FoundBy = append(merged.FoundBy, h.foundBy...)
		name.setIfBetter(h.name.rank, h.name.text)
		model.setIfBetter(h.model.rank, h.model.text)
		class.setIfBetter(h.class.rank, h.class.text)
		if h.looksLikePrinter() && slices.Contains(h.ports, rawPrintPort) {
			class.setIfBetter(rankPorts, "printer")
		}
	}

	slices.Sort(merged.Ports)
	slices.Sort(merged.FoundBy)
	merged.Ports = slices.Compact(merged.Ports)
	merged.FoundBy = slices.Compact(merged.FoundBy)

	classByKind := map[string]string{"redfish": "server", "ipmi": "server", "exporter": "server"}
	merged.Name = name.text
	merged.Model = model.text
	merged.Class = cmp.Or(classByKind[merged.GetKind()], class.text, "other")
	return merged
}
