package subnet

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/gosnmp/gosnmp"
	"github.com/miekg/dns"

	"warren/programs/poller/snmp"
)

const (
	snmpPort = 161
	ipmiPort = 623
	ssdpPort = 1900
	mdnsPort = 5353

	// maxDatagrams bounds the datagrams that are decoded for one address.
	maxDatagrams = 64

	ssdpSearch = "M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\nST: upnp:rootdevice\r\n\r\n"
	// ipmiQuery is Get Channel Authentication Capabilities, which needs no session (IPMI 2.0, 22.13).
	ipmiQuery = "\x06\x00\xff\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09\x20\x18\xc8\x81\x00\x38\x0e\x04\x35"
)

// These are the SNMP OIDs of a device's description, its name and the column of its IP addresses.
const (
	sysDescr    = ".1.3.6.1.2.1.1.1.0"
	sysName     = ".1.3.6.1.2.1.1.5.0"
	ipAdEntAddr = ".1.3.6.1.2.1.4.20.1.1"
)

// query is a UDP datagram to send, with its destination.
type query struct {
	to     netip.AddrPort
	packet []byte
}

// probeMulticast sends mDNS and SSDP queries to a whole link, if the poller's address on that link
// is in the subnet.
func (s *sweep) probeMulticast(ctx context.Context, l link) {
	if !s.subnet.Contains(l.address.Addr()) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	// Linux sends multicast on the interface that has the socket's address.
	s.sendQueries(ctx, l.address.Addr(), []query{
		{netip.AddrPortFrom(netip.AddrFrom4([4]byte{224, 0, 0, 251}), mdnsPort), encodeMDNSQuery(mdnsServices()...)},
		{netip.AddrPortFrom(netip.AddrFrom4([4]byte{239, 255, 255, 250}), ssdpPort), []byte(ssdpSearch)},
	})
}

// probeUDP queries one address by SNMP, IPMI, mDNS and SSDP.
func (s *sweep) probeUDP(ctx context.Context, address netip.Addr) {
	reverseName, _ := dns.ReverseAddr(address.String()) // a valid address cannot fail
	s.sendQueries(ctx, netip.IPv4Unspecified(), []query{
		{netip.AddrPortFrom(address, snmpPort), s.encodeSNMPQuery(gosnmp.Version1, gosnmp.GetRequest, sysDescr, sysName)},
		{netip.AddrPortFrom(address, snmpPort), s.encodeSNMPQuery(gosnmp.Version2c, gosnmp.GetRequest, sysDescr, sysName)},
		{netip.AddrPortFrom(address, snmpPort), s.encodeSNMPQuery(gosnmp.Version2c, gosnmp.GetBulkRequest, ipAdEntAddr)},
		{netip.AddrPortFrom(address, ipmiPort), []byte(ipmiQuery)},
		{netip.AddrPortFrom(address, mdnsPort), encodeMDNSQuery(append(mdnsServices(), reverseName)...)},
		{netip.AddrPortFrom(address, ssdpPort), []byte(ssdpSearch)},
	})
}

// sendQueries sends the queries from the local address from, and records the answers until ctx
// ends.
func (s *sweep) sendQueries(ctx context.Context, from netip.Addr, queries []query) {
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0)))
	if err != nil {
		s.recordFailure(err)
		return
	}
	context.AfterFunc(ctx, func() { conn.Close() })

	for _, q := range queries {
		// After an error, the destination simply gives no answer.
		_, _ = conn.WriteToUDPAddrPort(q.packet, q.to)
	}

	packet := make([]byte, 9000) // the largest size of an mDNS packet
	for {
		n, sender, err := conn.ReadFromUDPAddrPort(packet)
		if err != nil {
			return
		}
		s.updateHost(sender.Addr().Unmap(), func(h *host) { h.recordAnswer(sender.Port(), packet[:n]) })
	}
}

// recordAnswer records a datagram that the host has sent from the given port.
func (h *host) recordAnswer(port uint16, packet []byte) {
	h.datagramCount++
	switch {
	// The host has sent too many datagrams, so further ones are not decoded.
	case h.datagramCount > maxDatagrams:
	case port == snmpPort:
		h.recordSNMPAnswer(packet)
	case port == mdnsPort:
		h.recordMDNSAnswer(packet)
	case port == ipmiPort && len(packet) > 20 && bytes.HasPrefix(packet, []byte(ipmiQuery[:4])):
		h.markFoundBy("ipmi")
	case bytes.HasPrefix(packet, []byte("HTTP/1.1 200")): // SSDP answers from any port
		h.markFoundBy("ssdp")
		for line := range strings.Lines(string(packet)) {
			if name, value, _ := strings.Cut(line, ":"); strings.EqualFold(name, "location") {
				h.upnpURL = strings.TrimSpace(value)
			}
		}
	}
}

