package wake

import (
	"bytes"
	"errors"
	"net"
	"net/netip"

	"go4.org/netipx"
)

// discardPort is the customary destination port of Wake-on-LAN packets. Network cards ignore the
// port.
const discardPort = 9

// ErrNotOnLink means that no interface of this machine is in the host's subnet.
var ErrNotOnLink = errors.New("the sender has no working interface in the host's subnet, and Wake-on-LAN does not cross routers")

// Send broadcasts the magic packet for mac in the subnet that contains host. The packet is six
// bytes 0xff, followed by mac 16 times.
func Send(host netip.Addr, mac [6]byte) error {
	to, err := destinationFor(host)
	if err != nil {
		return err
	}

	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, discardPort)))
	if err != nil {
		return err
	}
	defer conn.Close()

	_, err = conn.Write(append(bytes.Repeat([]byte{0xff}, 6), bytes.Repeat(mac[:], 16)...))
	return err
}

// destinationFor returns the broadcast address of the attached subnet that contains host. A
// loopback host is addressed directly.
func destinationFor(host netip.Addr) (netip.Addr, error) {
	if host.IsLoopback() {
		return host, nil
	}
	links, err := net.Interfaces()
	if err != nil {
		return netip.Addr{}, err
	}

	const usable = net.FlagRunning | net.FlagBroadcast
	for _, link := range links {
		if link.Flags&usable != usable {
			continue
		}
		addresses, _ := link.Addrs() // the interface may just have been removed
		for _, a := range addresses {
			if subnet, err := netip.ParsePrefix(a.String()); err == nil && subnet.Contains(host) {
				return broadcastAddress(subnet, link.Name), nil
			}
		}
	}

	return netip.Addr{}, ErrNotOnLink
}

// broadcastAddress returns the address that reaches all machines of a subnet on the named
// interface.
func broadcastAddress(subnet netip.Prefix, link string) netip.Addr {
	if subnet.Addr().Is6() {
		return netip.IPv6LinkLocalAllNodes().WithZone(link)
	}
	return netipx.PrefixLastIP(subnet)
}
