package simdevice

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/peertls"
	"warren/node/statedir"
	"warren/node/view"
)

const (
	// sources is how many addresses the members dial from.
	sources = 10
	// A device waits so long between attempts.
	shortestWait, longestWait = 200 * time.Millisecond, 15 * time.Second
)

// member is one simulated device.
type member struct {
	shared *shared
	files  statedir.Files
	name   string
	number int
	key    identity.NodeKey
	id     identity.NodeID
	tunnel statedir.Tunnel
	pool   [][]byte
	links  *controller.Links

	mu                 sync.Mutex // guards the following
	end                func()     // nil while the member is off
	held               held
	keys, endpoints    *warrenv1.Statement
	following, waiting identity.NodeID
	attending          map[identity.NodeID]bool
	revoked            map[string]bool // by the node ID or key, in hex
	delivered          bool
}

// held is a member's position in what all agree on.
type held struct {
	entries, changes         uint64
	head, lastChange, policy [32]byte
}

func newMember(s *shared, files statedir.Files, name string, number int) (m *member, err error) {
	m = &member{shared: s, files: files, name: name, number: number, attending: map[identity.NodeID]bool{}, revoked: map[string]bool{}}
	m.links = &controller.Links{Connect: func(id identity.NodeID) *http.Transport {
		return peertls.Transport(func(ctx context.Context) (net.Conn, error) { return m.greet(ctx, id) })
	}}
	if err := files.Dir().Create(); err != nil {
		return nil, err
	}
	if m.key, err = files.EnsureNodeKey(); err != nil {
		return nil, err
	}
	m.id = m.key.ID()
	m.tunnel, err = files.EnsureTunnel()
	return m, err
}

// source is the address that the member shares with a tenth of the others.
func (m *member) source() netip.Addr {
	return netip.AddrFrom4([4]byte{127, 0, 1, byte(1 + m.number%sources)})
}

// dial connects to a controller's port, which its relay shares.
func (m *member) dial(ctx context.Context, id identity.NodeID) (net.Conn, error) {
	stated := m.shared.place(id).Addresses
	i := slices.IndexFunc(stated, func(a netip.AddrPort) bool { return a.Addr().Is4() && a.Addr().IsLoopback() })
	if i < 0 {
		return nil, errors.New("the controller has stated no loopback address")
	}
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(m.source(), 0)), Timeout: peertls.DialTimeout}
	return dialer.DialContext(ctx, "tcp", stated[i].String())
}

// greet is peertls.Dial from the member's own address.
func (m *member) greet(ctx context.Context, id identity.NodeID) (net.Conn, error) {
	done, err := m.shared.turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peertls.DialTimeout)
	defer cancel()
	config, err := identity.ClientConfig(m.key, []string{peertls.Node}, id)
	if err != nil {
		return nil, err
	}
	raw, err := m.dial(ctx, id)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return struct{ net.Conn }{conn}, nil // net/http is not to see the TLS layer
}

func (m *member) way(id identity.NodeID) *http.Client { return &http.Client{Transport: m.links.To(id)} }

func (m *member) set(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *member) start(after time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.end != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	m.end = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		if retry.Pause(ctx, after) {
			m.run(ctx)
		}
	})
}

func (m *member) stop() {
	var end func()
	m.set(func() { end, m.end = m.end, nil })
	if end != nil {
		end()
	}
}

func (m *member) run(ctx context.Context) {
	controllers := m.shared.controllers(m.id)
	if err := m.state(controllers[0]); err != nil {
		m.shared.trouble.Store(&err)
		return
	}
	var parts sync.WaitGroup
	parts.Go(func() { m.keep(ctx, controllers, m.follow) })
	parts.Go(func() { m.waitAtRelays(ctx, controllers) })
	for _, id := range controllers {
		parts.Go(func() { m.keep(ctx, []identity.NodeID{id}, m.attend) })
	}
	if m.awaitContact(ctx) {
		m.report(ctx, controllers)
	}
	parts.Wait()
	for _, id := range controllers {
		m.links.To(id).CloseIdleConnections()
	}
}

