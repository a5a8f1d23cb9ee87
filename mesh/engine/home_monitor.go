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

const (
	// homeTick is how often the monitor checks, unless all is well.
	homeTick = time.Second
	// echoEvery is how often the home is asked.
	echoEvery = 2 * time.Second
	// echoRarely is the same in a large mesh, whose relays would do little else.
	echoRarely = 20 * time.Second
	// patience is what an answer may take; a tick is not on time to the
	// millisecond.
	patience = echoEvery - 200*time.Millisecond
	// othersAtOnce are asked each second while the home does not answer, the
	// nearest first. othersPause is the pause once all were asked in vain.
	othersAtOnce = 3
	othersPause  = 10 * time.Second
	// homeHold is for how long the library is kept from going back: it
	// believes in a home that it has heard of in the last eight seconds.
	homeHold = 12 * time.Second
	// goneFirst is when a home that was left is asked again; it doubles up to
	// goneLast.
	goneFirst, goneLast = 15 * time.Second, 5 * time.Minute
)

// echo is what this machine sends itself. Neither WireGuard nor disco begins
// so, and it goes no further than onRelayed.
const echo = "warren: do you carry packets?"

// carriers is what is known of the relays as carriers of packets, by the
// number of their regions.
type carriers struct {
	mu    sync.Mutex // guards the following
	heard map[int]time.Time
	gone  map[int]absent
	cuts  map[int]int // how often the connection was cut off

	echoes chan int // where an echo came from
	left   chan int // regions that a peer has left
}

// absent is a home that was left and has not answered since.
type absent struct {
	ask  time.Time // when it is asked again
	wait time.Duration
}

func newCarriers() *carriers {
	return &carriers{
		heard: map[int]time.Time{}, gone: map[int]absent{}, cuts: map[int]int{},
		echoes: make(chan int, 64), left: make(chan int, 64),
	}
}

// onRelayed sees each packet that comes over a relay's TLS, path discovery
// apart. It reports that a packet goes no further.
func (e *Engine) onRelayed(region int, from key.NodePublic, _ []byte) bool {
	c := e.carriers
	c.mu.Lock()
	c.heard[region] = time.Now()
	c.mu.Unlock()
	if from != e.public {
		return false
	}
	select {
	case c.echoes <- region:
	default: // many wait already
	}
	return true
}

func (c *carriers) lastHeard(region int) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heard[region]
}

func (c *carriers) isGone(region int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, gone := c.gone[region]
	return gone
}

func (c *carriers) anyGone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.gone) > 0
}

// due are those gone that are to be asked again, ever more rarely.
func (c *carriers) due(now time.Time) (out []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for region, g := range c.gone {
		if now.After(g.ask) {
			g.wait = min(2*g.wait, goneLast)
			c.gone[region] = absent{now.Add(g.wait), g.wait}
			out = append(out, region)
		}
	}
	return out
}

// known are copies, for the library's map.
func (c *carriers) known() (cuts map[int]int, gone map[int]absent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.cuts), maps.Clone(c.gone)
}

// peerMoved is told by Apply. The library may go on sending to the peer by a
// connection to its old home that has been dead for long.
func (e *Engine) peerMoved(from identity.NodeID) {
	region := e.view.Load().regions.number[from]
	if region == 0 {
		return
	}
	select {
	case e.carriers.left <- region:
	default: // the monitor has much to ask
	}
}

// remap changes what is known of a region and tells the library.
func (e *Engine) remap(change func(*carriers)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.carriers.mu.Lock()
	change(e.carriers)
	e.carriers.mu.Unlock()
	if m := e.derpMap(e.view.Load()); m != nil && !e.closed {
		e.sock.SetDERPMapWithoutReSTUN(m)
	}
}

// homeMonitor checks that the home relay carries packets, and moves to another where it
// does not. Only a packet proves that:
//
//	this machine -- echo, to itself --> home
//	             <----- the same ------
//
// The library judges by STUN, and without UDP by ICMP, which the host of a
// process that has died goes on answering; and a connection to a home without
// power looks well for minutes.
type homeMonitor struct {
	e      *Engine
	home   int               // its region
	asked  map[int]time.Time // who was asked, and has not answered since
	last   time.Time         // when the home was asked last
	silent bool              // the home is
	next   []int             // who is asked next to take its place
	rest   time.Time         // until when nobody is
	moved  time.Time         // when the library was last told where home is
}

// monitorHome runs until ctx ends.
func (e *Engine) monitorHome(ctx context.Context) {
	m := &homeMonitor{e: e, asked: map[int]time.Time{}}
	tick := time.NewTimer(homeTick)
	next := time.Now().Add(homeTick)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case region := <-e.carriers.echoes:
			m.answered(region)
		case region := <-e.carriers.left:
			m.ask(region)
			if time.Until(next) > homeTick {
				next = time.Now().Add(homeTick)
				tick.Reset(homeTick)
			}
		case <-tick.C:
			now := time.Now()
			m.tick(now)
			next = now.Add(m.pause(now))
			tick.Reset(time.Until(next))
		}
	}
}

