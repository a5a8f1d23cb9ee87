package node

import (
	"context"
	"net/netip"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/mesh/lan"
	"warren/node/directory"
)

// runLANDiscovery finds peers on this machine's local networks, and announces this machine there.
// It does nothing with --loopback.
func (m *member) runLANDiscovery(ctx context.Context) error {
	if m.cfg.Up.Loopback {
		return nil
	}

	// Beacons carry facts: a machine's signed statements of its keys and endpoints.
	beacon, err := lan.New(lan.Config{
		Mesh: m.mesh, Self: m.key.ID(), Own: m.ownFacts, Changed: m.view.Facts().Watch, Take: m.view.Facts().Merge,
		Missing: m.lacksController, Ours: m.isOverlayAddress, Neighbours: m.neighbourAddresses, PunchHole: m.engine.PunchHole, Log: m.log,
	})
	if err != nil {
		return err
	}

	m.beacon.Store(beacon)
	defer m.beacon.Store(nil)
	return beacon.Run(ctx)
}

// localNetwork implements host.LAN.
type localNetwork struct{ node *member }

func (l localNetwork) Ask(ctx context.Context, q lan.Query) []*warrenv1.Statement {
	if beacon := l.node.beacon.Load(); beacon != nil {
		return beacon.Ask(ctx, q)
	}
	return nil
}

func (l localNetwork) OnLink(endpoints []netip.AddrPort) []netip.AddrPort {
	isUsable := netip.Addr.IsGlobalUnicast // private addresses too
	if l.node.cfg.Up.Loopback {
		isUsable = netip.Addr.IsLoopback
	}

	own, _ := l.node.engine.Endpoints() // two hosts often have the same address on a container bridge
	return slices.DeleteFunc(slices.Clone(endpoints), func(e netip.AddrPort) bool {
		return !isUsable(e.Addr()) || l.node.engine.PathKind(e) != mesh.PathLAN || slices.Contains(own, e)
	})
}

// maxNeighbours bounds for how many members a machine that is cut off opens its firewall.
const maxNeighbours = 64

// neighbourAddresses returns an address in this LAN for each member that may rescue this machine.
func (m *member) neighbourAddresses() (out []netip.Addr) {
	log := m.view.Now().Log
	if log == nil {
		return nil
	}
	self, _ := log.Device(m.key.ID())

	var known []identity.NodeID
	for _, s := range m.view.Facts().All() {
		known = append(known, mesh.Subject(s))
	}
	for _, id := range mesh.Sorted(known) {
		stated, _ := m.view.Facts().Endpoints(id)
		onLink := localNetwork{m}.OnLink(stated.Addresses)
		if len(onLink) == 0 || len(out) == maxNeighbours {
			continue
		}
		if other, ok := log.Device(id); ok && directory.CheckNeighbours(self, other) == nil {
			out = append(out, onLink[0].Addr())
		}
	}
	return out
}

// lacksController reports whether this machine has no controller from which to learn its peers'
// addresses. For a controller, that means that it knows no leader.
func (m *member) lacksController() bool {
	if r := m.replica.Load(); r != nil {
		_, hasLeader := r.store.Leader()
		return !hasLeader
	}

	for _, c := range m.controllerStates(context.Background()) {
		if c.Reachable && c.ID != m.key.ID() {
			return false
		}
	}
	return true
}

// isOverlayAddress reports whether a is one of this machine's own addresses in the overlay.
func (m *member) isOverlayAddress(a netip.Addr) bool {
	return slices.ContainsFunc(m.currentPlan().Mesh.Addresses, func(p netip.Prefix) bool { return p.Contains(a) })
}
