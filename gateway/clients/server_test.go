package clients

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/device"

	"warren/gateway"
	"warren/gateway/clients/clientstest"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

var (
	self4, self6 = netip.MustParseAddr("10.99.0.1"), netip.MustParseAddr("fd99::1")
	self         = []netip.Prefix{netip.PrefixFrom(self6, 128), netip.PrefixFrom(self4, 32)}
	member       = netip.MustParseAddr("10.99.0.2")
)

// moment is how long an attempt takes that is repeated, or is meant to fail.
const moment = 200 * time.Millisecond

// rig is a running Server whose mesh is a channel.
type rig struct {
	*Server
	t         *testing.T
	clients   []gateway.Client
	forwarded chan []byte
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func gatewayKey() identity.NodeKey {
	key, _ := identity.NodeKeyFromSeed(bytes.Repeat([]byte{7}, 32))
	return key
}

func onLoopback() (*net.UDPConn, error) {
	return net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
}

func start(t *testing.T, cfg Config) *rig {
	r := &rig{t: t, forwarded: make(chan []byte, 1000)}
	cfg.Key = gatewayKey()
	if cfg.Forward == nil {
		cfg.Forward = func(packet []byte) { r.forwarded <- bytes.Clone(packet) }
	}
	if cfg.Listen == nil {
		cfg.Listen = onLoopback
	}
	r.Server = New(cfg)
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		waittest.Until(t, "WireGuard's goroutines have ended", func() bool {
			stacks := make([]byte, 1<<20)
			return !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("zx2c4.com/wireguard")) && !bytes.Contains(stacks, []byte("gvisor.dev"))
		})
	})
	return r
}

// add returns the profile of a new client that dials the gateway at host.
func (r *rig) add(host string) Profile {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	must(r.t, err)
	n := byte(len(r.clients) + 1)
	c := gateway.Client{
		ID: identity.NodeID{n}, WireGuard: [32]byte(key.PublicKey().Bytes()),
		Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 99, 1, n}), netip.AddrFrom16([16]byte{0xfd, 0x99, 14: 1, n})},
	}
	r.clients = append(r.clients, c)
	r.Apply(r.clients, self)
	port, err := r.Reserve(r.t.Context())
	must(r.t, err)
	return Profile{
		PrivateKey: key, Addresses: c.Addresses, Gateway: PublicKey(gatewayKey()),
		Endpoint:   netip.AddrPortFrom(netip.MustParseAddr(host), port).String(),
		AllowedIPs: []netip.Prefix{netip.MustParsePrefix("10.99.0.0/16"), netip.MustParsePrefix("fd99::/48")},
	}
}

// phone is a new client that has connected with its clock at now.
func (r *rig) phone(now time.Time) *clientstest.Phone {
	p, err := clientstest.Import(r.add("127.0.0.1").Text())
	must(r.t, err)
	p.Conn = r.dial(p)
	must(r.t, p.Handshake(now, waittest.Patience))
	r.exchanges(p)
	return p
}

func (r *rig) dial(p *clientstest.Phone) net.Conn {
	c, err := net.Dial("udp", p.Endpoint)
	must(r.t, err)
	r.t.Cleanup(func() { c.Close() })
	return c
}

// exchanges checks that p's packet is the next to reach the mesh, and gets a reply.
func (r *rig) exchanges(p *clientstest.Phone) {
	r.t.Helper()
	want := clientstest.UDP(p.Address, member, 7, []byte(rand.Text()))
	must(r.t, p.Send(want))
	if got := waittest.Next(r.t, "the phone's packet", r.forwarded); !bytes.Equal(got, want) {
		r.t.Fatalf("the mesh got %q, want %q", got, want)
	}
	r.reaches(p)
}

func (r *rig) reaches(p *clientstest.Phone) {
	r.t.Helper()
	want := clientstest.UDP(member, p.Address, 7, []byte(rand.Text()))
	r.Deliver(want)
	if got, err := p.Receive(waittest.Patience); !bytes.HasPrefix(got, want) {
		r.t.Fatalf("the phone got %q, %v, want %q", got, err, want)
	}
}

func (r *rig) state(p *clientstest.Phone) *client { return r.roster.Load().byAddress[p.Address] }

