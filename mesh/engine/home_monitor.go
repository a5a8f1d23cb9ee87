package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"tailscale.com/types/key"

	"warren/mesh/identity"
)

// Each machine stays connected to one relay, its "home", where peers without a direct path reach
// it. This file detects a dead home relay by sending echoes, which are packets from this machine to
// itself through the relay, and then moves to a working relay. Tailscale's tunnel library ("the
// library") calls a relay a DERP region, and knows it by a number; 0 means none.

const (
	// homeTick is how often the monitor checks, unless all is well.
	homeTick = time.Second
	// echoInterval is how often an echo is sent through the home relay.
	echoInterval = 2 * time.Second
	// largeMeshEchoInterval replaces echoInterval in a large mesh, whose relays would otherwise do
	// little but return echoes.
	largeMeshEchoInterval = 20 * time.Second
	// echoTimeout is how long an echo may take. It is below echoInterval because ticks are not
	// exact.
	echoTimeout = echoInterval - 200*time.Millisecond
	// While the home relay is silent, candidatesPerTick other relays are tried each second, the
	// nearest first.
	candidatesPerTick = 3
	// candidatesPause is the pause after all other relays have been tried in vain.
	candidatesPause = 10 * time.Second
	// homeHold is how long the tunnel library is kept from returning to the old home relay. The
	// library trusts a home relay that it has heard from in the last eight seconds.
	homeHold = 12 * time.Second
	// An abandoned home relay is tried again after minRetryDelay, which doubles up to
	// maxRetryDelay.
	minRetryDelay = 15 * time.Second
	maxRetryDelay = 5 * time.Minute
)

// echoPayload is the packet that this machine sends to itself through a relay. No WireGuard or
// disco message begins like it, and onRelayed consumes it.
const echoPayload = "warren: do you carry packets?"

// relayHealth records whether the relays carry packets. Relays are keyed by their DERP region
// number.
type relayHealth struct {
	mu           sync.Mutex // guards the following
	lastPacketAt map[int]time.Time
	abandoned    map[int]abandonedRelay
	disconnects  map[int]int // raising a count makes the library drop that connection

	echoes     chan int // regions from which an echo has returned
	leftByPeer chan int // regions that a peer no longer uses as its home
}

// abandonedRelay is a former home relay that has not responded since this machine left it.
type abandonedRelay struct {
	retryAt    time.Time
	retryDelay time.Duration
}

func newRelayHealth() *relayHealth {
	return &relayHealth{
		lastPacketAt: map[int]time.Time{}, abandoned: map[int]abandonedRelay{}, disconnects: map[int]int{},
		echoes: make(chan int, 64), leftByPeer: make(chan int, 64),
	}
}

// onRelayed sees each packet that arrives over a relay's TLS connection, except for path discovery.
// It returns true for this machine's own echoes, which the library then drops.
func (e *Engine) onRelayed(region int, from key.NodePublic, _ []byte) bool {
	h := e.relayHealth
	h.mu.Lock()
	h.lastPacketAt[region] = time.Now()
	h.mu.Unlock()

	if from != e.public {
		return false
	}
	select {
	case h.echoes <- region:
	default: // many echoes are queued already
	}
	return true
}

func (h *relayHealth) lastPacketTime(region int) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastPacketAt[region]
}

func (h *relayHealth) isAbandoned(region int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, abandoned := h.abandoned[region]
	return abandoned
}

func (h *relayHealth) anyAbandoned() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.abandoned) > 0
}

// dueForRetry returns the abandoned relays that should be tried now, and doubles their delays.
func (h *relayHealth) dueForRetry(now time.Time) (out []int) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for region, relay := range h.abandoned {
		if now.After(relay.retryAt) {
			relay.retryDelay = min(2*relay.retryDelay, maxRetryDelay)
			h.abandoned[region] = abandonedRelay{now.Add(relay.retryDelay), relay.retryDelay}
			out = append(out, region)
		}
	}
	return out
}

// copyState returns copies of the state that goes into the library's DERP map.
func (h *relayHealth) copyState() (disconnects map[int]int, abandoned map[int]abandonedRelay) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.disconnects), maps.Clone(h.abandoned)
}

// checkVacatedRelay has the monitor test a relay that a peer has just left. Apply calls it, because
// the library may keep sending to the peer over a long-dead connection to that relay.
func (e *Engine) checkVacatedRelay(from identity.NodeID) {
	region := e.view.Load().regions.numberByID[from]
	if region == 0 {
		return
	}

	select {
	case e.relayHealth.leftByPeer <- region:
	default: // the monitor's queue is full
	}
}

