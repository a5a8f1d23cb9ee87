package engine

import (
	"errors"
	"fmt"
	"slices"

	"tailscale.com/net/dns"
	"tailscale.com/tailcfg"
	"tailscale.com/wgengine"
	"tailscale.com/wgengine/router"
	"tailscale.com/wgengine/wgcfg"

	"warren/mesh/filter"
)

// The engine drives two parts of Tailscale's library: e.wg runs the WireGuard tunnels, and e.sock
// (magicsock) finds a path to each peer. A view is an immutable, indexed snapshot of a Config. This
// file compares the previous view with the next, and passes the differences to those parts.

// Apply converges the engine to cfg. It changes only the settings that differ from the running
// configuration, so it may be called any number of times. A part that cannot be applied, such as a
// peer with another peer's key, is skipped and reported; the rest still takes effect.
func (e *Engine) Apply(cfg Config) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return ErrClosed
	}

	cfg, configErr := normaliseConfig(cfg, e.WireGuardPublic(), e.opts.Loopback)
	errs := []error{configErr}
	prev := e.view.Load()
	next := newView(cfg, e.public, prev, prev.detours)
	if len(cfg.Forwarded) > 0 && !e.guard.isKernelMode {
		// A gateway without a TUN device forwards to its LANs through a userspace IP stack.
		errs = append(errs, e.guard.transit.ensureStack(e.guard.routeFromStack, e.opts.MTU))
	}

	// Replace the packet path's look-up tables first, so that a removed peer gets no further packet
	// while the rest of its state is torn down.
	e.view.Store(next)
	for id, p := range prev.byID {
		if q, ok := next.byID[id]; !ok || q.key != p.key {
			e.syncPeer(p.key) // WireGuard finds that the key is gone, and drops the peer
			e.tunnels.forgetPeer(p.key)
		}
	}

	rulesChanged, err := e.applyFilter(prev, next)
	errs = append(errs, err)
	errs = append(errs, e.applySelf(prev, next))
	e.applyRelays(prev, next)
	e.applyPeers(prev, next)
	if rulesChanged {
		// End the open connections that the new rules forbid. This comes last, so that no packet
		// that the old rules admitted is still on its way to the list of tracked connections.
		e.guard.flows.enforceRules(next.cfg.Filter)
		e.guard.transit.enforceRules(next.cfg.Filter)
	}

	e.endpoints.refresh()
	return errors.Join(errs...)
}

// applySelf applies this machine's own addresses and routes.
func (e *Engine) applySelf(prev, next *view) error {
	var errs []error
	if !prev.self.Equal(next.self) {
		e.wg.SetSelfNode(next.self)
	}

	// The mesh's IPv4 range is left out here: routeNetworks routes the parts that are in use.
	err := e.wg.Reconfig(
		&wgcfg.Config{PrivateKey: e.key, Addresses: next.cfg.Addresses},
		&router.Config{LocalAddrs: next.cfg.Addresses, Routes: slices.DeleteFunc(slices.Clone(next.cfg.Routes), isIPv4)},
		&dns.Config{},
	)
	if err != nil && !errors.Is(err, wgengine.ErrNoChanges) {
		errs = append(errs, fmt.Errorf("configure wireguard: %w", err))
	}

	errs = append(errs, e.routeNetworks(next))
	if !slices.Equal(prev.cfg.Addresses, next.cfg.Addresses) {
		errs = append(errs, e.stack.setAddresses(next.cfg.Addresses))
	}
	return errors.Join(errs...)
}

// applyPeers passes the peers to magicsock. Old peers are removed first, because keys may move
// between peers, and magicsock refuses a key that it still knows for another peer.
func (e *Engine) applyPeers(prev, next *view) {
	for id, p := range prev.byID {
		if q, ok := next.byID[id]; !ok || q.key != p.key {
			e.sock.RemovePeer(p.node.ID())
		}
	}

	// A change to this machine's own node is sent with all peers; otherwise they go one by one.
	selfChanged := !prev.self.Equal(next.self)
	if selfChanged {
		all := make([]tailcfg.NodeView, 0, len(next.byID))
		for _, p := range next.byID {
			all = append(all, p.node)
		}
		e.sock.SetNetworkMap(next.self, all)
	}

	for id, p := range next.byID {
		old, known := prev.byID[id]
		if old == p { // views share their unchanged peers
			continue
		}

		if !selfChanged {
			e.sock.UpsertPeer(p.node)
		}
		if known && old.Home != p.Home && e.hasSessionKeys(p.key) {
			// A connected peer has left its home relay, where it was reachable. That may be dead.
			e.checkVacatedRelay(old.Home)
		}
		switch {
		case known && old.key == p.key && old.Disco != p.Disco:
			// A new path discovery key means that the peer has restarted and lost its sessions.
			e.resetTunnel(p.key)
			e.tunnels.forgetPeer(p.key)
		case known && !slices.Equal(old.allowed, p.allowed):
			e.syncPeer(p.key)
		}
	}
}

// applyFilter installs the new packet rules, and reports whether they changed.
func (e *Engine) applyFilter(prev, next *view) (bool, error) {
	sameRules := prev.cfg.Filter != nil && prev.cfg.Filter.Equal(next.cfg.Filter)
	if sameRules && slices.Equal(prev.localDestinations(), next.localDestinations()) && prev.sameRelays(next) {
		return false, nil
	}

	// The new filter inherits the old filter's table of admitted flows, unless it may allow less.
	oldFilter := e.wg.GetFilter()
	if !next.cfg.Filter.Covers(prev.cfg.Filter) {
		oldFilter = nil
	}
	f, err := filter.Compile(next.cfg.Filter, next.localDestinations(), oldFilter, next.relayCapabilities()...)
	if err != nil {
		return false, fmt.Errorf("compile packet rules: %w", err)
	}

	e.wg.SetFilter(f)
	e.sock.SetFilter(f)
	return true, nil
}
