package wake

import (
	"bytes"
	"errors"
	"net"
	"net/netip"

	"go4.org/netipx"
)

// port belongs to the discard service, as is customary. Network cards ignore it.
const port = 9

// ErrNotOnLink means that no interface of this machine is in the host's subnet.
var ErrNotOnLink = errors.New("the sender has no working interface in the host's subnet, and Wake-on-LAN does not cross routers")

// Send broadcasts the magic packet for mac on the link of the host's address: six
// bytes 0xff, then mac 16 times.
func Send(host netip.Addr, mac [6]byte) error {
	to, err := destination(host)
	if err != nil {
		return err
	}
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, port)))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write(append(bytes.Repeat([]byte{0xff}, 6), bytes.Repeat(mac[:], 16)...))
	return err
}

func destination(host netip.Addr) (netip.Addr, error) {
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
		addresses, _ := link.Addrs() // it may just have gone
		for _, a := range addresses {
			if subnet, err := netip.ParsePrefix(a.String()); err == nil && subnet.Contains(host) {
				return everyone(subnet, link.Name), nil
			}
		}
	}
	return netip.Addr{}, ErrNotOnLink
}

// everyone is the address of all machines in a subnet on that link.
func everyone(subnet netip.Prefix, link string) netip.Addr {
	if subnet.Addr().Is6() {
		return netip.IPv6LinkLocalAllNodes().WithZone(link)
	}
	return netipx.PrefixLastIP(subnet)
}
