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

// topology holds the machine's routes and bridges. It leaves out the routes into the tunnel.
type topology struct {
	routes  []hostRoute
	bridges []string
}

type hostRoute struct {
	to     netip.Prefix
	device string
	// onLink is true if the destination is attached directly, not behind a router.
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
	nameByIndex := map[uint32]string{}
	for _, l := range links {
		// nft cannot quote every name that the kernel allows.
		if l.Name != tunnel && l.Flags&net.FlagLoopback == 0 && !strings.ContainsAny(l.Name, `"\*`) {
			nameByIndex[uint32(l.Index)] = l.Name
		}
	}

	bridges, _ := conn.Link.ListByKind("bridge") // fails if the kernel has no support for bridges
	for _, b := range bridges {
		if name, ok := nameByIndex[b.Index]; ok {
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
		// A default route has no destination attribute.
		if !ok {
			to = map[uint8]netip.Addr{unix.AF_INET: netip.IPv4Unspecified(), unix.AF_INET6: netip.IPv6Unspecified()}[r.Family]
		}

		add := func(index uint32, via net.IP) {
			if name, ok := nameByIndex[index]; ok && to.IsValid() {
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

// interfacesFor returns the names of the interfaces through which packets for the prefixes leave.
func (t topology) interfacesFor(prefixes []netip.Prefix) []string {
	var out []string
	for _, p := range prefixes {
		// The longest route that covers all of p counts, and so does every route to a part of p.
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

// attachedNetworks returns the networks that the machine is directly attached to. An exit must not
// give access to them, even if their addresses are public. The IPv4 network of an uplink belongs to
// the provider, and is left out.
func (t topology) attachedNetworks() []netip.Prefix {
	const minNetworkBits = 8 // shorter prefixes stand for a default route, as 0.0.0.0/1 does
	var uplinks []string
	for _, r := range t.routes {
		if r.to.Addr().Is4() && r.to.Bits() < minNetworkBits {
			uplinks = append(uplinks, r.device)
		}
	}

	var out []netip.Prefix
	for _, r := range t.routes {
		// If no uplink is known, any IPv4 network may be the provider's.
		isProviderNetwork := r.to.Addr().Is4() && (len(uplinks) == 0 || slices.Contains(uplinks, r.device))
		if r.onLink && r.to.Bits() >= minNetworkBits && !isProviderNetwork {
			out = append(out, r.to)
		}
	}
	return out
}

// syncVirtualRoutes routes the virtual prefixes in want to the tunnel, and deletes the routes of
// those that are only in have. No packet takes these routes, but a local program needs a route
// before its packet can be translated.
func syncVirtualRoutes(tunnel string, have, want []netip.Prefix) error {
	link, err := net.InterfaceByName(tunnel)
	if err != nil {
		return fmt.Errorf("find %s: %w", tunnel, err)
	}
	conn, err := rtnetlink.Dial(nil)
	if err != nil {
		return fmt.Errorf("open netlink: %w", err)
	}
	defer conn.Close()

	routeMessage := func(p netip.Prefix) *rtnetlink.RouteMessage {
		const metric = 4181 // next to the tunnel's own routes, and after all of the system's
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
			_ = conn.Route.Delete(routeMessage(p)) // it may be gone already
		}
	}
	for _, p := range want {
		if err := conn.Route.Add(routeMessage(p)); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("route %s: %w", p, err)
		}
	}
	return nil
}