// silence pretends that p was last heard so long ago, right after its handshake.
func (r *rig) silence(p *clientstest.Phone, d time.Duration) {
	c, at := r.state(p), time.Now().Add(-d)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handshakeStarted = at
	c.lastHandshake = at
	c.lastPacket = at
}

func TestClientSendsFromItsOwnAddressesOnly(t *testing.T) {
	r := start(t, Config{})
	anna, ben := r.phone(time.Now()), r.phone(time.Now())
	for _, from := range []netip.Addr{ben.Address, self4, member, netip.MustParseAddr("192.168.1.5")} {
		must(t, anna.Send(clientstest.UDP(from, member, 7, nil)))
	}
	must(t, anna.Send([]byte("no IP packet")))
	r.exchanges(anna)
}

func TestRemovedClientIsCutAtOnce(t *testing.T) {
	r := start(t, Config{})
	gone, stays := r.phone(time.Now()), r.phone(time.Now())
	r.Apply(r.clients[1:], self)
	must(t, gone.Send(clientstest.UDP(gone.Address, member, 7, nil)))
	r.Deliver(clientstest.UDP(member, gone.Address, 7, nil))
	if _, err := gone.Receive(moment); err == nil {
		t.Error("it still receives")
	}
	if gone.Handshake(time.Now(), moment) == nil {
		t.Error("it got a new session")
	}
	r.exchanges(stays)

	r.Apply(r.clients, self) // as when its expiry is extended
	waittest.Until(t, "it is back", func() bool { return gone.Handshake(time.Now(), moment) == nil })
	r.exchanges(gone)
}

func TestRepliesFollowOnlyFreshPackets(t *testing.T) {
	r := start(t, Config{})
	p := r.phone(time.Now())
	wifi := p.Conn
	p.Conn = r.dial(p)
	r.exchanges(p)

	message := p.Seal(clientstest.UDP(p.Address, member, 7, nil))
	_, err := p.Conn.Write(message)
	must(t, err)
	waittest.Next(t, "the packet", r.forwarded)
	for _, late := range [][]byte{message, message[:40], message[:3], nil} {
		_, err = wifi.Write(late)
		must(t, err)
	}
	r.phone(time.Now()) // the socket has been read that far
	r.reaches(p)
}

func TestClocksThatAreYearsOff(t *testing.T) {
	r := start(t, Config{})
	r.phone(time.Unix(0, 0))
	r.phone(time.Now().AddDate(20, 0, 0))
	for _, got := range r.Tunnels() {
		if !got.Connected || time.Since(got.LastHandshake).Abs() > time.Hour || got.RxBytes == 0 {
			t.Errorf("%+v, want it connected by the gateway's clock", got)
		}
	}
}

func TestClockJumpsBack(t *testing.T) {
	r := start(t, Config{})
	p := r.phone(time.Now().AddDate(1, 0, 0))
	r.silence(p, -time.Hour) // heard, however slow this test is
	for range 3 {
		if p.Handshake(time.Now(), moment) == nil {
			t.Fatal("an old timestamp replaced a live session")
		}
	}
	waittest.Until(t, "the gateway begins the handshake", func() bool {
		_ = p.Handshake(time.Now(), 0)
		_, err := p.Await(device.MessageInitiationType, moment)
		return err == nil
	})
	r.exchanges(p)

	r.silence(p, sessionIdleTimeout) // it restarts
	p.Conn = r.dial(p)
	waittest.Until(t, "it is let in again", func() bool { return p.Handshake(time.Now(), moment) == nil })
	r.exchanges(p)
}

func TestNothingIsQueuedForAbsentClients(t *testing.T) {
	r := start(t, Config{})
	left := r.phone(time.Now())
	r.silence(left, device.RejectAfterTime)
	for _, a := range []netip.Addr{left.Address, r.add("127.0.0.1").Addresses[0]} {
		c := r.roster.Load().byAddress[a]
		before := c.tunnelStatus()
		r.Deliver(clientstest.UDP(member, a, 7, nil))
		if after := c.tunnelStatus(); after != before || after.Connected {
			t.Errorf("%s: %+v, then %+v", a, before, after)
		}
	}
}

func TestEveryPacketLeavesTheWindows(t *testing.T) {
	r := start(t, Config{})
	p := r.phone(time.Now())
	for range 5 * windowSize {
		r.exchanges(p)
	}
	for _, w := range []*window{r.wg.Load().bind.inbound, r.wg.Load().bind.outbound} {
		waittest.Until(t, "none is inside or was written off", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.lastReset.IsZero() && len(w.inFlight) == 0
		})
	}
}

