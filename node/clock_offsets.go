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

// Memberships and grants end at fixed times, so a wrong clock does harm. This file checks this
// machine's clock against other machines' clocks, and against the timestamps in the trust log,
// which is the mesh's signed history of who is a member.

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
	addQuery := func(id identity.NodeID, query func(context.Context) (client.Time, error)) {
		d, _ := log.Device(id)
		results = append(results, api.Clock{Name: d.Name, Controller: log.IsController(id)})
		queries = append(queries, query)
	}

	for _, controller := range m.knownControllers() {
		addQuery(controller.Node, func(ctx context.Context) (client.Time, error) {
			return client.ControllerTime(ctx, m.proxy, m.key, controller.Node, controller.Addresses)
		})
	}

	peers := 0
	pingedPeers := m.host.Peers.Look(ctx)
	for _, p := range pingedPeers {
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
	for i, query := range queries {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, clockQueryTimeout)
			defer cancel()
			t, err := query(ctx)
			results[i].Offset = t.Offset
			results[i].Within = t.Within // the measurement's uncertainty
			results[i].Err = err
			return nil
		})
	}

	_ = g.Wait() // each error is in its result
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

// announceIfClockSuspect publishes a fresh timestamp, by signing this machine's endpoints again,
// when its clock may be wrong or has been corrected. Peers can then identify the wrong clock. If
// this machine's membership has expired, the timestamp is also the second opinion that a controller
// needs to rule out an error of its own clock.
func (m *member) announceIfClockSuspect() {
	lastAnnounced, ok := m.view.Facts().Endpoints(m.key.ID())
	if !ok || time.Since(lastAnnounced.Time).Abs() < time.Hour {
		return
	}

	// Misdated means that the last timestamp is in the future, or older than the membership.
	self, _ := m.view.Now().Log.Device(m.key.ID())
	if self.Expired(time.Now()) || presence.Misdated(self, lastAnnounced.Time) {
		m.announceAgain()
	}
}

// documentTime returns the time with which the Raft leader stamps a signed document, such as a job
// or an alert silence. Controllers delete the documents that have ended by that time, so it must
// not jump ahead. Members' renewals add to the trust log every month. A wall clock that is further
// ahead than that is therefore distrusted, and the last time that has certainly passed is used.
func (m *member) documentTime() time.Time {
	const maxLogAge = 35 * 24 * time.Hour
	certainlyPassed := m.retention.Earliest()
	if lastEntryTime := m.view.Now().Log.Signed(); lastEntryTime.After(certainlyPassed) {
		certainlyPassed = lastEntryTime
	}

	if time.Since(certainlyPassed) > maxLogAge {
		return certainlyPassed
	}
	return time.Now()
}

// newRetentionClock returns the clock by which old data is deleted. It regards a time well before
// the trust log's newest entry as implausible.
func (m *member) newRetentionClock() *steady.Clock {
	fitsLog := func(t time.Time) bool { return !policy.ClockOf(m.view.Now().Log, t).Behind() }
	return steady.New(steady.Config{File: m.cfg.Dir.Fleet("clock.json"), Now: time.Now, Plausible: fitsLog})
}
