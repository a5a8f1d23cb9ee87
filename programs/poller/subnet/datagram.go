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

	// maxAnswers bounds the datagrams that are decoded for one address.
	maxAnswers = 64

	ssdpSearch = "M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\nST: upnp:rootdevice\r\n\r\n"
	// ipmiQuery is Get Channel Authentication Capabilities, which needs no session (IPMI 2.0, 22.13).
	ipmiQuery = "\x06\x00\xff\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09\x20\x18\xc8\x81\x00\x38\x0e\x04\x35"
)

const (
	sysDescr    = ".1.3.6.1.2.1.1.1.0"
	sysName     = ".1.3.6.1.2.1.1.5.0"
	ipAdEntAddr = ".1.3.6.1.2.1.4.20.1.1"
)

type query struct {
	to     netip.AddrPort
	packet []byte
}

// askByMulticast asks a whole link by mDNS and SSDP, if the poller's address on that link is in the
// subnet.
func (s *sweep) askByMulticast(ctx context.Context, l link) {
	if !s.subnet.Contains(l.address.Addr()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	// Linux sends multicast on the interface that has the socket's address.
	s.ask(ctx, l.address.Addr(), []query{
		{netip.AddrPortFrom(netip.AddrFrom4([4]byte{224, 0, 0, 251}), mdnsPort), mdnsQuery(mdnsServices()...)},
		{netip.AddrPortFrom(netip.AddrFrom4([4]byte{239, 255, 255, 250}), ssdpPort), []byte(ssdpSearch)},
	})
}

// askByUDP asks one address by every protocol that runs over UDP.
func (s *sweep) askByUDP(ctx context.Context, address netip.Addr) {
	reverse, _ := dns.ReverseAddr(address.String()) // this fails only for a text that is no address
	s.ask(ctx, netip.IPv4Unspecified(), []query{
		{netip.AddrPortFrom(address, snmpPort), s.snmpQuery(gosnmp.Version1, gosnmp.GetRequest, sysDescr, sysName)},
		{netip.AddrPortFrom(address, snmpPort), s.snmpQuery(gosnmp.Version2c, gosnmp.GetRequest, sysDescr, sysName)},
		{netip.AddrPortFrom(address, snmpPort), s.snmpQuery(gosnmp.Version2c, gosnmp.GetBulkRequest, ipAdEntAddr)},
		{netip.AddrPortFrom(address, ipmiPort), []byte(ipmiQuery)},
		{netip.AddrPortFrom(address, mdnsPort), mdnsQuery(append(mdnsServices(), reverse)...)},
		{netip.AddrPortFrom(address, ssdpPort), []byte(ssdpSearch)},
	})
}

// ask sends queries, and records the answers until ctx ends.
func (s *sweep) ask(ctx context.Context, from netip.Addr, queries []query) {
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0)))
	if err != nil {
		s.fail(err)
		return
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	for _, q := range queries {
		_, _ = conn.WriteToUDPAddrPort(q.packet, q.to) // what cannot be reached does not answer
	}
	packet := make([]byte, 9000) // the most that mDNS sends
	for {
		n, sender, err := conn.ReadFromUDPAddrPort(packet)
		if err != nil {
			return
		}
		s.updateHost(sender.Addr().Unmap(), func(h *host) { h.readAnswer(sender.Port(), packet[:n]) })
	}
}

// readAnswer reads a datagram that came from a port of the host.
func (h *host) readAnswer(port uint16, packet []byte) {
	h.answers++
	switch {
	case h.answers > maxAnswers:
	case port == snmpPort:
		h.readSNMP(packet)
	case port == mdnsPort:
		h.readMDNS(packet)
	case port == ipmiPort && len(packet) > 20 && bytes.HasPrefix(packet, []byte(ipmiQuery[:4])):
		h.addMethod("ipmi")
	case bytes.HasPrefix(packet, []byte("HTTP/1.1 200")): // SSDP answers from any port
		h.addMethod("ssdp")
		for line := range strings.Lines(string(packet)) {
			if name, value, _ := strings.Cut(line, ":"); strings.EqualFold(name, "location") {
				h.location = strings.TrimSpace(value)
			}
		}
	}
}

