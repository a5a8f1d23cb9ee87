//go:build !linux

package reach

import (
	"net"
	"net/netip"
)

// Routes returns the networks that interfaces are in. A LAN behind a router needs a probe.
func (o OS) Routes() ([]Route, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var out []Route
	for _, i := range interfaces {
		addrs, _ := i.Addrs() // an interface that has just gone has none
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && i.Name != o.Tunnel {
				out = append(out, Route{To: p.Masked(), Carrier: hasCarrier(i)})
			}
		}
	}
	return out, nil
}
