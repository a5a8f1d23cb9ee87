package node

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// announce states this machine's keys once and its endpoints whenever they
// change, into its own view and to the controllers.
func (m *member) announce(ctx context.Context) error {
	tunnel, err := m.files.EnsureTunnel()
	if err != nil {
		return err
	}
	wg, disco, err := tunnel.Keys()
	if err != nil {
		return err
	}
	// A restored controller does not know the counter that its members hold, so it counts on from the time.
	rescued := uint64(max(0, m.membership().Rescue.Time.UnixMilli()))
	held, ok := m.view.Facts().Keys(m.key.ID())
	if !ok || held.Counter < rescued || held.WireGuard != [32]byte(wg.PublicKey().Bytes()) || held.Disco != [32]byte(disco.PublicKey().Bytes()) {
		keys, err := identity.SignKeys(m.key, m.mesh, wg, disco, max(tunnel.Counter, held.Counter+1, rescued), time.Now())
		if err != nil {
			return err
		}
		if _, err := m.view.Facts().Merge(keys); err != nil {
			return fmt.Errorf("state own keys: %w", err)
		}
		m.gossip.Say(keys)
	}
	for again := false; ; {
		addresses, changed := m.engine.Endpoints()
		if where, news := m.where(addresses); news || again {
			s, err := where.Sign(m.key, m.mesh)
			if err != nil {
				return err
			}
			if _, err := m.view.Facts().Merge(s); err != nil {
				m.log.Warn("own endpoints were not accepted", "err", err)
			}
			m.gossip.Say(s)
			m.follower.news.Raise()
		}
		again = false
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-m.repeat:
			again = true
		}
	}
}

// announceAgain has the endpoints signed anew, although they have not changed.
func (m *member) announceAgain() {
	select {
	case m.repeat <- struct{}{}:
	default: // it is under way
	}
}

// where is what this machine states of its place, and whether that is news.
func (m *member) where(addresses []netip.AddrPort) (identity.Endpoints, bool) {
	held, ok := m.view.Facts().Endpoints(m.key.ID())
	now := time.Now()
	e := identity.Endpoints{
		Addresses: addresses, Public: m.cfg.Up.Public, Relay: m.services, Home: m.engine.Home(),
		Counter: m.run.Counter(held.Counter, now), Time: now,
	}
	same := ok && slices.Equal(held.Addresses, e.Addresses) && slices.Equal(held.Public, e.Public) &&
		held.Relay.Equal(e.Relay) && held.Home == e.Home
	return e, !same
}

// facts are what this machine states of itself.
func (m *member) facts() []*warrenv1.Statement { return m.view.Facts().Of(m.key.ID()) }
