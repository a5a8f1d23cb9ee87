package polling

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/wake"
	"warren/mesh/identity"
)

const (
	// beatEvery is how often two pollers hear each other.
	beatEvery = time.Second
	// silence is how long a poller is waited for before it counts as gone.
	silence = 5 * time.Second
	// handBack is how long a poller has to be back before it takes its sources from another.
	handBack = 15 * time.Second
	// stall is how late a timer has to be to show that this machine was paused. The other
	// pollers are then not taken for gone.
	stall = 2 * time.Second
)

// leases decides which of its sources a poller polls.
//
//	idle ── no better poller is up ──> claimed ── all have seen the claim, ──> held
//	  ^                                   │       and none has one              │
//	  └──────────── a better poller claims the source ──────────────────────────┘
//
// Each poller shows its claim before it looks at the others', and withdraws it only after it
// has stopped polling. So of two that hear each other at most one polls. It is safe for
// concurrent use, and reads no clock.
type leases struct {
	self identity.NodeID
	run  uint64
	// published fires when there is something new to tell.
	published wake.Signal

	mu      sync.Mutex
	own     map[string]*lease
	peers   map[identity.NodeID]*peer
	version uint64
	// reshaped tells that sources or their pollers have changed since the last version.
	reshaped bool
	// due is when settle wanted to be called again.
	due time.Time
}

// candidacy is a source as far as leases are concerned.
type candidacy struct {
	position uint64
	pollers  []identity.NodeID
	able     bool
}

// lease is this machine's part in one source.
type lease struct {
	candidacy
	rivals []rival
	// since is when the candidacy began as it is now.
	since time.Time
	// claimed is the version that has first shown the claim; 0 is no claim.
	claimed uint64
	held    bool
	// offline is the last poll's result. tried is set when this machine has tried a device
	// that the holder finds offline, and preferred where it has reached it.
	offline, tried, preferred bool
	// told is what the others get to hear; nil before the first version with it.
	told *agentlessv1.Lease
}

// rival is another poller of a source. It is ahead where its rendezvous hash is the higher.
type rival struct {
	id    identity.NodeID
	ahead bool
}

// peer is what another poller has said last.
type peer struct {
	run, version uint64
	sources      map[string]*agentlessv1.Lease
	// seen is the version of this machine's leases that it had when it said so.
	seen uint64
	// heard is when it spoke last, or became a peer. It has been heard without a break from since on.
	heard, since time.Time
}

func (p *peer) alive(now time.Time) bool { return now.Sub(p.heard) < silence }

func newLeases(self identity.NodeID) *leases {
	return &leases{self: self, run: rand.Uint64(), version: 1, own: map[string]*lease{}, peers: map[identity.NodeID]*peer{}}
}

func (x *lease) fitness() agentlessv1.Fitness {
	switch {
	case !x.able:
		return agentlessv1.Fitness_FITNESS_UNSPECIFIED
	case x.preferred:
		return agentlessv1.Fitness_FITNESS_PREFERRED
	}
	return agentlessv1.Fitness_FITNESS_ABLE
}

// rank is the rendezvous hash (Thaler and Ravishankar, 1998) of a poller for a source.
func rank(name string, poller identity.NodeID) []byte {
	sum := sha256.Sum256(append(poller[:], name...))
	return sum[:]
}

// apply replaces the sources, and gives their other pollers.
func (l *leases) apply(sources map[string]candidacy, now time.Time) []identity.NodeID {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.own)
	maps.DeleteFunc(l.own, func(name string, _ *lease) bool {
		_, ok := sources[name]
		return !ok
	})
	l.reshaped = l.reshaped || len(l.own) != before
	peers := map[identity.NodeID]*peer{}
	for name, c := range sources {
		x := l.own[name]
		if x == nil {
			x = &lease{}
			l.own[name] = x
		}
		if x.since.IsZero() || x.position != c.position || x.able != c.able || !slices.Equal(x.pollers, c.pollers) {
			x.candidacy = c
			x.since = now
			x.rivals = nil
			l.reshaped = true
			x.offline, x.tried = false, false
			for _, id := range c.pollers {
				if id != l.self {
					x.rivals = append(x.rivals, rival{id, bytes.Compare(rank(name, id), rank(name, l.self)) > 0})
				}
			}
		}
		for _, r := range x.rivals {
			if l.peers[r.id] == nil {
				l.peers[r.id] = &peer{heard: now, since: now}
			}
			peers[r.id] = l.peers[r.id]
		}
	}
	l.peers = peers
	return slices.SortedFunc(maps.Keys(peers), func(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) })
}

// settlement is what follows from all that was heard.
type settlement struct {
	held map[string]bool
	// try are the sources whose holder finds them offline. Each is named once.
	try []string
	// due is when time alone may change it; zero is never.
	due time.Time
}

// until tells whether t is still to come, and if so has settle called again then.
func (s *settlement) until(t, now time.Time) bool {
	if t.After(now) && (s.due.IsZero() || t.Before(s.due)) {
		s.due = t
	}
	return t.After(now)
}

