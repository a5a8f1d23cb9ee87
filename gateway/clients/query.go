package clients

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/checksum"
	"gvisor.dev/gvisor/pkg/tcpip/header"
)

const dnsPort = 53

// query is a DNS message from a client to its gateway.
type query struct {
	from    netip.AddrPort
	to      netip.Addr
	message []byte
}

// toSelf returns what follows the header of a whole IP packet to one of self, or nil.
func toSelf(packet []byte, self []netip.Prefix, protocol tcpip.TransportProtocolNumber) []byte {
	if _, to := addresses(packet); !slices.Contains(self, netip.PrefixFrom(to, to.BitLen())) {
		return nil
	}
	switch v4, v6 := header.IPv4(packet), header.IPv6(packet); {
	case v4.IsValid(len(packet)) && v4.TransportProtocol() == protocol && !v4.More() && v4.FragmentOffset() == 0:
		return v4.Payload()
	case v6.IsValid(len(packet)) && v6.TransportProtocol() == protocol:
		return v6.Payload()
	}
	return nil
}

// isSegment tells an IP packet that is TCP to port 53 of one of self.
func isSegment(packet []byte, self []netip.Prefix) bool {
	tcp := header.TCP(toSelf(packet, self, header.TCPProtocolNumber))
	return len(tcp) >= header.TCPMinimumSize && tcp.DestinationPort() == dnsPort
}

// parseQuery takes an IP packet that is UDP to port 53 of one of self.
func parseQuery(packet []byte, self []netip.Prefix) (query, bool) {
	udp := header.UDP(toSelf(packet, self, header.UDPProtocolNumber))
	if len(udp) < header.UDPMinimumSize || udp.DestinationPort() != dnsPort {
		return query{}, false
	}
	from, to := addresses(packet)
	return query{netip.AddrPortFrom(from, udp.SourcePort()), to, bytes.Clone(udp.Payload())}, true
}

// reply is the IP packet that takes a message of at most maxAnswer bytes to the client.
func (q query) reply(message []byte) []byte {
	const hops = 64
	src := tcpip.AddrFromSlice(q.to.AsSlice())
	dst := tcpip.AddrFromSlice(q.from.Addr().AsSlice())
	udp := header.UDP(slices.Concat(make([]byte, header.UDPMinimumSize), message))
	length := uint16(len(udp))
	udp.Encode(&header.UDPFields{SrcPort: dnsPort, DstPort: q.from.Port(), Length: length})
	sum := ^checksum.Checksum(udp, header.PseudoHeaderChecksum(header.UDPProtocolNumber, src, dst, length))
	udp.SetChecksum(cmp.Or(sum, 0xffff)) // zero is "none" (RFC 768)
	if q.to.Is6() {
		ip := make(header.IPv6, header.IPv6MinimumSize)
		ip.Encode(&header.IPv6Fields{PayloadLength: length, HopLimit: hops, TransportProtocol: header.UDPProtocolNumber, SrcAddr: src, DstAddr: dst})
		return slices.Concat[[]byte](ip, udp)
	}
	ip := make(header.IPv4, header.IPv4MinimumSize)
	ip.Encode(&header.IPv4Fields{TotalLength: header.IPv4MinimumSize + length, TTL: hops, Protocol: uint8(header.UDPProtocolNumber), SrcAddr: src, DstAddr: dst})
	ip.SetChecksum(^ip.CalculateChecksum())
	return slices.Concat[[]byte](ip, udp)
}
