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

// newForwardTable creates the table of the forwards that start from this machine.
func (ss *Sessions) newForwardTable() *forwards.Table {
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

// forwardNetwork returns this machine's network as forwards may use it. The mesh's ports and the
// console's port are blocked, because they would mistake a forward for the node itself.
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

// resolveName looks up a name in the mesh's own zone. It puts IPv4 addresses first, because more
// servers listen there and UDP cannot fall back to a second address.
func (ss *Sessions) resolveName(name string) (addrs []netip.Addr, isMeshName bool) {
	log := ss.machine.Shown()
	_, isMeshName = names.Short(log, name)
	r, _ := names.Lookup(log, name)
	slices.Reverse(r.Addresses)
	return r.Addresses, isMeshName
}
