package engine

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/tailscale/wireguard-go/device"
	"tailscale.com/ipn/ipnstate"
	"tailscale.com/tailcfg"
	"tailscale.com/types/key"
	"tailscale.com/wgengine"

	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/identity"
)

const (
	// verifiedFor is how long a tunnel is assumed to work after a response through it. A peer that
	// restarts loses its session keys, which WireGuard alone notices only after 15 s.
	verifiedFor = 10 * time.Second
	// responseGrace is how long a handshake and a response may take beyond two round trips before
	// the tunnel is reset. It doubles with each attempt.
	responseGrace = 50 * time.Millisecond
	// pingBackInterval limits how often one peer can make us ping it.
	pingBackInterval = time.Second
	// establishedPingBackInterval applies instead if the tunnel has session keys, because the peer
	// then pings routinely, every 3 s while it sends.
	establishedPingBackInterval = 30 * time.Second
	// assistTimeout limits how long the engine assists a handshake that traffic has started.
	assistTimeout = 3 * time.Second
	// reopenDelay is how long a peer that pings us may take to start a handshake before we do. It
	// may hold session keys that we lost in a restart.
	reopenDelay = time.Second
)

// tunnelTracker records which WireGuard tunnels work, and queues the ones that need help to come
// up. A tunnel needs a path, which Tailscale's magicsock ("the library") finds by pings outside the
// tunnel, and then a handshake. It is "verified" once a response has come through it.
//
// A disco (path discovery) ping finds a path only for its sender. So if no relay carries messages
// between two machines, the response to the first handshake is lost:
//
//	A                                  B
//	| -- disco ping -----------------> |
//	| <------------------------ pong - |  A has a path
//	| -- handshake ------------------> |
//	|        (no path to A)  answer -x |  lost; WireGuard asks again after 5 s
//
// Therefore a machine that is pinged pings back (onPing). A machine that opens a tunnel waits
// briefly for that ping (openTunnel), and repeats the handshake at once if no response comes.
//
// A machine that restarts loses its session keys, while its peers keep using theirs for up to 15 s.
// Their pings, every 3 s while they send, show that they have traffic for it, so it starts a
// handshake with them itself (reopenTunnel).
type tunnelTracker struct {
	mu           sync.Mutex                       // guards the following
	seenAt       map[key.NodePublic]time.Time     // last authentic message
	verifiedAt   map[key.NodePublic]time.Time     // last response through the tunnel
	pingedBackAt map[key.NodePublic]time.Time     // when we last pinged back
	pathSearchAt map[key.NodePublic]time.Time     // last search for a path without a relay
	pingWaiters  map[key.NodePublic]chan struct{} // closed at the peer's next ping
	opening      map[key.NodePublic]chan struct{} // closed when the attempt to open the tunnel ends
	handshakes   chan key.NodePublic              // peers with which WireGuard has started a handshake
	pings        chan incomingPing                // pings that may need a ping back
}

// incomingPing is a ping from a peer. recentlySeen is set if the peer was heard shortly before.
type incomingPing struct {
	from         key.NodePublic
	recentlySeen bool
}

func newTunnelTracker() *tunnelTracker {
	return &tunnelTracker{
		seenAt:       make(map[key.NodePublic]time.Time),
		verifiedAt:   make(map[key.NodePublic]time.Time),
		pingedBackAt: make(map[key.NodePublic]time.Time),
		pathSearchAt: make(map[key.NodePublic]time.Time),
		pingWaiters:  make(map[key.NodePublic]chan struct{}),
		opening:      make(map[key.NodePublic]chan struct{}),
		handshakes:   make(chan key.NodePublic, 64),
		pings:        make(chan incomingPing, 64),
	}
}

// onSessionState is called by WireGuard, with its locks held, when a tunnel gains or loses its
// session keys. Only the side that initiates gets the state Handshake.
func (t *tunnelTracker) onSessionState(k key.NodePublic, state wgengine.PeerWireGuardState) {
	if state != wgengine.PeerWireGuardStateHandshake {
		return
	}

	select {
	case t.handshakes <- k:
	default: // the queue is full, so this handshake goes at WireGuard's own pace
	}
}

