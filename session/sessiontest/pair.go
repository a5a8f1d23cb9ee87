package sessiontest

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
	"warren/session/broker"
)

// Pair is a technician and a device for tests of sessions, each with a socket on loopback. The two
// calls that open a session, Hello and Open, go directly to the device's Broker. The broker checks
// the requested verb, such as "shell", against its plan (its part of the policy), and hands the
// session to that verb's session.Kind.
type Pair struct {
	Mesh           identity.MeshID
	TechnicianKey  ed25519.PrivateKey
	TechnicianNode identity.NodeID
	DeviceKey      identity.NodeKey
	Broker         *broker.Broker
	// TechnicianHub and DeviceHub are the two sockets.
	TechnicianHub, DeviceHub *broker.Hub
	// TCP makes sessions use TCP instead of WebRTC.
	TCP bool
	// Host makes sessions ask for an adopted host: a machine in the device's LAN.
	Host string

	mu     sync.Mutex
	events []broker.Event
}

// NewPair makes a Pair that runs until the test ends, with a Plan that grants
// the technician every verb, as any user or with no user.
func NewPair(t testing.TB, kinds ...session.Kind) *Pair {
	t.Helper()
	return NewPairWith(t, func(*broker.Config) {}, kinds...)
}

// NewPairWith is like NewPair, but lets change adjust the broker's configuration.
func NewPairWith(t testing.TB, change func(*broker.Config), kinds ...session.Kind) *Pair {
	t.Helper()
	return newPair(t, NewHub(t), NewHub(t), change, kinds)
}

// NewGateway returns a Pair whose sessions go over TCP to an adopted host, on which the
// technician has every verb.
func NewGateway(t testing.TB, host session.Host, kinds ...session.Kind) *Pair {
	t.Helper()
	p := NewPairWith(t, func(c *broker.Config) { c.HostKinds = kinds })
	p.TCP = true
	p.Host = host.Name

	plan := p.Plan()
	plan.Hosts = []session.Host{host}
	plan.Grants[0].Host = host.Name
	p.Broker.Apply(plan)
	return p
}

// NewPairOver is like NewPair, but uses the given hubs.
func NewPairOver(t testing.TB, technician, device *broker.Hub, kinds ...session.Kind) *Pair {
	t.Helper()
	return newPair(t, technician, device, func(*broker.Config) {}, kinds)
}

func newPair(t testing.TB, technicianHub, deviceHub *broker.Hub, change func(*broker.Config), kinds []session.Kind) *Pair {
	t.Helper()
	_, technician, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	p := &Pair{
		TechnicianKey: technician, TechnicianNode: newKey(t).ID(), DeviceKey: newKey(t),
		TechnicianHub: technicianHub, DeviceHub: deviceHub,
	}
	rand.Read(p.Mesh[:])

	cfg := broker.Config{Key: p.DeviceKey, Mesh: p.Mesh, Hub: p.DeviceHub, Kinds: kinds, Audit: p.recordEvent}
	cfg.Identify = func(netip.Addr) (identity.NodeID, bool) { return p.TechnicianNode, true }
	change(&cfg)
	if p.Broker, err = broker.New(cfg); err != nil {
		t.Fatal(err)
	}

	runInBackground(t, p.Broker.Run)
	p.Broker.Apply(p.Plan())
	return p
}

// Plan returns a plan that grants the technician every verb as every user.
func (p *Pair) Plan() session.Plan {
	key, _ := p.TechnicianKey.Public().(ed25519.PublicKey)
	return session.Plan{
		Mesh: p.Mesh, Self: p.DeviceKey.ID(),
		Technicians: []session.Technician{{Key: key, Name: "tess", Node: p.TechnicianNode}},
		Grants:      []session.Grant{{Technician: key, Verbs: []string{session.Any}, Users: []string{session.Any, "root", ""}}},
	}
}

// Config returns the technician's configuration for broker.Dial.
func (p *Pair) Config(verb, user string, payload []byte) broker.DialConfig {
	cfg := broker.DialConfig{
		Key: p.TechnicianKey, Node: p.TechnicianNode, Mesh: p.Mesh,
		Device: p.DeviceKey.ID(), DeviceKey: p.DeviceKey.Public(),
		Verb: verb, OSUser: user, Reason: "test", Payload: payload, Hub: p.TechnicianHub, Signal: p, Host: p.Host,
	}
	if p.TCP {
		cfg.Attach = p.Broker.Loopback(p.TechnicianNode)
	}
	return cfg
}

// Dial opens a session.
func (p *Pair) Dial(ctx context.Context, verb, user string, payload []byte) (*broker.Conn, error) {
	return broker.Dial(ctx, p.Config(verb, user, payload))
}

// Hello implements broker.Signal.
func (p *Pair) Hello(ctx context.Context, r *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error) {
	return p.Broker.Hello(ctx, p.TechnicianNode, r)
}

// Open implements broker.Signal.
func (p *Pair) Open(ctx context.Context, r *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error) {
	return p.Broker.Open(ctx, p.TechnicianNode, r)
}

func (p *Pair) recordEvent(e broker.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = append(p.events, e)
}

// Events returns the broker's audit events so far.
func (p *Pair) Events() []broker.Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]broker.Event(nil), p.events...)
}

// NewHub runs a Hub on a loopback socket until the test ends.
func NewHub(t testing.TB) *broker.Hub {
	t.Helper()
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	return NewHubOn(t, socket, 0)
}

// NewHubOn is like NewHub, but uses the given socket and silence timeout.
func NewHubOn(t testing.TB, socket net.PacketConn, silence time.Duration) *broker.Hub {
	t.Helper()
	cfg := broker.HubConfig{Socket: socket, AllowCandidate: netip.Addr.IsLoopback, Silence: silence}
	h, err := broker.NewHub(cfg)
	if err != nil {
		t.Fatal(err)
	}

	runInBackground(t, h.Run)
	return h
}

// runInBackground runs f until the test ends, and fails the test if f returns an error.
func runInBackground(t testing.TB, f func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()

	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	})
}

func newKey(t testing.TB) identity.NodeKey {
	k, err := identity.NewNodeKey()
	if err != nil {
		t.Fatal(err)
	}
	return k
}
