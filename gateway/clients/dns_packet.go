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

// query is a DNS message that a client has sent to its gateway by UDP.
type query struct {
	from    netip.AddrPort
	to      netip.Addr
	message []byte
}

// payloadForGateway returns the payload of an IP packet that is addressed to one of gatewayAddrs,
// carries the given protocol and is not a fragment. For any other packet it returns nil.
func payloadForGateway(packet []byte, gatewayAddrs []netip.Prefix, protocol tcpip.TransportProtocolNumber) []byte {
	if _, to := packetAddresses(packet); !slices.Contains(gatewayAddrs, netip.PrefixFrom(to, to.BitLen())) {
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

// isDNSOverTCP reports whether an IP packet is a TCP segment for port 53 of one of gatewayAddrs.
func isDNSOverTCP(packet []byte, gatewayAddrs []netip.Prefix) bool {
	tcp := header.TCP(payloadForGateway(packet, gatewayAddrs, header.TCPProtocolNumber))
	return len(tcp) >= header.TCPMinimumSize && tcp.DestinationPort() == dnsPort
}

// parseQuery extracts the query from an IP packet. It returns false unless the packet is a UDP
// datagram for port 53 of one of gatewayAddrs.
func parseQuery(packet []byte, gatewayAddrs []netip.Prefix) (query, bool) {
	udp := header.UDP(payloadForGateway(packet, gatewayAddrs, header.UDPProtocolNumber))
	if len(udp) < header.UDPMinimumSize || udp.DestinationPort() != dnsPort {
		return query{}, false
	}
	from, to := packetAddresses(packet)
	return query{netip.AddrPortFrom(from, udp.SourcePort()), to, bytes.Clone(udp.Payload())}, true
}

// replyPacket returns the IP packet that carries message back to the client. The message must be at
// most maxUDPReply bytes long.
func (q query) replyPacket(message []byte) []byte {
	const hopLimit = 64
	src := tcpip.AddrFromSlice(q.to.AsSlice())
	dst := tcpip.AddrFromSlice(q.from.Addr().AsSlice())

	udp := header.UDP(slices.Concat(make([]byte, header.UDPMinimumSize), message))
	length := uint16(len(udp))
	udp.Encode(&header.UDPFields{SrcPort: dnsPort, DstPort: q.from.Port(), Length: length})
	sum := ^checksum.Checksum(udp, header.PseudoHeaderChecksum(header.UDPProtocolNumber, src, dst, length))
	udp.SetChecksum(cmp.Or(sum, 0xffff)) // zero would mean "no checksum" (RFC 768)

	if q.to.Is6() {
		ip := make(header.IPv6, header.IPv6MinimumSize)
		ip.Encode(&header.IPv6Fields{PayloadLength: length, HopLimit: hopLimit, TransportProtocol: header.UDPProtocolNumber, SrcAddr: src, DstAddr: dst})
		return slices.Concat[[]byte](ip, udp)
	}

	ip := make(header.IPv4, header.IPv4MinimumSize)
	ip.Encode(&header.IPv4Fields{TotalLength: header.IPv4MinimumSize + length, TTL: hopLimit, Protocol: uint8(header.UDPProtocolNumber), SrcAddr: src, DstAddr: dst})
	ip.SetChecksum(^ip.CalculateChecksum())
	return slices.Concat[[]byte](ip, udp)
}