// onPing is called by magicsock, with its locks held, when a peer pings us.
func (t *tunnelTracker) onPing(k key.NodePublic) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()

	recentlySeen := now.Sub(t.seenAt[k]) < verifiedFor
	t.seenAt[k] = now
	if c, ok := t.pingWaiters[k]; ok {
		close(c)
		delete(t.pingWaiters, k)
	}

	// Queue a ping back, unless the tunnel is known to work or we have just sent one.
	if now.Sub(t.verifiedAt[k]) < verifiedFor || now.Sub(t.pingedBackAt[k]) < pingBackInterval {
		return
	}
	select {
	case t.pings <- incomingPing{k, recentlySeen}:
		t.pingedBackAt[k] = now
	default:
	}
}

// pausePingBack stops pinging the peer back for establishedPingBackInterval, by dating the last
// ping back into the future.
func (t *tunnelTracker) pausePingBack(k key.NodePublic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pingedBackAt[k] = time.Now().Add(establishedPingBackInterval - pingBackInterval)
}

// nextPing returns a channel that is closed when the peer next pings us.
func (t *tunnelTracker) nextPing(k key.NodePublic) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, ok := t.pingWaiters[k]
	if !ok {
		c = make(chan struct{})
		t.pingWaiters[k] = c
	}
	return c
}

func (t *tunnelTracker) isVerified(k key.NodePublic) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.verifiedAt[k]) < verifiedFor
}

func (t *tunnelTracker) markVerified(k key.NodePublic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.verifiedAt[k] = time.Now()
	t.seenAt[k] = t.verifiedAt[k]
}

func (t *tunnelTracker) setSeen(k key.NodePublic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seenAt[k] = time.Now()
}

// maySeekBetterPath reports whether to wait for a better path than a relayed one. It returns true
// at most once in betterPathInterval for each peer.
func (t *tunnelTracker) maySeekBetterPath(k key.NodePublic) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.pathSearchAt[k]) < betterPathInterval {
		return false
	}
	t.pathSearchAt[k] = time.Now()
	return true
}

func (t *tunnelTracker) lastSeen(k key.NodePublic) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seenAt[k]
}

func (t *tunnelTracker) forgetPeer(k key.NodePublic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.seenAt, k)
	delete(t.verifiedAt, k)
	delete(t.pingedBackAt, k)
	delete(t.pathSearchAt, k)
	delete(t.pingWaiters, k)
}

