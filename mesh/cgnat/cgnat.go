package cgnat

import (
	"net"
	"net/netip"
	"strings"

	"tailscale.com/net/tsaddr"
)

// OwnAddresses returns this machine's addresses in the range, except those on the named device and on
// Tailscale's. The tunnel library takes each of them for one of Tailscale's.
func OwnAddresses(device string) []netip.Addr {
	ifcs, err := net.Interfaces()
	if err != nil {
		return nil
	}
	var out []netip.Addr
	for _, ifc := range ifcs {
		addrs := InterfaceAddresses(ifc)
		if ifc.Flags&net.FlagUp == 0 || ifc.Flags&net.FlagLoopback != 0 || ifc.Name == device || isTailscaleInterface(ifc.Name, addrs) {
			continue
		}
		for _, a := range addrs {
			if tsaddr.CGNATRange().Contains(a) {
				out = append(out, a)
			}
		}
	}
	return out
}

// TailscaleDrops reports whether packets from a network's addresses are lost on
// this machine: Tailscale drops what comes from 100.64.0.0/10 by any interface
// but its own.
func TailscaleDrops(network netip.Prefix) bool {
	if !tsaddr.CGNATRange().Overlaps(network) {
		return false
	}
	ifcs, _ := net.Interfaces() // without the list, no conflict is known
	for _, ifc := range ifcs {
		if isTailscaleInterface(ifc.Name, InterfaceAddresses(ifc)) {
			return true
		}
	}
	return false
}

func isTailscaleInterface(name string, addrs []netip.Addr) bool {
	for _, a := range addrs {
		if tsaddr.TailscaleULARange().Contains(a) {
			return true
		}
	}
	return strings.HasPrefix(strings.ToLower(name), "tailscale")
}

// InterfaceAddresses returns all addresses of an interface, whether or not they are in the range.
func InterfaceAddresses(ifc net.Interface) []netip.Addr {
	list, _ := ifc.Addrs() // an interface that has just gone has none
	var out []netip.Addr
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p.Addr().Unmap())
		}
	}
	return out
}
