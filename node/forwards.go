package node

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"warren/feature/sessions/forwards"
	"warren/mesh"
	"warren/node/api"
	"warren/node/names"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/view"
	"warren/session/forward"
)

// openForwards makes the table of the forwards that start from this machine.
func (m *member) openForwards() *forwards.Table {
	return forwards.New(forwards.Config{
		Opener: m.local(), As: api.As, Network: m.forwardNetwork(), File: m.files.ForwardsPath(), Log: m.log.With("part", "forwards"),
	})
}

func (m *member) forwardsPart() part {
	return part{name: "forwards", run: m.forwards.Run, apply: func(now view.Now, _ plan.Plan) error {
		_, revision := now.Log.Policy()
		m.forwards.Apply(revision)
		return nil
	}}
}

// forwardNetwork is this machine's network without the ports that would take a
// forward for the node itself.
func (m *member) forwardNetwork() forward.Network {
	_, digits, _ := net.SplitHostPort(cmp.Or(m.cfg.Up.Console, platform.DefaultConsole))
	console, _ := strconv.ParseUint(digits, 10, 16) // checked when the console was made
	return forward.Network{
		InOverlay: func(a netip.Addr) bool {
			return slices.ContainsFunc(m.now().Mesh.Routes, func(route netip.Prefix) bool { return route.Contains(a) })
		},
		DialOverlay: m.engine.Dial,
		Routed:      m.engine.Routed,
		Resolve:     m.resolveName,
		MeshPorts:   []uint16{mesh.PeerPort, mesh.SessionPort, mesh.GossipPort, metricsPort},
		ConsolePort: uint16(console),
	}
}

// resolveName puts IPv4 first: more servers listen there, and UDP gets no second try.
func (m *member) resolveName(name string) (addrs []netip.Addr, ours bool) {
	log := m.view.Now().Log
	_, ours = names.Short(log, name)
	r, _ := names.Lookup(log, name)
	slices.Reverse(r.Addresses)
	return r.Addresses, ours
}
