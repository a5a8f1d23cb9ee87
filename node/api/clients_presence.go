package api

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/mesh/engine"
	"warren/mesh/identity"
	"warren/node/fault"
)

const (
	// reportWait is how long gateways have to tell of their clients.
	reportWait = 2 * time.Second
	// reportFresh is how long lists of devices reuse what they told.
	reportFresh = time.Second
)

// clientReports has an entry for each client whose gateway has answered; nil where the
// gateway does not serve it.
type clientReports map[identity.NodeID]*gatewayv1.ClientTunnel

// reportsOn asks the gateways of some clients. Each is believed about its own only.
func (m *Member) reportsOn(ctx context.Context, clients []trust.Device) clientReports {
	byGateway := map[identity.NodeID][]identity.NodeID{}
	for _, d := range clients {
		byGateway[d.Client.Gateway] = append(byGateway[d.Client.Gateway], d.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	out := clientReports{}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(lookAtOnce)
	for id, own := range byGateway {
		g.Go(func() error {
			gateway, _ := m.log().Device(id)
			tunnels, err := m.clientTunnels(ctx, gateway, nil)
			if err != nil {
				return err
			}
			told := map[string]*gatewayv1.ClientTunnel{}
			for _, t := range tunnels {
				told[string(t.GetClient())] = t
			}
			mu.Lock()
			defer mu.Unlock()
			for _, client := range own {
				out[client] = told[string(client[:])]
			}
			return nil
		})
	}
	_ = g.Wait() // a gateway that fails leaves its clients unknown
	return out
}

// clientPresence is what gateways said when somebody last listed devices.
type clientPresence struct {
	reports atomic.Pointer[clientReports]

	looking sync.Mutex // one look at a time; guards the following
	at      time.Time
	log     *trust.Log
}

func (p *clientPresence) last() clientReports {
	if reports := p.reports.Load(); reports != nil {
		return *reports
	}
	return nil
}

// lookAtClients refreshes that. It does not wait for gateways that are known to be offline.
func (m *Member) lookAtClients(ctx context.Context) {
	p, log := &m.clientPresence, m.log()
	p.looking.Lock()
	defer p.looking.Unlock()
	if log == p.log && time.Since(p.at) < reportFresh {
		return
	}
	heard := m.heard()
	reports := m.reportsOn(context.WithoutCancel(ctx), slices.DeleteFunc(clientsIn(log), func(d trust.Device) bool {
		gateway := heard[d.Client.Gateway]
		return !gateway.Online && !gateway.Since.IsZero()
	}))
	p.reports.Store(&reports)
	p.at, p.log = time.Now(), log
}

// lookAtAll is Presence.Look, and refreshes what is known of clients.
func (m *Member) lookAtAll(ctx context.Context) []Path {
	m.lookAtClients(ctx)
	return m.Presence.Look(ctx)
}

// lookFirst asks for what a list of devices needs and gossip does not bring.
func (m *Member) lookFirst(ctx context.Context) {
	m.Presence.first(ctx)
	m.lookAtClients(ctx)
}

func (s sight) clientState(d trust.Device) string {
	_, answered := s.clients[d.ID]
	_, meets := s.meets[d.Client.Gateway]
	switch {
	case clientExpired(d):
		return stateExpired
	case answered:
		return stateOffline
	case !meets && d.Client.Gateway != s.run.Self:
		return stateNoAccess
	}
	return stateUnknown
}

// pingClient sends echo requests until one is answered or ctx ends. The path is the
// one to the client's gateway.
func (m *Member) pingClient(ctx context.Context, d trust.Device) (Path, error) {
	if clientExpired(d) {
		return Path{}, fault.New(fault.Denied, "client %q has expired", d.Name).Try("warren gateway clients set %s --expires 30d", d.Name)
	}
	gateway, _ := m.log().Device(d.Client.Gateway)
	silent := Path{ID: d.ID, Reason: "its gateway " + gateway.Name + " does not answer", Said: fault.Said{Code: fault.ClientGatewaySilent, Args: []string{gateway.Name}}}
	path := Path{Online: true, Pong: engine.Pong{Kind: engine.KindLAN}}
	if gateway.ID != m.Self {
		peer, err := m.peer(ctx, gateway)
		if !gateway.Revoked && (fault.KindOf(err) == fault.Denied || err == nil && !slices.Contains(peer.AllowedIPs, netip.PrefixFrom(d.IPv4, 32))) {
			return Path{}, m.notMet(d)
		}
		if path, _ = m.reach(ctx, gateway); !path.Online {
			return silent, nil
		}
	}
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, pingLimit/3)
		rtt, err := m.Engine.Echo(attempt, d.IPv4)
		if err == nil {
			cancel()
			path.ID, path.Pong.Via, path.Pong.RTT = d.ID, gateway.Name, rtt
			return path, nil
		}
		<-attempt.Done()
		cancel()
	}
	silent.Reason, silent.Said.Code = "no answer through its gateway "+gateway.Name, fault.ClientSilent
	return silent, nil
}
