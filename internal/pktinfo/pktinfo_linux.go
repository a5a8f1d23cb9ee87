package pktinfo

import (
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// enablePacketInfo makes the system report the destination address of each received datagram.
func enablePacketInfo(socket *net.UDPConn) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}

	// Errors are ignored: without the option, routing chooses the source address.
	_ = raw.Control(func(fd uintptr) {
		// Only an IPv6 socket accepts the first option. An IPv4 socket gets the second.
		if unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) != nil {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
		}
	})
}

// parseDestination returns the destination address in a received datagram's control message, or the
// zero Addr if there is none.
func parseDestination(control []byte) netip.Addr {
	if len(control) < unix.SizeofCmsghdr {
		return netip.Addr{}
	}

	switch h, data, _, _ := unix.ParseOneSocketControlMessage(control); {
	case h.Level == unix.IPPROTO_IPV6 && len(data) == unix.SizeofInet6Pktinfo:
		return netip.AddrFrom16([16]byte(data)).Unmap()
	case h.Level == unix.IPPROTO_IP && len(data) == unix.SizeofInet4Pktinfo:
		return netip.AddrFrom4([4]byte(data[4:])) // ipi_spec_dst
	}
	return netip.Addr{}
}

// sourceControlMessage returns the control message that sets a datagram's source address to a, or
// nil if a is invalid.
func sourceControlMessage(a netip.Addr) []byte {
	switch {
	case a.Is4():
		return unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: a.As4()})
	case a.Is6():
		return unix.PktInfo6(&unix.Inet6Pktinfo{Addr: a.As16()})
	}
	return nil
}