func TestPacketThatTheMeshHasNotTakenFillsTheWindow(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	r := start(t, Config{Forward: func([]byte) { close(entered); <-release }})
	defer close(release)
	p, err := clientstest.Import(r.add("127.0.0.1").Text())
	must(t, err)
	p.Conn = r.dial(p)
	must(t, p.Handshake(time.Now(), waittest.Patience))
	must(t, p.Send(clientstest.UDP(p.Address, member, 7, nil)))
	waittest.Next(t, "the packet", entered)
	if w := r.wg.Load().bind.inbound; len(w.inFlight) != 1 || w.leaving != 1 {
		t.Errorf("%d packets are inside and %d leaving, want 1 and 1", len(w.inFlight), w.leaving)
	}
}

func TestDamagedPacketsDoNotCloseTheWindow(t *testing.T) {
	r := start(t, Config{})
	broken, sound := r.phone(time.Now()), r.phone(time.Now())
	for range 10 {
		for range windowSize + 1 {
			message := broken.Seal(nil)
			message[len(message)-1]++
			_, err := broken.Conn.Write(message)
			must(t, err)
		}
		r.exchanges(sound)
	}
}

func TestKeepaliveCountsAsConnected(t *testing.T) {
	r := start(t, Config{})
	p, err := clientstest.Import(r.add("127.0.0.1").Text())
	must(t, err)
	p.Conn = r.dial(p)
	must(t, p.Handshake(time.Now(), waittest.Patience))
	if got := r.state(p).tunnelStatus(); got.Connected || !got.LastHandshake.IsZero() {
		t.Errorf("an initiation, which may be a replay, gives %+v", got)
	}
	must(t, p.Send(nil))
	waittest.Until(t, "it is connected", func() bool { return r.state(p).tunnelStatus().Connected })
	r.reaches(p)
}

// The fake phone answers no handshake, so the library is the client here.
func TestHandshakeThatTheGatewayBegins(t *testing.T) {
	r := start(t, Config{})
	profile := r.add("127.0.0.1")
	socket, err := onLoopback()
	must(t, err)
	phone := newWireGuard(t.Context(), Config{Key: gatewayKey()}, socket, func() *roster { return &roster{} })
	defer phone.close()
	phone.bind.macChecker.Init(r.clients[0].WireGuard)
	must(t, phone.device.IpcSet(fmt.Sprintf("private_key=%x\npublic_key=%x\n", profile.PrivateKey.Bytes(), profile.Gateway)))
	must(t, phone.device.Up())
	peer := r.wg.Load().device.LookupPeer(r.clients[0].WireGuard)
	peer.SetEndpointFromPacket(endpoint{Remote: netip.MustParseAddrPort(socket.LocalAddr().String())})
	must(t, peer.SendHandshakeInitiation(false))
	waittest.Until(t, "the client is reachable", r.roster.Load().byAddress[profile.Addresses[0]].hasSessionKeys)
}

func TestPortIsOpenOnlyWhileThereAreClients(t *testing.T) {
	var free atomic.Bool
	errTaken, sockets := errors.New("taken"), make(chan *net.UDPConn, 1)
	r := start(t, Config{Listen: func() (*net.UDPConn, error) {
		if !free.Load() {
			return nil, errTaken
		}
		socket, err := onLoopback()
		sockets <- socket
		return socket, err
	}})
	r.Apply(nil, self)
	if _, err := r.Reserve(t.Context()); !errors.Is(err, errTaken) || r.Err() != nil {
		t.Fatalf("without clients: Reserve says %v, Err %v", err, r.Err())
	}
	r.Apply([]gateway.Client{{WireGuard: [32]byte{1}}}, self)
	waittest.Until(t, "the taken port is reported", func() bool { return errors.Is(r.Err(), errTaken) })
	free.Store(true)
	socket := waittest.Next(t, "another attempt", sockets)
	waittest.Until(t, "the report is withdrawn", func() bool { return r.Err() == nil })
	r.Apply(nil, self)
	waittest.Until(t, "the socket is closed", func() bool { return socket.SetDeadline(time.Time{}) != nil })
}
