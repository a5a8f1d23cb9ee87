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

// sessionIdleTimeout is how long a client must be silent before its session is no longer worth
// protecting from replayed handshakes.
const sessionIdleTimeout = keepalive + 5*time.Second

// wireGuard is the wireguard-go device with its encrypted side (bind) and its plaintext side
// (link). It exists only while the port is open.
type wireGuard struct {
	device       *device.Device
	bind         *bind
	link         *link
	dns          *forwarder
	roster       func() *roster
	cancel       context.CancelFunc
	clientByPeer sync.Map // *device.Peer to *client

	peersMu sync.Mutex // serialises changes to the device's peers
}

func newWireGuard(ctx context.Context, cfg Config, socket *net.UDPConn, roster func() *roster) *wireGuard {
	w := &wireGuard{roster: roster}
	ctx, w.cancel = context.WithCancel(ctx)
	inbound := newWindow()
	outbound := newWindow()

	w.link = newLink(roster, inbound, outbound, func(c *client, packet []byte) {
		if !w.dns.interceptDNS(ctx, c, packet) {
			cfg.Forward(packet)
		}
	})
	w.dns = newForwarder(cfg, roster, w.link.sendToClient)
	w.bind = newBind(socket, PublicKey(cfg.Key), inbound, outbound)

	// The device's error log is discarded. It has a line for every failed send, which anybody with
	// a phone could cause.
	w.device = device.NewDevice(w.link, w.bind, &device.Logger{Verbosef: w.observeLog, Errorf: device.DiscardLogf})
	return w
}

func (w *wireGuard) start(gateway identity.NodeKey) error {
	if err := w.device.SetPrivateKey(device.NoisePrivateKey(privateKey(gateway).Bytes())); err != nil {
		return err
	}
	return w.device.Up()
}

func (w *wireGuard) close() {
	w.cancel()
	w.bind.socket.Close() // ends the device's reader, which its Close waits for
	w.peersMu.Lock()
	w.device.Close()
	w.peersMu.Unlock()
	w.dns.close()
}

// syncPeers makes the device's peers match the roster. It ends the sessions of clients that were
// removed or whose addresses have changed.
func (w *wireGuard) syncPeers() error {
	w.peersMu.Lock()
	defer w.peersMu.Unlock()

	want := w.roster().byKey
	for peer, value := range w.clientByPeer.Range {
		// Apply makes a new client value when a client changes, so comparing the pointers finds
		// both the removed and the changed clients.
		if c, _ := value.(*client); want[c.WireGuard] != c {
			w.device.RemovePeer(c.WireGuard)
			w.clientByPeer.Delete(peer)
		}
	}

	for key, c := range want {
		if w.device.LookupPeer(key) == nil {
			if err := w.addPeer(c); err != nil {
				return fmt.Errorf("add client %s: %w", c.ID.Short(), err)
			}
		}
	}
	return nil
}

func (w *wireGuard) addPeer(c *client) error {
	peer, err := w.device.NewPeer(c.WireGuard)
	if err != nil {
		return err
	}
	c.recordHandshake(time.Time{})
	w.clientByPeer.Store(peer, c) // before IpcSet starts the peer

	settings := fmt.Sprintf("public_key=%x\n", c.WireGuard)
	for _, a := range c.Addresses {
		settings += fmt.Sprintf("allowed_ip=%s\n", netip.PrefixFrom(a, a.BitLen()))
	}
	return w.device.IpcSet(settings)
}

// observeLog receives wireguard-go's verbose log, which is the only way to learn of handshakes and
// keepalives as they happen. The tests fail if a new version of the library rewords one of these
// messages.
func (w *wireGuard) observeLog(format string, args ...any) {
	if len(args) == 0 {
		return
	}
	// The messages of interest have the client's peer as their first argument.
	peer, _ := args[0].(*device.Peer)
	value, _ := w.clientByPeer.Load(peer)
	c, ok := value.(*client)
	if !ok {
		return
	}

	switch format {
	case "%v - Received handshake initiation":
		c.recordHandshake(time.Now())
	case "%v - Received handshake response":
		c.recordHandshake(time.Now())
		c.recordPacket()
	case "%v - Receiving keepalive packet":
		c.recordPacket()
	case "%v - ConsumeMessageInitiation: handshake replay @ %v":
		w.recoverFromReplay(peer, c)
	}
}

// recoverFromReplay is called when a client's handshake looks like a replay. It lets a client whose
// clock has jumped back connect again.
//
// WireGuard ignores an initiation whose timestamp is not the newest, so that a replay cannot
// disturb a session (section 5.1 of its paper). While packets still arrive from the client, the
// gateway therefore begins the next handshake itself, by its own clock. Once the client is silent,
// the gateway replaces the peer. That forgets the timestamp, as a restart would.
func (w *wireGuard) recoverFromReplay(peer *device.Peer, c *client) {
	if !c.isSilentFor(sessionIdleTimeout) {
		_ = peer.SendHandshakeInitiation(false) // sends at most every 5 s, and retries by itself
		return
	}

	w.peersMu.Lock()
	defer w.peersMu.Unlock()
	if _, current := w.clientByPeer.LoadAndDelete(peer); current {
		w.device.RemovePeer(c.WireGuard)
		_ = w.addPeer(c) // fails only if the device is closed
	}
}
