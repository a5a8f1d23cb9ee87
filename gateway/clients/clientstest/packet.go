package clientstest

import (
	"net/netip"
	"slices"

	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/checksum"
	"gvisor.dev/gvisor/pkg/tcpip/header"
)

// UDP returns an IPv4 packet with a UDP datagram whose source and destination ports are both port.
func UDP(from, to netip.Addr, port uint16, payload []byte) []byte {
	udp := header.UDP(slices.Concat(make([]byte, header.UDPMinimumSize), payload))
	udp.Encode(&header.UDPFields{SrcPort: port, DstPort: port, Length: uint16(len(udp))})
	return ipv4Packet(from, to, header.UDPProtocolNumber, udp)
}

// Echo returns an IPv4 packet with an ICMP echo request.
func Echo(from, to netip.Addr, payload []byte) []byte {
	icmp := header.ICMPv4(slices.Concat(make([]byte, header.ICMPv4MinimumSize), payload))
	icmp.SetType(header.ICMPv4Echo)
	icmp.SetChecksum(^checksum.Checksum(icmp, 0))
	return ipv4Packet(from, to, header.ICMPv4ProtocolNumber, icmp)
}

// Payload returns the data of an IPv4 packet that carries a UDP datagram or an ICMP echo. The
// headers of the two are equally long.
func Payload(packet []byte) []byte { return header.IPv4(packet).Payload()[header.UDPMinimumSize:] }

func ipv4Packet(from, to netip.Addr, protocol tcpip.TransportProtocolNumber, payload []byte) []byte {
	ip := header.IPv4(slices.Concat(make([]byte, header.IPv4MinimumSize), payload))
	ip.Encode(&header.IPv4Fields{
		TotalLength: uint16(len(ip)), TTL: 64, Protocol: uint8(protocol),
		SrcAddr: tcpip.AddrFrom4(from.As4()), DstAddr: tcpip.AddrFrom4(to.As4()),
	})
	ip.SetChecksum(^ip.CalculateChecksum())
	return ip
}
