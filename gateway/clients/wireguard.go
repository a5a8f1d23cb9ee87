package clients

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/tailscale/wireguard-go/device"

	"warren/mesh/identity"
)

// forgetAfter is the silence after which a client has no session worth protecting.
const forgetAfter = keepalive + 5*time.Second

// wireGuard is the device with its two sides, for as long as the port is open.
type wireGuard struct {
	device *device.Device
	bind   *bind
	link   *link
	dns    *forwarder
	roster func() *roster
	cancel context.CancelFunc
}

func newWireGuard(ctx context.Context, cfg Config, socket *net.UDPConn, roster func() *roster) *wireGuard {
	w := &wireGuard{roster: roster}
	ctx, w.cancel = context.WithCancel(ctx)
	outbound := newWindow()
	w.link = newLink(roster, outbound, func(c *client, packet []byte) {
		defer w.bind.inbound.leave(w.bind.inbound.reenter()) // the mesh may be slow to take it
		if q, ok := parseQuery(packet, roster().self); ok {
			w.dns.serve(ctx, c, q)
		} else {
			cfg.Forward(packet)
		}
	})
	w.dns = newForwarder(cfg, w.link.deliver)
	w.bind = newBind(socket, PublicKey(cfg.Key), roster, outbound, w.initiated)
	// Its log has a line for every failed send, which anybody with a phone could cause.
	w.device = device.NewDevice(w.link, w.bind, device.NewLogger(device.LogLevelSilent, ""))
	w.device.SetPeerLookupFunc(w.peer)
	w.device.SetSessionStateFunc(func(key device.NoisePublicKey, state device.PeerSessionState) {
		if c := roster().byKey[key]; c != nil {
			c.session.Store(state == device.PeerSessionEstablished)
		}
	})
	return w
}

func (w *wireGuard) up(gateway identity.NodeKey) error {
	if err := w.device.SetPrivateKey(device.NoisePrivateKey(privateKey(gateway).Bytes())); err != nil {
		return err
	}
	return w.device.Up()
}

func (w *wireGuard) close() {
	w.cancel()
	w.bind.socket.Close() // ends the device's reader, which its Close waits for
	w.device.Close()
	w.dns.wait()
}

// peer configures a client when it begins a handshake.
func (w *wireGuard) peer(key device.NoisePublicKey) (*device.NewPeerConfig, bool) {
	c := w.roster().byKey[key]
	if c == nil {
		return nil, false
	}
	peer := &device.NewPeerConfig{Endpoint: roaming{key: key}}
	for _, a := range c.Addresses {
		peer.AllowedIPs = append(peer.AllowedIPs, netip.PrefixFrom(a, a.BitLen()))
	}
	return peer, true
}

// removeChanged ends the sessions of clients that have gone or have other addresses.
func (w *wireGuard) removeChanged(before, next *roster) {
	w.device.RemoveMatchingPeers(func(key device.NoisePublicKey) bool { return before.byKey[key] != next.byKey[key] })
}

// initiated lets a client in whose clock has jumped back. It is called before an
// initiation in the client's name is verified.
//
// WireGuard ignores an initiation whose timestamp is not the newest, so that a replay
// cannot disturb a session (section 5.1 of its paper). While the client is heard, the
// gateway therefore begins the next handshake itself, by its own clock. Once the
// client is silent, the timestamp is forgotten, as it would be in a restart.
func (w *wireGuard) initiated(c *client) {
	if !c.unanswered.Swap(true) {
		return
	}
	if c.heardWithin(forgetAfter) {
		if peer, ok := w.device.LookupActivePeer(c.WireGuard); ok {
			_ = peer.SendHandshakeInitiation(false) // at most every 5 s; it retries by itself
		}
		return
	}
	now, last := time.Now(), c.forgotten.Load()
	if (last == nil || now.Sub(*last) >= forgetAfter) && c.forgotten.CompareAndSwap(last, &now) {
		w.device.RemovePeer(c.WireGuard)
	}
}
