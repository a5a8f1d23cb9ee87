package node

import (
	"context"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/consensus/policy"
	"warren/internal/steady"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/client"
	"warren/node/presence"
)

const (
	// clockQueryTimeout limits one request for another machine's time.
	clockQueryTimeout = 2 * time.Second
	// clockPeers is how many peers are asked beside the controllers.
	clockPeers = 4
)

// queryClocks measures the clock offsets of the controllers, over their node ports, and of a few
// peers, over the overlay.
func (m *member) queryClocks(ctx context.Context) []api.Clock {
	var results []api.Clock
	var queries []func(context.Context) (client.Time, error)
	log := m.view.Now().Log
	addQuery := func(id identity.NodeID, f func(context.Context) (client.Time, error)) {
		d, _ := log.Device(id)
		results = append(results, api.Clock{Name: d.Name, Controller: log.IsController(id)})
		queries = append(queries, f)
	}

	for _, controller := range m.knownControllers() {
		addQuery(controller.Node, func(ctx context.Context) (client.Time, error) {
			return client.ControllerTime(ctx, m.proxy, m.key, controller.Node, controller.Addresses)
		})
	}

	peers := 0
	for _, p := range m.host.Peers.Look(ctx) {
		if !p.Online || log.IsController(p.ID) || peers == clockPeers {
			continue
		}
		peers++
		at := netip.AddrPortFrom(m.mesh.Address(p.ID), mesh.PeerPort)
		addQuery(p.ID, func(ctx context.Context) (client.Time, error) {
			return client.PeerTime(ctx, func(ctx context.Context) (net.Conn, error) { return m.engine.Dial(ctx, "tcp", at) })
		})
	}

	var g errgroup.Group
	for i, f := range queries {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, clockQueryTimeout)
			defer cancel()
			t, err := f(ctx)
			results[i].Offset = t.Offset
			results[i].Within = t.Within
			results[i].Err = err
			return nil
		})
	}

	_ = g.Wait()
	return results
}

// controllerOffset returns how far the clock of the first controller that responds is ahead of this
// machine's. It returns zero on a controller, and if none responds.
func (m *member) controllerOffset(ctx context.Context) time.Duration {
	if m.isController() {
		return 0
	}

	for _, controller := range m.knownControllers() {
		callCtx, cancel := context.WithTimeout(ctx, clockQueryTimeout)
		remote, err := client.ControllerTime(callCtx, m.proxy, m.key, controller.Node, controller.Addresses)
		cancel()
		if err == nil {
			return remote.Offset
		}
	}
	return 0
}

// announceIfClockSuspect signs this machine's endpoints again when its clock may be wrong or has
// been corrected. The statement's timestamp lets peers identify the wrong clock. It also shows a
// controller that an expiry is not caused by the controller's own clock; see view.Cache.Unready.
func (m *member) announceIfClockSuspect() {
	stated, ok := m.view.Facts().Endpoints(m.key.ID())
	if !ok || time.Since(stated.Time).Abs() < time.Hour {
		return
	}

	if self, _ := m.view.Now().Log.Device(m.key.ID()); self.Expired(time.Now()) || presence.Misdated(self, stated.Time) {
		m.announceAgain()
	}
}

// documentTime returns the time with which a leader stamps a document. All controllers drop ended
// jobs and silences by that time. Members renew their records every month, so a clock that is
// further ahead of the trust log has jumped, and is not used until something has been signed with
// its time.
func (m *member) documentTime() time.Time {
	const longestSilence = 35 * 24 * time.Hour
	known := m.retention.Earliest()
	if signed := m.view.Now().Log.Signed(); signed.After(known) {
		known = signed
	}

	if time.Since(known) > longestSilence {
		return known
	}
	return time.Now()
}

// newRetentionClock returns the clock by which old data is deleted.
func (m *member) newRetentionClock() *steady.Clock {
	fitsLog := func(t time.Time) bool { return !policy.ClockOf(m.view.Now().Log, t).Behind() }
	return steady.New(steady.Config{File: m.cfg.Dir.Fleet("clock.json"), Now: time.Now, Plausible: fitsLog})
}
