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
	// clockWait bounds one question for the time.
	clockWait = 2 * time.Second
	// clockPeers is how many peers are asked beside the controllers.
	clockPeers = 4
)

// clocks asks the controllers on their node port, and some peers in the
// overlay, for the time.
func (m *member) clocks(ctx context.Context) []api.Clock {
	var asked []api.Clock
	var how []func(context.Context) (client.Time, error)
	log := m.view.Now().Log
	ask := func(id identity.NodeID, f func(context.Context) (client.Time, error)) {
		d, _ := log.Device(id)
		asked = append(asked, api.Clock{Name: d.Name, Controller: log.IsController(id)})
		how = append(how, f)
	}
	for _, controller := range m.knownControllers() {
		ask(controller.Node, func(ctx context.Context) (client.Time, error) {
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
		ask(p.ID, func(ctx context.Context) (client.Time, error) {
			return client.PeerTime(ctx, func(ctx context.Context) (net.Conn, error) { return m.engine.Dial(ctx, "tcp", at) })
		})
	}
	var g errgroup.Group
	for i, f := range how {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, clockWait)
			defer cancel()
			t, err := f(ctx)
			asked[i].Offset = t.Offset
			asked[i].Within = t.Within
			asked[i].Err = err
			return nil
		})
	}
	_ = g.Wait()
	return asked
}

// controllerOffset is how much later it is on the first controller that answers, or zero.
func (m *member) controllerOffset(ctx context.Context) time.Duration {
	if m.isController() {
		return 0
	}
	for _, controller := range m.knownControllers() {
		asking, cancel := context.WithTimeout(ctx, clockWait)
		there, err := client.ControllerTime(asking, m.proxy, m.key, controller.Node, controller.Addresses)
		cancel()
		if err == nil {
			return there.Offset
		}
	}
	return 0
}

// restateTime signs this machine's endpoints anew when its clock may be wrong, or has been corrected.
// Their time lets peers name that clock. It also shows a controller that an expiry does not come from
// its own clock; see view.Cache.Unready.
func (m *member) restateTime() {
	stated, ok := m.view.Facts().Endpoints(m.key.ID())
	if !ok || time.Since(stated.Time).Abs() < time.Hour {
		return
	}
	if self, _ := m.view.Now().Log.Device(m.key.ID()); self.Expired(time.Now()) || presence.Misdated(self, stated.Time) {
		m.announceAgain()
	}
}

// documentTime is the time that a leader gives a document, and by which all controllers drop ended jobs
// and silences. Members renew themselves every month, so a clock that has jumped further beyond the
// trust log is not used until something is signed by it.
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

func (m *member) newRetentionClock() *steady.Clock {
	fitsLog := func(t time.Time) bool { return !policy.ClockOf(m.view.Now().Log, t).Behind() }
	return steady.New(steady.Config{File: m.cfg.Dir.Fleet("clock.json"), Now: time.Now, Plausible: fitsLog})
}
