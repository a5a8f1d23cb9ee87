package sites

import (
	"net/netip"

	"warren/feature/sites/hosts"
	"warren/gateway"
	"warren/gateway/wake"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/view"
	"warren/session"
	"warren/session/forward"
	"warren/session/screen"
	"warren/session/screen/vnc"
)

// ServesHost reports whether this machine connects to an adopted host at a.
func (st *Sites) ServesHost(a netip.Addr) bool { return hosts.Serves(st.machine.Options.Loopback, a) }

func (st *Sites) hostProber() hostProber {
	return hostProber{Plan: st.machine.Plan, Serves: st.ServesHost}
}

// hostKinds are the sessions that this machine serves on adopted hosts, as their gateway.
func (st *Sites) hostKinds() (own, onHosts []session.Kind) {
	lan := forward.Network{ConsolePort: st.machine.Options.ConsolePort()}
	onHosts = []session.Kind{forward.SSH{Network: lan}, forward.ForHosts(lan, st.virtualAddress), hosts.Waker{Neighbours: st.neighbours}}
	return nil, append(onHosts, screen.Kinds(screen.Config{Backend: vnc.Backend{}, Log: st.machine.Log.With("part", "vnc")})...)
}

// virtualAddress is the mesh's address for one in this gateway's LAN, if it has one.
func (st *Sites) virtualAddress(a netip.Addr) netip.Addr {
	for _, route := range st.machine.Plan().Gateway.Routes {
		if route.Prefix.Contains(a) {
			return gateway.Translate(a, route.Virtual)
		}
	}
	return netip.Addr{}
}

func (st *Sites) openNeighbours() *wake.Neighbours {
	path := st.machine.Files.NeighboursPath()
	saved, _, _ := platform.ReadFile(path) // without it they are learnt again
	return wake.NewNeighbours(saved, func(data []byte) error { return platform.WriteFile(path, data, 0o600) })
}

// neighboursPart learns the MAC addresses of the hosts that have no signed one.
func (st *Sites) neighboursPart() host.Part {
	return host.Part{Name: "neighbours", Run: st.neighbours.Run, Apply: func(_ view.Now, p plan.Plan) error {
		var unsigned []netip.Addr
		for _, h := range p.Session.Hosts {
			if h.MAC == [6]byte{} {
				unsigned = append(unsigned, h.Address)
			}
		}
		st.neighbours.Apply(unsigned)
		return nil
	}}
}
