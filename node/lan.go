package node

import (
	"context"
	"net/netip"
	"slices"

	"warren/mesh/lan"
)

// discover finds peers in the networks this machine is in, and is found there.
// With --loopback nothing is called.
func (m *member) discover(ctx context.Context) error {
	if m.cfg.Up.Loopback {
		return nil
	}
	beacon, err := lan.New(lan.Config{
		Mesh: m.mesh, Own: m.facts, Changed: m.view.Facts().Watch, Take: m.view.Facts().Merge,
		Missing: m.lonely, Ours: m.overlay, Log: m.log,
	})
	if err != nil {
		return err
	}
	return beacon.Run(ctx)
}

// lonely reports whether no controller tells this machine where the others
// are. A controller with a leader is told.
func (m *member) lonely() bool {
	if r := m.replica.Load(); r != nil {
		_, led := r.store.Leader()
		return !led
	}
	for _, c := range m.controllerStates(context.Background()) {
		if c.Reachable && c.ID != m.key.ID() {
			return false
		}
	}
	return true
}

// overlay reports whether an address is this machine's own in the overlay.
func (m *member) overlay(a netip.Addr) bool {
	return slices.ContainsFunc(m.now().Mesh.Addresses, func(p netip.Prefix) bool { return p.Contains(a) })
}