// beginOpening waits until no other goroutine is opening the tunnel to k, and reserves that task
// for the caller, which must then call endOpening.
func (t *tunnelTracker) beginOpening(ctx context.Context, k key.NodePublic) error {
	for {
		t.mu.Lock()
		busy, ok := t.opening[k]
		if !ok {
			t.opening[k] = make(chan struct{})
			t.mu.Unlock()
			return nil
		}
		t.mu.Unlock()

		select {
		case <-busy:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (t *tunnelTracker) endOpening(k key.NodePublic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.opening[k])
	delete(t.opening, k)
}

func (t *tunnelTracker) isOpening(k key.NodePublic) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.opening[k]
	return ok
}

// openTunnel makes sure that packets reach p and come back.
func (e *Engine) openTunnel(ctx context.Context, p *peer) error {
	if e.tunnels.isVerified(p.key) {
		return nil
	}

	if err := e.tunnels.beginOpening(ctx, p.key); err != nil {
		return fmt.Errorf("open tunnel to %s: %w", p.ID.Short(), err)
	}
	defer e.tunnels.endOpening(p.key)

	grace := responseGrace
	if self := e.view.Load().cfg.Self; slices.Compare(self[:], p.ID[:]) > 0 {
		// Simultaneous handshakes cancel each other, so one side must retry earlier than the other.
		grace *= 3
	}

	for first := true; !e.tunnels.isVerified(p.key); first = false {
		// Find a path, and give the peer a moment to find its path back to us.
		const awaitBetterPath = false // a relayed path will do
		pingedBack := e.tunnels.nextPing(p.key)
		pong, err := e.pingPeer(ctx, p.ID, awaitBetterPath)
		if err != nil {
			return err
		}
		if first {
			select {
			case <-pingedBack:
			case <-time.After(pong.RTT + 10*time.Millisecond):
			}
		}

		answered, err := e.pingThroughTunnel(ctx, p, 2*pong.RTT+grace)
		if err != nil {
			return err
		}
		if answered {
			e.tunnels.markVerified(p.key)
			break
		}

		// Discard the session keys, so that the next attempt starts a new handshake at once.
		e.resetTunnel(p.key)
		grace *= 2
	}
	return nil
}

// pingThroughTunnel sends a ping inside the tunnel, and reports whether the response came in time.
// It uses TSMP (Tailscale's own protocol, IP protocol 99), which the peer's engine answers by
// itself.
func (e *Engine) pingThroughTunnel(ctx context.Context, p *peer, wait time.Duration) (bool, error) {
	to, ok := e.reachableAddress(p)
	if !ok {
		return true, nil // there is no address to ping, so the path alone must suffice
	}

	answer := make(chan string, 1)
	e.wg.Ping(to, tailcfg.PingTSMP, 0, func(r *ipnstate.PingResult) {
		select {
		case answer <- r.Err:
		default:
		}
	})

	select {
	case text := <-answer:
		if text != "" {
			return false, fmt.Errorf("open tunnel to %s: %s", p.ID.Short(), text)
		}
		return true, nil
	case <-time.After(wait):
		return false, nil
	case <-e.wg.Done():
		return false, fmt.Errorf("open tunnel to %s: %w", p.ID.Short(), ErrClosed)
	case <-ctx.Done():
		return false, fmt.Errorf("open tunnel to %s: %w", p.ID.Short(), ctx.Err())
	}
}

// reachableAddress returns an overlay address of p in an IP family in which this machine has one
// too.
func (e *Engine) reachableAddress(p *peer) (netip.Addr, bool) {
	own := e.view.Load().cfg.Addresses
	for _, a := range p.Addresses {
		for _, o := range own {
			if o.Addr().Is4() == a.Is4() {
				return a, true
			}
		}
	}
	return netip.Addr{}, false
}

// assistTunnels pings peers back and speeds up handshakes, until ctx ends. It waits for the
// goroutines that it has started.
func (e *Engine) assistTunnels(ctx context.Context) {
	var helpers sync.WaitGroup
	defer helpers.Wait()

	for {
		select {
		case ping := <-e.tunnels.pings:
			p, ok := e.view.Load().byKey[ping.from]
			if !ok {
				continue
			}

			// One ping makes the library send more for 45 s. If both ends pinged back for each of
			// them, an idle tunnel would never fall silent.
			established := e.hasSessionKeys(p.key)
			if !established || !ping.recentlySeen {
				e.sock.Ping(p.node, new(ipnstate.PingResult), 0, func(*ipnstate.PingResult) {})
			}
			if established {
				e.tunnels.pausePingBack(p.key)
			} else {
				helpers.Go(func() { e.reopenTunnel(ctx, p) })
			}
		case k := <-e.tunnels.handshakes:
			p, ok := e.view.Load().byKey[k]
			if !ok || e.tunnels.isOpening(k) {
				continue
			}
			helpers.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, assistTimeout)
				defer cancel()
				// If this fails, WireGuard continues at its own pace.
				_ = e.openTunnel(ctx, p)
			})
		case <-ctx.Done():
			return
		}
	}
}

// reopenTunnel opens the tunnel to p, unless p does so within reopenDelay.
func (e *Engine) reopenTunnel(ctx context.Context, p *peer) {
	if !retry.Pause(ctx, reopenDelay) {
		return
	}
	if e.hasSessionKeys(p.key) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, assistTimeout)
	defer cancel()
	_ = e.openTunnel(ctx, p) // the peer's next ping causes a retry
}

func (e *Engine) hasSessionKeys(k key.NodePublic) bool {
	s, ok := e.wg.PeerByKey(k)
	return ok && !s.LastHandshake().IsZero()
}

// HasValidKeys reports whether the tunnel to a peer's own address has session keys that have not
// expired. Without them, a packet that is sent before Open may delay the handshake.
func (e *Engine) HasValidKeys(address netip.Addr) bool {
	p, isPeer := e.view.Load().byAddr[address]
	if !isPeer {
		return false
	}
	s, ok := e.wg.PeerByKey(p.key)
	return ok && time.Since(s.LastHandshake()) < device.RejectAfterTime
}

// Open makes sure that packets reach a peer and come back: it finds a path, completes the
// handshake, and waits for a response through the tunnel. Dial does this by itself; users of
// ListenPacket may want to call Open before they send. It costs three round trips if the tunnel has
// not been used for ten seconds.
func (e *Engine) Open(ctx context.Context, id identity.NodeID) error {
	p, ok := e.view.Load().byID[id]
	if !ok {
		return fmt.Errorf("open tunnel to %s: %w", id.Short(), mesh.ErrUnknownPeer)
	}
	return e.openTunnel(ctx, p)
}
