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

// reportFresh is how long lists of devices reuse what gateways told.
const reportFresh = time.Second

// ClientReports has an entry for each client whose gateway has answered; nil where the
// gateway does not serve it.
type ClientReports map[identity.NodeID]*gatewayv1.ClientTunnel

// clientPresence is what gateways said when somebody last listed devices.
type clientPresence struct {
	reports atomic.Pointer[ClientReports]

	looking sync.Mutex // one look at a time; guards the following
	at      time.Time
	log     *trust.Log
}

func (p *clientPresence) last() ClientReports {
	if reports := p.reports.Load(); reports != nil {
		return *reports
	}
	return nil
}

// lookAtClients refreshes that. It does not wait for gateways that are known to be offline.
func (t *Tracker) lookAtClients(ctx context.Context) {
	p, log := &t.clients, t.cfg.View.Now().Log
	p.looking.Lock()
	defer p.looking.Unlock()
	if t.cfg.AskGateways == nil || log == p.log && time.Since(p.at) < reportFresh {
		return
	}
	heard := t.Heard()
	reports := t.cfg.AskGateways(context.WithoutCancel(ctx), slices.DeleteFunc(ClientsIn(log), func(d trust.Device) bool {
		gateway := heard[d.Client.Gateway]
		return !gateway.Online && !gateway.Since.IsZero()
	}))
	p.reports.Store(&reports)
	p.at = time.Now()
	p.log = log
}

// LookAtAll is Look, and refreshes what is known of clients.
func (t *Tracker) LookAtAll(ctx context.Context) []Path {
	t.lookAtClients(ctx)
	return t.Look(ctx)
}

// LookFirst asks for what a list of devices needs and gossip does not bring.
func (t *Tracker) LookFirst(ctx context.Context) {
	t.first(ctx)
	t.lookAtClients(ctx)
}

func (s Sight) clientState(d trust.Device) string {
	_, answered := s.clients[d.ID]
	switch {
	case ClientExpired(d):
		return StateExpired
	case answered:
		return StateOffline
	case !s.Meets(d.Client.Gateway):
		return StateNoAccess
	}
	return StateUnknown
}

// ClientsIn are the clients that are not revoked, by name.
func ClientsIn(log trust.Records) (out []trust.Device) {
	for d := range log.Devices() {
		if d.Client != nil && !d.Revoked {
			out = append(out, d)
		}
	}
	return out
}

// ClientExpired tells that the time of a stock WireGuard client is up.
func ClientExpired(d trust.Device) bool {
	return !d.Client.Expires.IsZero() && !time.Now().Before(d.Client.Expires) || RecordLapsed(d)
}

// RecordLapsed tells that it is too late to renew a record.
func RecordLapsed(d trust.Device) bool {
	return !d.NotAfter.IsZero() && time.Since(d.NotAfter) > trust.RenewalGrace
}