// updateRelayHealth applies change, and passes the resulting DERP map to the library.
func (e *Engine) updateRelayHealth(change func(*relayHealth)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.relayHealth.mu.Lock()
	change(e.relayHealth)
	e.relayHealth.mu.Unlock()

	if m := e.derpMap(e.view.Load()); m != nil && !e.closed {
		e.sock.SetDERPMapWithoutReSTUN(m)
	}
}

// homeMonitor checks that the home relay, at which this machine waits for messages, carries
// packets. If it does not, the monitor moves to another relay. Only a real packet is proof:
//
//	this machine -- echo, to itself --> home
//	             <----- the same ------
//
// The library judges by STUN, or without UDP by ICMP, but a host still answers ICMP after its relay
// process has died. And a connection to a relay that has lost power looks healthy for minutes.
type homeMonitor struct {
	e           *Engine
	home        int               // the home relay's region
	pending     map[int]time.Time // when the oldest unanswered echo was sent, by region
	lastEchoAt  time.Time         // when the latest echo was sent through the home relay
	homeSilent  bool              // the home relay's echo is overdue
	candidates  []int             // the regions to try next as the new home
	pausedUntil time.Time         // no candidate is tried before this time
	movedAt     time.Time         // when the library was last forced to a new home
}

// monitorHome runs until ctx ends.
func (e *Engine) monitorHome(ctx context.Context) {
	m := &homeMonitor{e: e, pending: map[int]time.Time{}}
	tick := time.NewTimer(homeTick)
	next := time.Now().Add(homeTick)
	defer tick.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case region := <-e.relayHealth.echoes:
			m.onEcho(region)
		case region := <-e.relayHealth.leftByPeer:
			m.sendEcho(region)
			if time.Until(next) > homeTick {
				next = time.Now().Add(homeTick)
				tick.Reset(homeTick)
			}
		case <-tick.C:
			now := time.Now()
			m.checkRelays(now)
			next = now.Add(m.nextCheckDelay(now))
			tick.Reset(time.Until(next))
		}
	}
}

// nextCheckDelay returns the time until the next check. If only the home relay's echo is pending, a
// check before it is overdue would wake the machine for nothing.
func (m *homeMonitor) nextCheckDelay(now time.Time) time.Duration {
	isRecovering := m.homeSilent || !m.movedAt.IsZero() || m.e.relayHealth.anyAbandoned()
	if isRecovering {
		return homeTick
	}

	_, isPending := m.pending[m.home]
	switch {
	case isPending && len(m.pending) == 1 && !m.lastEchoAt.Before(now): // the echo was just sent
		return echoInterval
	case len(m.pending) == 0 && m.home != 0 && m.e.view.Load().cfg.Large: // all is well in a large mesh
		return max(homeTick, largeMeshEchoInterval-now.Sub(m.lastEchoAt))
	}
	return homeTick
}

// checkRelays is the periodic check. It evaluates the pending echoes, and sends those that are due.
func (m *homeMonitor) checkRelays(now time.Time) {
	// Some time after a forced move, let the library choose the home freely again.
	if !m.movedAt.IsZero() && now.Sub(m.movedAt) > homeHold {
		m.e.sock.DebugForcePreferDERP(0)
		m.movedAt = time.Time{}
	}

	for _, region := range m.e.relayHealth.dueForRetry(now) {
		m.ensureConnected(region)
		m.sendEcho(region)
	}

	// Follow the library if it has chosen another home.
	v := m.e.view.Load()
	if current := v.regions.numberByID[m.e.Home()]; current != m.home {
		m.home = current
		m.lastEchoAt = time.Time{}
		delete(m.pending, current)
	}

	m.checkPendingEchoes(now)
	if m.home == 0 {
		return
	}

	sinceEcho := now.Sub(m.lastEchoAt)
	isEchoDue := sinceEcho >= largeMeshEchoInterval || (sinceEcho >= echoTimeout && !v.cfg.Large)
	switch {
	case m.homeSilent:
		m.tryCandidates(v, now)
		m.sendEcho(m.home)
	case isEchoDue:
		m.sendEcho(m.home)
	}
}

