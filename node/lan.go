package node

import (
	"context"
	"net/netip"
	"slices"

	"warren/mesh/lan"
)

// runLANDiscovery finds peers on this machine's local networks, and announces this machine there.
// It does nothing with --loopback.
func (m *member) runLANDiscovery(ctx context.Context) error {
	if m.cfg.Up.Loopback {
		return nil
	}

	// Beacons carry facts: a machine's signed statements of its keys and endpoints.
	beacon, err := lan.New(lan.Config{
		Mesh: m.mesh, Own: m.ownFacts, Changed: m.view.Facts().Watch, Take: m.view.Facts().Merge,
		Missing: m.lacksController, Ours: m.isOverlayAddress, Log: m.log,
	})
	if err != nil {
		return err
	}
	return beacon.Run(ctx)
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
