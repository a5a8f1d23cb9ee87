package subnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/jsimonetti/rtnetlink"
	"golang.org/x/sys/unix"
)

// topology is the machine's own routes, those into the tunnel aside.
type topology struct {
	routes  []hostRoute
	bridges []string
}

type hostRoute struct {
	to     netip.Prefix
	device string
	onLink bool
}

func readTopology(tunnel string) (topology, error) {
	var t topology
	conn, err := rtnetlink.Dial(nil)
	if err != nil {
		return t, fmt.Errorf("open netlink: %w", err)
	}
	defer conn.Close()
	links, err := net.Interfaces()
	if err != nil {
		return t, fmt.Errorf("list interfaces: %w", err)
	}
	names := map[uint32]string{}
	for _, l := range links {
		// nft cannot quote every name that the kernel allows.
		if l.Name != tunnel && l.Flags&net.FlagLoopback == 0 && !strings.ContainsAny(l.Name, `"\*`) {
			names[uint32(l.Index)] = l.Name
		}
	}
	bridges, _ := conn.Link.ListByKind("bridge") // fails where the kernel knows none
	for _, b := range bridges {
		if name, ok := names[b.Index]; ok {
			t.bridges = append(t.bridges, name)
		}
	}
	routes, err := conn.Route.List()
	if err != nil {
		return t, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		if r.Type != unix.RTN_UNICAST {
			continue
		}
		to, ok := netip.AddrFromSlice(r.Attributes.Dst)
		if !ok {
			to = map[uint8]netip.Addr{unix.AF_INET: netip.IPv4Unspecified(), unix.AF_INET6: netip.IPv6Unspecified()}[r.Family]
		}
		add := func(index uint32, via net.IP) {
			if name, ok := names[index]; ok && to.IsValid() {
				t.routes = append(t.routes, hostRoute{netip.PrefixFrom(to, int(r.DstLength)), name, via == nil})
			}
		}
		add(r.Attributes.OutIface, r.Attributes.Gateway)
		for _, hop := range r.Attributes.Multipath {
			add(hop.Hop.IfIndex, hop.Gateway)
		}
	}
	return t, nil
}

// carrying names the interfaces by which packets for some prefixes leave.
func (t topology) carrying(prefixes []netip.Prefix) []string {
	var out []string
	for _, p := range prefixes {
		longest := 0
		for _, r := range t.routes {
			if r.to.Overlaps(p) && r.to.Bits() <= p.Bits() {
				longest = max(longest, r.to.Bits())
			}
		}
		for _, r := range t.routes {
			if r.to.Overlaps(p) && r.to.Bits() >= longest && !slices.Contains(out, r.device) {
				out = append(out, r.device)
			}
		}
	}
	return out
}

// local are the attached networks, which an exit must not open even where their
// addresses are public. An uplink's IPv4 network is the provider's, and not among them.
func (t topology) local() []netip.Prefix {
	const wide = 8 // shorter prefixes stand for a default route, as 0.0.0.0/1 does
	var uplinks []string
	for _, r := range t.routes {
		if r.to.Addr().Is4() && r.to.Bits() < wide {
			uplinks = append(uplinks, r.device)
		}
	}
	var out []netip.Prefix
	for _, r := range t.routes {
		providers := r.to.Addr().Is4() && (len(uplinks) == 0 || slices.Contains(uplinks, r.device))
		if r.onLink && r.to.Bits() >= wide && !providers {
			out = append(out, r.to)
		}
	}
	return out
}

// routeVirtual routes the site's virtual prefixes to the tunnel. No packet takes
// these routes, but a program needs one before its packet can be translated.
func routeVirtual(tunnel string, have, want []netip.Prefix) error {
	link, err := net.InterfaceByName(tunnel)
	if err != nil {
		return fmt.Errorf("find %s: %w", tunnel, err)
	}
	conn, err := rtnetlink.Dial(nil)
	if err != nil {
		return fmt.Errorf("open netlink: %w", err)
	}
	defer conn.Close()
	route := func(p netip.Prefix) *rtnetlink.RouteMessage {
		const metric = 4181 // beside the tunnel's own routes, and behind all of the system's
		m := &rtnetlink.RouteMessage{
			Family: unix.AF_INET6, DstLength: uint8(p.Bits()), Table: unix.RT_TABLE_MAIN, Protocol: unix.RTPROT_STATIC, Type: unix.RTN_UNICAST,
			Attributes: rtnetlink.RouteAttributes{Dst: p.Addr().AsSlice(), OutIface: uint32(link.Index), Priority: metric},
		}
		if p.Addr().Is4() {
			m.Family = unix.AF_INET
		}
		return m
	}
	for _, p := range have {
		if !slices.Contains(want, p) {
			_ = conn.Route.Delete(route(p)) // it may be gone already
		}
	}
	for _, p := range want {
		if err := conn.Route.Add(route(p)); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("route %s: %w", p, err)
		}
	}
	return nil
}