// pause is the time until the next check. Where only the home's answer is awaited, a check
// before that is overdue would wake the machine for nothing.
func (m *homeMonitor) pause(now time.Time) time.Duration {
	_, waits := m.asked[m.home]
	switch {
	case m.silent || !m.moved.IsZero() || m.e.carriers.anyGone():
	case waits && len(m.asked) == 1 && !m.last.Before(now):
		return echoEvery
	case len(m.asked) == 0 && m.home != 0 && m.e.view.Load().cfg.Large:
		return max(homeTick, echoRarely-now.Sub(m.last))
	}
	return homeTick
}

func (m *homeMonitor) tick(now time.Time) {
	if !m.moved.IsZero() && now.Sub(m.moved) > homeHold {
		m.e.sock.DebugForcePreferDERP(0)
		m.moved = time.Time{}
	}
	for _, region := range m.e.carriers.due(now) {
		m.connect(region)
		m.ask(region)
	}
	v := m.e.view.Load()
	if at := v.regions.number[m.e.Home()]; at != m.home {
		m.home = at
		m.last = time.Time{}
		delete(m.asked, at)
	}
	m.judge(now)
	switch {
	case m.home == 0:
	case m.silent:
		m.askOthers(v, now)
		m.ask(m.home)
	case now.Sub(m.last) >= echoRarely, now.Sub(m.last) >= patience && !v.cfg.Large:
		m.ask(m.home)
	}
}

// judge goes through those that were asked.
func (m *homeMonitor) judge(now time.Time) {
	was := m.silent
	m.silent = false
	for region, since := range m.asked {
		switch {
		case m.e.carriers.lastHeard(region).After(since):
			delete(m.asked, region)
		case now.Sub(since) < patience:
		case region == m.home:
			m.silent = true
		default:
			// Nothing more goes into a dead connection.
			delete(m.asked, region)
			m.cut(region)
		}
	}
	if m.silent && !was {
		m.next = nil
		m.rest = time.Time{}
	}
}

// askOthers looks for a relay to take the place of a silent home.
func (m *homeMonitor) askOthers(v *view, now time.Time) {
	if now.Before(m.rest) {
		return
	}
	if len(m.next) == 0 {
		// The home may be well and the connection dead, as after a restart of
		// a router.
		m.cut(m.home)
		m.e.sock.ForceSetNearestDERP(m.home)
		m.next = m.otherRelays(v)
	}
	n := min(othersAtOnce, len(m.next))
	for _, region := range m.next[:n] {
		m.connect(region)
		m.ask(region)
	}
	if m.next = m.next[n:]; len(m.next) == 0 {
		// It may well be this machine's network, and not theirs.
		m.rest = now.Add(othersPause)
	}
}

// answered is told that a packet came back.
func (m *homeMonitor) answered(region int) {
	delete(m.asked, region)
	if m.e.carriers.isGone(region) {
		m.e.remap(func(c *carriers) { delete(c.gone, region) })
	}
	if region == m.home {
		m.silent = false
	}
	if _, ok := m.e.view.Load().regions.of(region); !ok || !m.silent {
		return
	}
	was := m.home
	m.e.opts.Log.Info("home relay does not answer; moved to another", "node", m.e.Home().Short())
	m.e.sock.DebugForcePreferDERP(region)
	m.e.sock.ForceSetNearestDERP(region)
	now := time.Now()
	m.e.remap(func(c *carriers) {
		c.cuts[was]++
		c.gone[was] = absent{now.Add(goneFirst), goneFirst}
	})
	delete(m.asked, was)
	m.home = region
	m.silent = false
	m.last = now
	m.moved = now
}

// otherRelays are the other relays, the nearest first.
func (m *homeMonitor) otherRelays(v *view) []int {
	var out []int
	for region := range v.regions.member {
		if region != m.home {
			out = append(out, region)
		}
	}
	far := m.e.sock.GetDERPRegionLatency()
	distance := func(region int) time.Duration {
		if d, measured := far[region]; measured {
			return d
		}
		return time.Hour
	}
	slices.SortFunc(out, func(a, b int) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a, b))
	})
	return out
}

// ask sends this machine a packet through a region, by the connection there is.
// Where there is none the library takes another, so that nothing is learnt. It
// does not wait, and what is lost is not heard.
func (m *homeMonitor) ask(region int) {
	now := time.Now()
	if _, waits := m.asked[region]; !waits {
		m.asked[region] = now
	}
	if region == m.home {
		m.last = now
	}
	_, _ = m.e.sock.SendDERPPacketTo(m.e.public, region, []byte(echo))
}

// connect makes a connection where there is none. A packet to nobody does.
func (m *homeMonitor) connect(region int) {
	_, _ = m.e.sock.SendDERPPacketTo(key.NodePublic{}, region, []byte(echo))
}

// cut makes the library hang up, and connect anew when it has something to
// send.
func (m *homeMonitor) cut(region int) {
	m.e.remap(func(c *carriers) { c.cuts[region]++ })
}