// settle moves every lease on. The caller stops polling what is not held, and then calls publish.
func (l *leases) settle(now time.Time) settlement {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := settlement{held: map[string]bool{}}
	for _, p := range l.peers {
		if !l.due.IsZero() && now.Sub(l.due) > stall && p.alive(l.due.Add(-time.Nanosecond)) {
			p.heard = now
		}
		out.until(p.heard.Add(silence), now)
	}
	for name, x := range l.own {
		l.move(name, x, now, &out)
		if x.held {
			out.held[name] = true
		}
	}
	l.due = out.due
	return out
}

func (l *leases) move(name string, x *lease, now time.Time, out *settlement) {
	var wait, yield, contested, offline bool
	for _, r := range x.rivals {
		p := l.peers[r.id]
		if !p.alive(now) {
			continue
		}
		theirs := p.sources[name]
		switch {
		case p.version == 0: // it has not said yet what it polls
			wait = true
		case theirs == nil: // it may be about to get the source
			wait = (r.ahead || !x.able) && out.until(x.since.Add(silence), now) || wait
		case theirs.GetFitness() > x.fitness(), theirs.GetFitness() == x.fitness() && r.ahead:
			wait = true
			yield = yield || theirs.GetClaimed()
		case theirs.GetClaimed() && theirs.GetFitness() == x.fitness():
			wait = out.until(x.since.Add(handBack), now) || out.until(p.since.Add(handBack), now) || wait
		}
		contested = contested || theirs.GetClaimed() || p.seen < x.claimed || x.claimed == 0
		offline = offline || theirs.GetClaimed() && theirs.GetOffline()
	}
	switch {
	case yield, wait && !x.able:
		x.claimed = 0
		x.held = false
		x.offline = false
	case x.claimed == 0 && !wait:
		x.claimed, x.held = l.version+1, !contested
	case x.claimed != 0 && !contested:
		x.held = true
	}
	if offline && !x.tried && x.able && x.claimed == 0 {
		out.try = append(out.try, name)
	}
	x.tried = offline
}

// publish lets the others hear what settle has decided.
func (l *leases) publish() {
	l.mu.Lock()
	news := l.reshaped
	for _, x := range l.own {
		claimed := x.claimed != 0
		if x.told == nil || x.told.GetFitness() != x.fitness() || x.told.GetClaimed() != claimed || x.told.GetOffline() != x.offline {
			x.told, news = &agentlessv1.Lease{Fitness: x.fitness(), Claimed: claimed, Offline: x.offline}, true
		}
	}
	l.reshaped = false
	if news {
		l.version++
	}
	l.mu.Unlock()
	if news {
		l.published.Raise()
	}
}

// polled notes whether a scheduled poll has found a source's device offline, and tells
// whether that is news for another poller.
func (l *leases) polled(name string, offline bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.own[name]
	if x == nil || !x.held || len(x.rivals) == 0 || x.offline == offline {
		return false
	}
	x.offline = offline
	x.preferred = x.preferred && !offline
	return true
}

// reached notes that this machine has reached a device, which counts if its holder still does not.
func (l *leases) reached(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.own[name]; x != nil && x.tried {
		x.preferred = true
	}
}

// heartbeat is what to tell another poller; nil where the two have no source in common.
func (l *leases) heartbeat(to identity.NodeID) *agentlessv1.Heartbeat {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[to]
	if p == nil {
		return nil
	}
	m := &agentlessv1.Heartbeat{Run: l.run, Version: l.version, SeenRun: p.run, SeenVersion: p.version}
	if p.seen != l.version {
		m.Leases = &agentlessv1.Leases{Sources: map[string]*agentlessv1.Lease{}}
		for name, x := range l.own {
			if x.told != nil && slices.Contains(x.pollers, to) {
				m.Leases.Sources[name] = x.told
			}
		}
	}
	return m
}

// hear takes in a heartbeat, and tells whether settle has to look at it.
func (l *leases) hear(from identity.NodeID, m *agentlessv1.Heartbeat, now time.Time) (news bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	if p == nil {
		return false
	}
	if p.run != m.GetRun() {
		*p = peer{run: m.GetRun()}
	}
	if !p.alive(now) {
		p.since, news = now, true
	}
	p.heard = now
	if m.GetLeases() != nil && m.GetVersion() > p.version {
		p.version = m.GetVersion()
		p.sources = m.GetLeases().GetSources()
		news = true
	}
	seen := m.GetSeenVersion()
	if m.GetSeenRun() != l.run || m.GetVersion() > p.version { // its answer to the claims is not here yet
		seen = 0
	}
	news = news || p.seen != seen
	p.seen = seen
	return news
}

// nextBeat is when another poller has to be called. Of two, the one with the lower ID calls,
// and the other only where that call is overdue.
func (l *leases) nextBeat(to identity.NodeID) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch p := l.peers[to]; {
	case p == nil || p.seen != l.version:
		return time.Time{}
	case bytes.Compare(l.self[:], to[:]) < 0:
		return p.heard.Add(beatEvery)
	default:
		return p.heard.Add(2 * beatEvery)
	}
}

// offers tells whether another poller has said that it can poll a source.
func (l *leases) offers(from identity.NodeID, name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	return p != nil && p.sources[name].GetFitness() != agentlessv1.Fitness_FITNESS_UNSPECIFIED
}
