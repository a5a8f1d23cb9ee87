package clients

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.zx2c4.com/wireguard/device"

	"warren/mesh/identity"
)

// forgetAfter is the silence after which a client has no session worth protecting.
const forgetAfter = keepalive + 5*time.Second

// wireGuard is the device with its two sides, for as long as the port is open.
type wireGuard struct {
	device  *device.Device
	bind    *bind
	link    *link
	dns     *forwarder
	roster  func() *roster
	cancel  context.CancelFunc
	clients sync.Map // *device.Peer to *client

	changing sync.Mutex // one change of the peers at a time
}

func newWireGuard(ctx context.Context, cfg Config, socket *net.UDPConn, roster func() *roster) *wireGuard {
	w := &wireGuard{roster: roster}
	ctx, w.cancel = context.WithCancel(ctx)
	inbound := newWindow()
	outbound := newWindow()
	w.link = newLink(roster, inbound, outbound, func(c *client, packet []byte) {
		if !w.dns.take(ctx, c, packet) {
			cfg.Forward(packet)
		}
	})
	w.dns = newForwarder(cfg, roster, w.link.deliver)
	w.bind = newBind(socket, PublicKey(cfg.Key), inbound, outbound)
	// Its errors have a line for every failed send, which anybody with a phone could cause.
	w.device = device.NewDevice(w.link, w.bind, &device.Logger{Verbosef: w.observe, Errorf: device.DiscardLogf})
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
	w.changing.Lock()
	w.device.Close()
	w.changing.Unlock()
	w.dns.close()
}

// followRoster makes the clients the device's peers. It ends the sessions of those that
// have gone or have other addresses.
func (w *wireGuard) followRoster() error {
	w.changing.Lock()
	defer w.changing.Unlock()
	want := w.roster().byKey
	for peer, value := range w.clients.Range {
		if c, _ := value.(*client); want[c.WireGuard] != c {
			w.device.RemovePeer(c.WireGuard)
			w.clients.Delete(peer)
		}
	}
	for key, c := range want {
		if w.device.LookupPeer(key) == nil {
			if err := w.add(c); err != nil {
				return fmt.Errorf("add client %s: %w", c.ID.Short(), err)
			}
		}
	}
	return nil
}

func (w *wireGuard) add(c *client) error {
	peer, err := w.device.NewPeer(c.WireGuard)
	if err != nil {
		return err
	}
	c.begin(time.Time{})
	w.clients.Store(peer, c) // before IpcSet starts it
	settings := fmt.Sprintf("public_key=%x\n", c.WireGuard)
	for _, a := range c.Addresses {
		settings += fmt.Sprintf("allowed_ip=%s\n", netip.PrefixFrom(a, a.BitLen()))
	}
	return w.device.IpcSet(settings)
}

// observe takes the library's log, the only way in which it tells of handshakes and
// keepalives as they happen. The tests fail if a new version words one of them otherwise.
func (w *wireGuard) observe(format string, args ...any) {
	if len(args) == 0 {
		return
	}
	peer, _ := args[0].(*device.Peer)
	value, _ := w.clients.Load(peer)
	c, ok := value.(*client)
	if !ok {
		return
	}
	switch format {
	case "%v - Received handshake initiation":
		c.begin(time.Now())
	case "%v - Received handshake response":
		c.begin(time.Now())
		c.heard()
	case "%v - Receiving keepalive packet":
		c.heard()
	case "%v - ConsumeMessageInitiation: handshake replay @ %v":
		w.replayed(peer, c)
	}
}

// replayed lets a client in whose clock has jumped back.
//
// WireGuard ignores an initiation whose timestamp is not the newest, so that a replay
// cannot disturb a session (section 5.1 of its paper). While the client is heard, the
// gateway therefore begins the next handshake itself, by its own clock. Once the
// client is silent, the timestamp is forgotten, as it would be in a restart.
func (w *wireGuard) replayed(peer *device.Peer, c *client) {
	if !c.silentFor(forgetAfter) {
		_ = peer.SendHandshakeInitiation(false) // at most every 5 s; it retries by itself
		return
	}
	w.changing.Lock()
	defer w.changing.Unlock()
	if _, current := w.clients.LoadAndDelete(peer); current {
		w.device.RemovePeer(c.WireGuard)
		_ = w.add(c) // fails only if the device is closed
	}
}
