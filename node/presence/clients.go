package presence

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A client in this file is a phone or router with a stock WireGuard app; its record has Client set.
// It does not run warren and takes no part in gossip, so only the gateway at which its tunnel ends
// knows whether it is online. The Tracker asks the gateways on demand, and caches their reports.

// reportLifetime is how long device lists reuse the gateways' reports.
const reportLifetime = time.Second

// ClientReports has an entry for each client whose gateway has responded. The entry is nil if the
// gateway does not serve the client.
type ClientReports map[identity.NodeID]*gatewayv1.ClientTunnel

// clientPresence caches the gateways' reports from when devices were last listed.
type clientPresence struct {
	reports atomic.Pointer[ClientReports]

	refreshMu   sync.Mutex // serialises refreshes; guards the following
	refreshedAt time.Time
	log         *trust.Log // the trust log at that time; a newer one may list other clients
}

func (p *clientPresence) lastReports() ClientReports {
	if reports := p.reports.Load(); reports != nil {
		return *reports
	}
	return nil
}

// refreshClients refreshes the cached reports if they are stale. It does not wait for gateways that
// are known to be offline.
func (t *Tracker) refreshClients(ctx context.Context) {
	cache := &t.clients
	log := t.cfg.View.Now().Log
	cache.refreshMu.Lock()
	defer cache.refreshMu.Unlock()

	isFresh := log == cache.log && time.Since(cache.refreshedAt) < reportLifetime
	if t.cfg.AskGateways == nil || isFresh {
		return
	}

	gossipByID := t.Heard()
	hasOfflineGateway := func(d trust.Device) bool {
		gateway := gossipByID[d.Client.Gateway]
		return !gateway.Online && !gateway.Since.IsZero() // a zero Since means no news either way
	}
	reports := t.cfg.AskGateways(context.WithoutCancel(ctx), slices.DeleteFunc(ClientsIn(log), hasOfflineGateway))

	cache.reports.Store(&reports)
	cache.refreshedAt = time.Now()
	cache.log = log
}

// LookAtAll refreshes the reports about clients, pings the peers, and returns the paths to them.
func (t *Tracker) LookAtAll(ctx context.Context) []Path {
	t.refreshClients(ctx)
	return t.Look(ctx)
}

// LookFirst fetches what a device list needs beyond gossip: the first round of pings, and the
// reports about clients.
func (t *Tracker) LookFirst(ctx context.Context) {
	t.ensureFirstRound(ctx)
	t.refreshClients(ctx)
}

// clientState returns the state of a client that is not online in the snapshot s.
func (s Sight) clientState(d trust.Device) string {
	_, gatewayResponded := s.clients[d.ID]
	switch {
	case ClientExpired(d):
		return StateExpired
	case gatewayResponded:
		return StateOffline
	case !s.Meets(d.Client.Gateway): // the policy does not let this machine ask the gateway
		return StateNoAccess
	}
	return StateUnknown
}

// ClientsIn returns the clients that are not revoked, sorted by name.
func ClientsIn(log trust.Records) (out []trust.Device) {
	for d := range log.Devices() {
		if d.Client != nil && !d.Revoked {
			out = append(out, d)
		}
	}
	return out
}

// ClientExpired reports whether a stock WireGuard client or its record has expired.
func ClientExpired(d trust.Device) bool {
	hasExpired := !d.Client.Expires.IsZero() && !time.Now().Before(d.Client.Expires)
	return hasExpired || RecordLapsed(d)
}

// RecordLapsed reports whether it is too late to renew a device's record.
func RecordLapsed(d trust.Device) bool {
	return !d.NotAfter.IsZero() && time.Since(d.NotAfter) > trust.RenewalGrace
}
