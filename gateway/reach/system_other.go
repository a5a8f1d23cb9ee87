//go:build !linux

package reach

import (
	"net"
	"net/netip"
)

// Routes implements System. It returns only the networks that the interfaces are in, so a LAN
// behind a router needs a probe address.
func (o OS) Routes() ([]Route, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}

	var out []Route
	for _, i := range interfaces {
		addrs, _ := i.Addrs() // an interface that was just removed has none
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && i.Name != o.Tunnel {
				out = append(out, Route{To: p.Masked(), Carrier: hasCarrier(i)})
			}
		}
	}
	return out, nil
}
