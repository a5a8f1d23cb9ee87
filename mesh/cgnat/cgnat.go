package cgnat

import (
	"net"
	"net/netip"
	"strings"

	"tailscale.com/net/tsaddr"
)

// OwnAddresses returns this machine's addresses in 100.64.0.0/10, skipping the named device and
// Tailscale's device. The tunnel library mistakes all of these for Tailscale addresses.
func OwnAddresses(device string) []netip.Addr {
	ifcs, err := net.Interfaces()
	if err != nil {
		return nil
	}

	var out []netip.Addr
	for _, ifc := range ifcs {
		addrs := InterfaceAddresses(ifc)
		isDownOrLoopback := ifc.Flags&net.FlagUp == 0 || ifc.Flags&net.FlagLoopback != 0
		if isDownOrLoopback || ifc.Name == device || isTailscaleInterface(ifc.Name, addrs) {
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

// TailscaleDrops reports whether an installed Tailscale drops packets from network on this machine.
// Tailscale drops packets from 100.64.0.0/10 that arrive on any interface but its own.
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

// InterfaceAddresses returns all addresses of an interface, inside 100.64.0.0/10 or not.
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
