package api

import (
	"context"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/engine"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
)

// Peers lists this machine's peers with their paths and traffic. It implements NodeService.
func (s nodeService) Peers(ctx context.Context, _ *warrenv1.PeersRequest) (*warrenv1.PeersResponse, error) {
	m := memberOf(ctx)
	counts := map[identity.NodeID]engine.PeerStatus{}
	paths := m.Peers.Look(ctx) // pings the peers
	gossiped := m.Peers.Heard()
	for _, p := range m.Engine.Peers() {
		counts[p.ID] = p
	}

	log := m.visibleLog()
	out := &warrenv1.PeersResponse{}
	for _, p := range paths {
		d, ok := log.Device(p.ID)
		if !ok {
			continue
		}
		peer := m.describePeer(log, d, p, gossiped[p.ID])
		peer.RxBytes = counts[p.ID].RxBytes
		peer.TxBytes = counts[p.ID].TxBytes
		out.Peers = append(out.Peers, peer)
	}

	slices.SortStableFunc(out.Peers, func(a, b *warrenv1.Peer) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out, nil
}

// describePeer returns a peer's current state, without its traffic counters. It combines the result
// of a ping, p, with the peer's state according to gossip.
func (m *Member) describePeer(log trust.Shown, d trust.Device, p presence.Path, gossiped gossip.Member) *warrenv1.Peer {
	online, since := presence.Online(p, gossiped)
	wasPinged := p.Asked() // a ping is skipped if it would have to open a tunnel
	isKnownOffline := !online && since != 0
	if !wasPinged && isKnownOffline {
		p.Reason = "it is offline"
		p.Said = fault.Said{Code: fault.PeerOffline} // the same reason, for the console to translate
	}
	return &warrenv1.Peer{
		Id: d.ID.String(), Name: d.Name, Role: d.Role(), Addresses: directory.Addresses(log, d), Online: online, Since: since, Path: p.Wire(),
		Asleep: !online && gossiped.Asleep(),
	}
}

// Ping probes a device, and streams the results. Two kinds of devices run no warren, and are probed
// through their gateway: hosts in a site's LAN, and stock WireGuard clients. It implements
// NodeService.
func (s nodeService) Ping(ctx context.Context, req *warrenv1.PingRequest, stream warrenv1connect.NodeServicePingServerStream) error {
	m := memberOf(ctx)
	ctx, cancel := context.WithTimeout(ctx, presence.PingLimit)
	defer cancel()

	gateways := s.local.Features.Gateways()
	if h, _ := m.Devices.Host(req.GetDevice()); h != nil && gateways != nil {
		return gateways.PingHost(ctx, h, req.GetCount(), stream.Send)
	}

	d, err := m.Devices.Live(req.GetDevice()) // fails for a revoked or removed machine
	if err != nil {
		return err
	}
	if d.ID == m.Self {
		return stream.Send(&warrenv1.PingResponse{
			Device: d.Name, Ok: true, Path: &warrenv1.Path{Kind: string(mesh.PathLAN), Endpoint: "this machine"},
		})
	}

	ping := m.Peers.Reach
	if isStockClient := d.Client != nil; isStockClient && gateways != nil {
		ping = gateways.PingClient
	}
	for i := range max(1, min(req.GetCount(), 100)) {
		if i > 0 {
			if !retry.Pause(ctx, 200*time.Millisecond) {
				return nil
			}
		}

		p, err := ping(ctx, d)
		if fault.KindOf(err) == fault.Unavailable { // a result to show, not a failure of the call
			p = presence.Path{ID: d.ID, Reason: presence.NotUp, Said: fault.Said{Code: fault.NotUp}}
		} else if err != nil {
			return err
		}

		if err := stream.Send(&warrenv1.PingResponse{
			Device: d.Name, Ok: p.Online, Path: p.Wire(), RttMs: presence.Milliseconds(p.Pong.RTT),
		}); err != nil {
			return err
		}
		if !p.Online {
			return nil
		}
	}
	return nil
}