func (s *sweep) snmpQuery(version gosnmp.SnmpVersion, operation gosnmp.PDUType, oids ...string) []byte {
	p := gosnmp.SnmpPacket{Version: version, Community: s.community, PDUType: operation, RequestID: 1, MaxRepetitions: 16}
	for _, oid := range oids {
		p.Variables = append(p.Variables, gosnmp.SnmpPDU{Name: oid, Type: gosnmp.Null})
	}
	packet, _ := p.MarshalMsg() // the OIDs are constants
	return packet
}

func (h *host) readSNMP(packet []byte) {
	p, err := (&gosnmp.GoSNMP{}).SnmpDecodePacket(packet)
	if err != nil || p.PDUType != gosnmp.GetResponse {
		return
	}
	h.addMethod("snmp")
	h.v2c = h.v2c || p.Version == gosnmp.Version2c
	for _, v := range p.Variables {
		text, _ := v.Value.([]byte)
		switch claimed, err := netip.ParseAddr(strings.TrimPrefix(v.Name, ipAdEntAddr+".")); {
		case v.Name == sysName:
			h.name.offer(bySNMP, string(text))
		case v.Name == sysDescr:
			h.model.offer(byDescription, string(text))
		case err == nil && len(h.claimedAddresses) < maxAnswers:
			h.claimedAddresses = append(h.claimedAddresses, claimed)
		}
	}
}

// identify uses the SNMP profiles to find out what an agent is.
func (s *sweep) identify(ctx context.Context, address netip.Addr) {
	id, _ := snmp.Identify(ctx, s.source, netip.AddrPortFrom(address, snmpPort).String()) // after an error, the agent's first answer has to do
	s.updateHost(address, func(h *host) {
		h.model.offer(bySNMP, id.Model)
		if id.Class != "other" {
			h.class.offer(bySNMP, id.Class)
		}
	})
}

func mdnsPrinters() []string {
	return []string{"_ipp._tcp.local.", "_ipps._tcp.local.", "_printer._tcp.local.", "_pdl-datastream._tcp.local."}
}

func mdnsServices() []string {
	return append(mdnsPrinters(), "_device-info._tcp.local.", "_http._tcp.local.", "_smb._tcp.local.")
}

// mdnsQuery builds a query for PTR records. It is answered by unicast, because it does not come
// from port 5353 (RFC 6762, 6.7).
func mdnsQuery(names ...string) []byte {
	m := dns.Msg{Compress: true}
	for _, name := range names {
		m.Question = append(m.Question, dns.Question{Name: name, Qtype: dns.TypePTR, Qclass: dns.ClassINET})
	}
	packet, _ := m.Pack() // the names are valid
	return packet
}

func (h *host) readMDNS(packet []byte) {
	var m dns.Msg
	if m.Unpack(packet) != nil || !m.Response {
		return
	}
	h.addMethod("mdns")
	for _, record := range slices.Concat(m.Answer, m.Extra) {
		switch r := record.(type) {
		case *dns.A:
			if r.A.Equal(h.address.AsSlice()) {
				h.name.offer(byMDNS, strings.TrimSuffix(r.Hdr.Name, ".local."))
			}
		case *dns.PTR:
			if strings.HasSuffix(r.Hdr.Name, ".in-addr.arpa.") {
				h.name.offer(byMDNS, strings.TrimSuffix(r.Ptr, ".local."))
			} else if slices.Contains(mdnsPrinters(), r.Hdr.Name) {
				h.class.offer(byMDNS, "printer")
			}
		case *dns.TXT:
			for _, pair := range r.Txt {
				if key, value, _ := strings.Cut(pair, "="); key == "ty" || key == "model" {
					h.model.offer(byMDNS, value)
				}
			}
		}
	}
}
