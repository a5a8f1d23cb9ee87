package node

import (
	"net/netip"

	"warren/gateway"
	"warren/gateway/wake"
	"warren/node/api"
	"warren/node/hosts"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/view"
)

// servesHost tells whether this machine connects to an adopted host at a.
func (m *member) servesHost(a netip.Addr) bool { return hosts.Serves(m.cfg.Up.Loopback, a) }

func (m *member) hostProber() api.HostProber {
	return api.HostProber{Plan: m.now, Serves: m.servesHost}
}

// virtualAddress is the mesh's address for one in this gateway's LAN, if it has one.
func (m *member) virtualAddress(a netip.Addr) netip.Addr {
	for _, route := range m.now().Gateway.Routes {
		if route.Prefix.Contains(a) {
			return gateway.Translate(a, route.Virtual)
		}
	}
	return netip.Addr{}
}

func (m *member) openNeighbours() *wake.Neighbours {
	path := m.files.NeighboursPath()
	saved, _, _ := platform.ReadFile(path) // without it they are learnt again
	return wake.NewNeighbours(saved, func(data []byte) error { return platform.WriteFile(path, data, 0o600) })
}

// neighboursPart learns the MAC addresses of the hosts that have no signed one.
func (m *member) neighboursPart() part {
	return part{name: "neighbours", run: m.neighbours.Run, apply: func(_ view.Now, p plan.Plan) error {
		var unsigned []netip.Addr
		for _, h := range p.Session.Hosts {
			if h.MAC == [6]byte{} {
				unsigned = append(unsigned, h.Address)
			}
		}
		m.neighbours.Apply(unsigned)
		return nil
	}}
}