// checkPendingEchoes finds overdue echoes. It marks the home relay as silent, and disconnects from
// any other relay whose echo is overdue.
func (m *homeMonitor) checkPendingEchoes(now time.Time) {
	wasSilent := m.homeSilent
	m.homeSilent = false
	for region, sentAt := range m.pending {
		switch {
		case m.e.relayHealth.lastPacketTime(region).After(sentAt): // any packet is as good as the echo
			delete(m.pending, region)
		case now.Sub(sentAt) < echoTimeout:
			continue // not overdue yet
		case region == m.home:
			m.homeSilent = true
		default:
			// Stop the library from sending into a dead connection.
			delete(m.pending, region)
			m.dropConnection(region)
		}
	}

	// A new outage starts the search for a replacement from the beginning.
	if m.homeSilent && !wasSilent {
		m.candidates = nil
		m.pausedUntil = time.Time{}
	}
}

// tryCandidates looks for a relay to replace a silent home relay.
func (m *homeMonitor) tryCandidates(v *view, now time.Time) {
	if now.Before(m.pausedUntil) {
		return
	}

	if len(m.candidates) == 0 {
		// Reconnect first: the relay may be healthy and only the connection dead, as after a
		// restart of a router.
		m.dropConnection(m.home)
		m.e.sock.ForceSetNearestDERP(m.home)
		m.candidates = m.otherRelays(v)
	}

	n := min(candidatesPerTick, len(m.candidates))
	for _, region := range m.candidates[:n] {
		m.ensureConnected(region)
		m.sendEcho(region)
	}

	m.candidates = m.candidates[n:]
	if len(m.candidates) == 0 {
		// The fault may well be in this machine's network rather than in the relays.
		m.pausedUntil = now.Add(candidatesPause)
	}
}

// onEcho handles an echo that has returned through region. If the home relay is silent, that region
// becomes the new home.
func (m *homeMonitor) onEcho(region int) {
	delete(m.pending, region)
	if m.e.relayHealth.isAbandoned(region) {
		m.e.updateRelayHealth(func(h *relayHealth) { delete(h.abandoned, region) })
	}
	if region == m.home {
		m.homeSilent = false
	}
	if _, ok := m.e.view.Load().regions.relayOf(region); !ok || !m.homeSilent {
		return
	}

	oldHome := m.home
	m.e.opts.Log.Info("home relay does not answer; moved to another", "node", m.e.Home().Short())
	m.e.sock.DebugForcePreferDERP(region)
	m.e.sock.ForceSetNearestDERP(region)

	now := time.Now()
	m.e.updateRelayHealth(func(h *relayHealth) {
		h.disconnects[oldHome]++
		h.abandoned[oldHome] = abandonedRelay{now.Add(minRetryDelay), minRetryDelay}
	})

	delete(m.pending, oldHome)
	m.home = region
	m.homeSilent = false
	m.lastEchoAt = now
	m.movedAt = now
}

// otherRelays returns the regions of all relays but the home relay, the nearest first.
func (m *homeMonitor) otherRelays(v *view) []int {
	var out []int
	for region := range v.regions.relays {
		if region != m.home {
			out = append(out, region)
		}
	}

	latencies := m.e.sock.GetDERPRegionLatency()
	distance := func(region int) time.Duration {
		if d, measured := latencies[region]; measured {
			return d
		}
		return time.Hour
	}
	slices.SortFunc(out, func(a, b int) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a, b))
	})
	return out
}

// sendEcho sends this machine a packet over the existing connection to region. Without such a
// connection the library uses another one, and the echo proves nothing. sendEcho does not wait, and
// a failure shows only as a missing echo.
func (m *homeMonitor) sendEcho(region int) {
	now := time.Now()
	if _, isPending := m.pending[region]; !isPending {
		m.pending[region] = now
	}
	if region == m.home {
		m.lastEchoAt = now
	}
	_, _ = m.e.sock.SendDERPPacketTo(m.e.public, region, []byte(echoPayload))
}

// ensureConnected connects to region if needed, by sending a packet to the zero key.
func (m *homeMonitor) ensureConnected(region int) {
	_, _ = m.e.sock.SendDERPPacketTo(key.NodePublic{}, region, []byte(echoPayload))
}

// dropConnection makes the library disconnect from region. It reconnects when it has data to send.
func (m *homeMonitor) dropConnection(region int) {
	m.e.updateRelayHealth(func(h *relayHealth) { h.disconnects[region]++ })
}
