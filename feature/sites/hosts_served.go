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

// ServesHost reports whether this machine, as a gateway, may connect to an adopted host at a.
func (st *Sites) ServesHost(a netip.Addr) bool { return hosts.Serves(st.machine.Options.Loopback, a) }

func (st *Sites) newHostProber() hostProber {
	return hostProber{Plan: st.machine.Plan, Serves: st.ServesHost}
}

// sessionKinds returns the kinds of session that this machine serves on adopted hosts, as their
// gateway. It returns none for the machine itself.
func (st *Sites) sessionKinds() (own, onHosts []session.Kind) {
	lan := forward.Network{ConsolePort: st.machine.Options.ConsolePort()}
	onHosts = []session.Kind{forward.SSH{Network: lan}, forward.ForHosts(lan, st.virtualAddress), hosts.Waker{Neighbours: st.neighbours}}
	return nil, append(onHosts, screen.Kinds(screen.Config{Backend: vnc.Backend{}, Log: st.machine.Log.With("part", "vnc")})...)
}

// virtualAddress returns the virtual address for a real address in this gateway's LANs, or the zero
// Addr if no route contains a.
func (st *Sites) virtualAddress(a netip.Addr) netip.Addr {
	for _, route := range st.machine.Plan().Gateway.Routes {
		if route.Prefix.Contains(a) {
			return gateway.Translate(a, route.Virtual)
		}
	}
	return netip.Addr{}
}

func (st *Sites) loadNeighbours() *wake.Neighbours {
	path := st.machine.Files.NeighboursPath()
	saved, _, _ := platform.ReadFile(path) // without the file, the addresses are learnt again
	return wake.NewNeighbours(saved, func(data []byte) error { return platform.WriteFile(path, data, 0o600) })
}

// neighboursPart returns the part that learns the MAC addresses of the hosts whose records have
// none.
func (st *Sites) neighboursPart() host.Part {
	return host.Part{Name: "neighbours", Run: st.neighbours.Run, Apply: func(_ view.Now, p plan.Plan) error {
		var withoutMAC []netip.Addr
		for _, h := range p.Session.Hosts {
			if h.MAC == [6]byte{} {
				withoutMAC = append(withoutMAC, h.Address)
			}
		}
		st.neighbours.Apply(withoutMAC)
		return nil
	}}
}
