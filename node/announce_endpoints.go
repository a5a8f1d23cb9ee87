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

// announceSelf publishes this machine's facts, the signed statements that tell peers how to reach
// it: its tunnel keys once, and its endpoints whenever they change. They go to its own view (its
// copy of the mesh's state), to gossip and to the controllers. Each fact has a counter, and a
// higher counter replaces a lower one.
func (m *member) announceSelf(ctx context.Context) error {
	tunnel, err := m.files.EnsureTunnel()
	if err != nil {
		return err
	}
	wg, disco, err := tunnel.Keys()
	if err != nil {
		return err
	}

	// A restored controller does not know the last counter that the members saw from it, so it
	// continues from the time of the restore.
	minCounter := uint64(max(0, m.membership().Rescue.Time.UnixMilli()))

	// Publish the WireGuard and path discovery (disco) keys, unless the stored fact has them.
	stored, ok := m.view.Facts().Keys(m.key.ID())
	isCurrent := ok && stored.Counter >= minCounter
	if !isCurrent || stored.WireGuard != [32]byte(wg.PublicKey().Bytes()) || stored.Disco != [32]byte(disco.PublicKey().Bytes()) {
		keys, err := identity.SignKeys(m.key, m.mesh, wg, disco, max(tunnel.Counter, stored.Counter+1, minCounter), time.Now())
		if err != nil {
			return err
		}
		if _, err := m.view.Facts().Merge(keys); err != nil {
			return fmt.Errorf("state own keys: %w", err)
		}
		m.gossip.Say(keys)
	}

	// Publish the endpoints, now and after each change.
	for forced := false; ; {
		addresses, changed := m.engine.Endpoints()
		if endpoints, differs := m.nextEndpoints(addresses); differs || forced {
			s, err := endpoints.Sign(m.key, m.mesh)
			if err != nil {
				return err
			}
			if _, err := m.view.Facts().Merge(s); err != nil {
				m.log.Warn("own endpoints were not accepted", "err", err)
			}
			m.gossip.Say(s)
			m.follower.factsChanged.Raise() // makes the follower send them to the controllers
		}

		forced = false
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-m.reannounce:
			forced = true
		}
	}
}

// announceAgain makes announceSelf sign and publish the endpoints even if they have not changed.
func (m *member) announceAgain() {
	select {
	case m.reannounce <- struct{}{}:
	default: // a request is already pending
	}
}

// nextEndpoints returns the endpoints to announce, and whether they differ from the last ones.
func (m *member) nextEndpoints(addresses []netip.AddrPort) (identity.Endpoints, bool) {
	stored, ok := m.view.Facts().Endpoints(m.key.ID())
	now := time.Now()
	e := identity.Endpoints{
		Addresses: addresses, Public: m.cfg.Up.Public, Relay: m.relayService, Home: m.engine.Home(),
		Counter: m.runID.Counter(stored.Counter, now), Time: now,
	}

	same := ok && slices.Equal(stored.Addresses, e.Addresses) && slices.Equal(stored.Public, e.Public) &&
		stored.Relay.Equal(e.Relay) && stored.Home == e.Home
	return e, !same
}

// ownFacts returns this machine's signed statements of its keys and endpoints.
func (m *member) ownFacts() []*warrenv1.Statement { return m.view.Facts().Of(m.key.ID()) }