// awaitContact waits until the member follows a controller, and is false if ctx ends first. No
// controller notices what an outbox tries before that, and thousands of such tries starve a Crowd.
func (m *member) awaitContact(ctx context.Context) (follows bool) {
	for !follows && retry.Pause(ctx, time.Second) {
		m.set(func() { follows = !m.following.IsZero() })
	}
	return follows
}

// keep tries one controller after the other, with the pauses of a device, until ctx ends.
func (m *member) keep(ctx context.Context, controllers []identity.NodeID, try func(context.Context, identity.NodeID) error) {
	backoff := retry.Backoff{First: shortestWait, Max: longestWait}
	for ctx.Err() == nil {
		for _, id := range controllers {
			began := time.Now()
			if err := try(ctx, id); err != nil && ctx.Err() == nil {
				m.shared.trouble.Store(&err)
			}
			if time.Since(began) > longestWait {
				backoff.Reset()
			}
		}
		backoff.Wait(ctx)
	}
}

// state signs the statements of the member's keys and of its endpoints, with home as its relay.
func (m *member) state(home identity.NodeID) error {
	mesh := m.shared.trust().Mesh()
	now := time.Now()
	wireguard, disco, err := m.tunnel.Keys()
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.keys == nil {
		if m.keys, err = identity.SignKeys(m.key, mesh, wireguard, disco, m.tunnel.Counter, now); err != nil {
			return err
		}
	}
	const discardPort = 9
	m.endpoints, err = identity.Endpoints{
		Addresses: []netip.AddrPort{netip.AddrPortFrom(m.source(), discardPort)},
		Home:      home, Counter: uint64(now.UnixMilli()), Time: now,
	}.Sign(m.key, mesh)
	return err
}

func (m *member) attend(ctx context.Context, id identity.NodeID) error {
	stream, err := rpc.Open(m.links.Member(id).Attend(ctx, &warrenv1.AttendRequest{}))
	if err != nil {
		return err
	}
	defer stream.Close()
	defer m.set(func() { delete(m.attending, id) })
	for stream.Receive() {
		m.set(func() { m.attending[id] = true })
		m.take(&warrenv1.View{Revocations: stream.Msg().GetRevocations()})
	}
	return stream.Err()
}

func (m *member) follow(ctx context.Context, id identity.NodeID) error {
	log := m.shared.trust()
	mesh := log.Mesh()
	wanted := slices.Clone(m.pool)
	for _, t := range log.Technicians() {
		wanted = append(wanted, t.Node[:])
	}
	var req *warrenv1.FollowRequest
	m.set(func() {
		h := m.held
		req = &warrenv1.FollowRequest{
			Mesh: mesh[:], Format: view.Format, Facts: []*warrenv1.Statement{m.keys, m.endpoints}, Pooled: true, Wanted: wanted,
			Entries: h.entries, Head: h.head[:], Changes: h.changes, LastChange: h.lastChange[:], Policy: h.policy[:],
		}
	})
	stream, err := rpc.Open(m.links.Member(id).Follow(ctx, req))
	if err != nil {
		return err
	}
	defer stream.Close()
	defer m.set(func() { m.following = identity.NodeID{} })
	for stream.Receive() {
		if err := m.shared.learn(mesh, stream.Msg()); err != nil {
			return err
		}
		m.take(stream.Msg())
		m.set(func() { m.following = id })
	}
	return stream.Err()
}

// take moves the member's position past v.
func (m *member) take(v *warrenv1.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := v.GetEntries(); len(e) > 0 {
		m.held.entries, m.held.head = v.GetFromSequence()+uint64(len(e)), identity.HashOf(e[len(e)-1])
	}
	if c := v.GetChanges(); len(c) > 0 {
		m.held.changes, m.held.lastChange = v.GetFromChange()+uint64(len(c)), identity.HashOf(c[len(c)-1])
	}
	if len(v.GetPolicy()) > 0 {
		m.held.policy = sha256.Sum256(v.GetPolicy())
	}
	for _, s := range v.GetRevocations() {
		var r warrenv1.Revocation
		if identity.Decode(s, identity.TypeRevocation, &r) == nil {
			m.revoked[hex.EncodeToString(r.GetTarget())] = true
		}
	}
}
