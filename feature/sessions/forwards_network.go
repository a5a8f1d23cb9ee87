package sessions

import (
	"net/netip"
	"slices"

	"warren/feature/sessions/forwards"
	"warren/mesh"
	"warren/node/caller"
	"warren/node/host"
	"warren/node/names"
	"warren/node/plan"
	"warren/node/view"
	"warren/session/forward"
)

// openForwards makes the table of the forwards that start from this machine.
func (ss *Sessions) openForwards() *forwards.Table {
	return forwards.New(forwards.Config{
		Opener: ss, As: caller.As, Network: ss.forwardNetwork(), File: ss.machine.Files.ForwardsPath(), Log: ss.machine.Log.With("part", "forwards"),
	})
}

func (ss *Sessions) forwardsPart() host.Part {
	return host.Part{Name: "forwards", Run: ss.forwards.Run, Apply: func(now view.Now, _ plan.Plan) error {
		_, revision := now.Log.Policy()
		ss.forwards.Apply(revision)
		return nil
	}}
}

// forwardNetwork is this machine's network without the ports that would take a
// forward for the node itself.
func (ss *Sessions) forwardNetwork() forward.Network {
	return forward.Network{
		InOverlay: func(a netip.Addr) bool {
			inRange := slices.ContainsFunc(ss.machine.Plan().Mesh.Routes, func(route netip.Prefix) bool { return route.Contains(a) })
			return inRange && ss.tunnel.Routed(a)
		},
		HostFiles:   ss.machine.Options.HostFiles,
		DialOverlay: ss.tunnel.Dial,
		Routed:      ss.tunnel.Routed,
		Resolve:     ss.resolveName,
		MeshPorts:   []uint16{mesh.PeerPort, mesh.SessionPort, mesh.GossipPort, mesh.MetricsPort},
		ConsolePort: ss.machine.Options.ConsolePort(),
	}
}

// resolveName puts IPv4 first: more servers listen there, and UDP gets no second try.
func (ss *Sessions) resolveName(name string) (addrs []netip.Addr, ours bool) {
	log := ss.machine.Shown()
	_, ours = names.Short(log, name)
	r, _ := names.Lookup(log, name)
	slices.Reverse(r.Addresses)
	return r.Addresses, ours
}