func (s *sweep) encodeSNMPQuery(version gosnmp.SnmpVersion, operation gosnmp.PDUType, oids ...string) []byte {
	p := gosnmp.SnmpPacket{Version: version, Community: s.community, PDUType: operation, RequestID: 1, MaxRepetitions: 16}
	for _, oid := range oids {
		p.Variables = append(p.Variables, gosnmp.SnmpPDU{Name: oid, Type: gosnmp.Null})
	}
	packet, _ := p.MarshalMsg() // cannot fail: the OIDs are constants
	return packet
}

func (h *host) recordSNMPAnswer(packet []byte) {
	p, err := (&gosnmp.GoSNMP{}).SnmpDecodePacket(packet)
	if err != nil || p.PDUType != gosnmp.GetResponse {
		return
	}

	h.markFoundBy("snmp")
	h.speaksV2c = h.speaksV2c || p.Version == gosnmp.Version2c

	for _, v := range p.Variables {
		text, _ := v.Value.([]byte)
		switch claimed, err := netip.ParseAddr(strings.TrimPrefix(v.Name, ipAdEntAddr+".")); {
		case v.Name == sysName:
			h.name.setIfBetter(rankSNMP, string(text))
		case v.Name == sysDescr:
			h.model.setIfBetter(rankSysDescr, string(text))
		// The OID of a row in the column of IP addresses ends in that address.
		case err == nil && len(h.claimedAddresses) < maxDatagrams:
			h.claimedAddresses = append(h.claimedAddresses, claimed)
		}
	}
}

// identifyBySNMP uses the SNMP profiles to find the model and class of the device at address.
func (s *sweep) identifyBySNMP(ctx context.Context, address netip.Addr) {
	// After an error, the host keeps the description from the agent's first answer.
	id, _ := snmp.Identify(ctx, s.source, netip.AddrPortFrom(address, snmpPort).String())
	s.updateHost(address, func(h *host) {
		h.model.setIfBetter(rankSNMP, id.Model)
		if id.Class != "other" {
			h.class.setIfBetter(rankSNMP, id.Class)
		}
	})
}

func mdnsPrinterServices() []string {
	return []string{"_ipp._tcp.local.", "_ipps._tcp.local.", "_printer._tcp.local.", "_pdl-datastream._tcp.local."}
}

func mdnsServices() []string {
	return append(mdnsPrinterServices(), "_device-info._tcp.local.", "_http._tcp.local.", "_smb._tcp.local.")
}

// encodeMDNSQuery builds a query for PTR records. Hosts answer it by unicast, because it is not
// sent from port 5353 (RFC 6762, 6.7).
func encodeMDNSQuery(names ...string) []byte {
	m := dns.Msg{Compress: true}
	for _, name := range names {
		m.Question = append(m.Question, dns.Question{Name: name, Qtype: dns.TypePTR, Qclass: dns.ClassINET})
	}
	packet, _ := m.Pack() // the names are valid
	return packet
}

func (h *host) recordMDNSAnswer(packet []byte) {
	var m dns.Msg
	if m.Unpack(packet) != nil || !m.Response {
		return
	}

	h.markFoundBy("mdns")
	for _, record := range slices.Concat(m.Answer, m.Extra) {
		switch r := record.(type) {
		case *dns.A:
			if r.A.Equal(h.address.AsSlice()) {
				h.name.setIfBetter(rankMDNS, strings.TrimSuffix(r.Hdr.Name, ".local."))
			}
		case *dns.PTR:
			if strings.HasSuffix(r.Hdr.Name, ".in-addr.arpa.") {
				h.name.setIfBetter(rankMDNS, strings.TrimSuffix(r.Ptr, ".local."))
			} else if slices.Contains(mdnsPrinterServices(), r.Hdr.Name) {
				h.class.setIfBetter(rankMDNS, "printer")
			}
		case *dns.TXT:
			for _, pair := range r.Txt {
				if key, value, _ := strings.Cut(pair, "="); key == "ty" || key == "model" {
					h.model.setIfBetter(rankMDNS, value)
				}
			}
		}
	}
}
