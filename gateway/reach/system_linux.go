package reach

import (
	"net"
	"net/netip"

	"github.com/jsimonetti/rtnetlink"
	"golang.org/x/sys/unix"
)

// Routes implements System. It reads all routing tables, and leaves out default routes.
func (o OS) Routes() ([]Route, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}

	carrierByIndex := map[int]bool{}
	for _, i := range interfaces {
		if i.Name != o.Tunnel {
			carrierByIndex[i.Index] = hasCarrier(i)
		}
	}

	conn, err := rtnetlink.Dial(nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	table, err := conn.Route.List()

	var out []Route
	for _, r := range table {
		to, ok := netip.AddrFromSlice(r.Attributes.Dst)
		if !ok || r.Type != unix.RTN_UNICAST {
			continue
		}

		add := func(index uint32) {
			if carrier, ok := carrierByIndex[int(index)]; ok {
				out = append(out, Route{To: netip.PrefixFrom(to.Unmap(), int(r.DstLength)), Carrier: carrier})
			}
		}
		add(r.Attributes.OutIface)
		for _, next := range r.Attributes.Multipath {
			add(next.Hop.IfIndex)
		}
	}

	return out, err
}
