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
	// peerTimeout is how long another poller may be silent before it counts as gone.
	peerTimeout = 5 * time.Second
	// handBackDelay is how long a poller has to be back before it takes its sources from another.
	handBackDelay = 15 * time.Second
	// stallThreshold is how late a timer has to be to show that this machine was paused. The other
	// pollers are then not taken for gone.
	stallThreshold = 2 * time.Second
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
	// run is random, and tells the other pollers when this node has restarted.
	run uint64
	// published fires when there is a new version to tell the other pollers.
	published wake.Signal

	mu sync.Mutex
	// own has a lease for each source that this machine is a poller of, by name.
	own   map[string]*lease
	peers map[identity.NodeID]*peer
	// version grows whenever what this machine announces changes.
	version uint64
	// sourcesChanged tells that sources or their pollers have changed since the last version.
	sourcesChanged bool
	// settleDue is when settle wanted to be called again.
	settleDue time.Time
}

// candidacy is what leases need to know of a source: the position of its revision, its pollers, and
// whether this machine is able to poll it.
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
	// claimVersion is the version that first showed this machine's claim; 0 is no claim.
	claimVersion uint64
	held         bool
	// offline tells that the last scheduled poll found the device offline. tried is set when this
	// machine has tried a device that the holder finds offline, and preferred if it has reached it.
	offline, tried, preferred bool
	// announced is what heartbeats say of this lease; nil until it is first published.
	announced *agentlessv1.Lease
}

// rival is another poller of a source. It outranks this machine if its rendezvous hash is higher.
type rival struct {
	id       identity.NodeID
	outranks bool
}

// peer is what another poller has said last.
type peer struct {
	run, version uint64
	sources      map[string]*agentlessv1.Lease
	// seenVersion is the version of this machine's leases that the peer had when it said so.
	seenVersion uint64
	// lastHeard is when it last spoke, or became a peer. It has been heard without a break from
	// aliveSince on.
	lastHeard, aliveSince time.Time
}

func (p *peer) alive(now time.Time) bool { return now.Sub(p.lastHeard) < peerTimeout }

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

// rendezvousHash is the rendezvous hash (Thaler and Ravishankar, 1998) of a poller for a source.
func rendezvousHash(name string, poller identity.NodeID) []byte {
	sum := sha256.Sum256(append(poller[:], name...))
	return sum[:]
}

// apply replaces the sources, which are keyed by name, and returns all their other pollers, sorted.
func (l *leases) apply(sources map[string]candidacy, now time.Time) []identity.NodeID {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.own)
	maps.DeleteFunc(l.own, func(name string, _ *lease) bool {
		_, ok := sources[name]
		return !ok
	})
	if len(l.own) != before {
		l.sourcesChanged = true
	}
	peers := map[identity.NodeID]*peer{}
	for name, c := range sources {
		own := l.own[name]
		if own == nil {
			own = &lease{}
			l.own[name] = own
		}
		candidacyChanged := own.position != c.position || own.able != c.able || !slices.Equal(own.pollers, c.pollers)
		if own.since.IsZero() || candidacyChanged {
			own.candidacy = c
			own.since = now
			own.rivals = nil
			l.sourcesChanged = true
			own.offline = false
			own.tried = false
			for _, id := range c.pollers {
				if id != l.self {
					outranks := bytes.Compare(rendezvousHash(name, id), rendezvousHash(name, l.self)) > 0
					own.rivals = append(own.rivals, rival{id, outranks})
				}
			}
		}
		for _, r := range own.rivals {
			if l.peers[r.id] == nil {
				l.peers[r.id] = &peer{lastHeard: now, aliveSince: now}
			}
			peers[r.id] = l.peers[r.id]
		}
	}
	l.peers = peers
	return slices.SortedFunc(maps.Keys(peers), func(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) })
}

// settlement is what this machine has to do, given all that it has heard.
type settlement struct {
	// held has the names of the sources that this machine is to poll.
	held map[string]bool
	// try are the sources that their holder finds offline, for this machine to try. A source is
	// listed once for each outage.
	try []string
	// due is when time alone may change the settlement; the zero time is never.
	due time.Time
}

// wakeAt has settle called again no later than at t. It ignores a time that is not in the future.
func (s *settlement) wakeAt(t, now time.Time) {
	if t.After(now) && (s.due.IsZero() || t.Before(s.due)) {
		s.due = t
	}
}

// settle advances every lease. The caller stops polling what is not held, and then calls publish.
func (l *leases) settle(now time.Time) settlement {
	l.mu.Lock()
	defer l.mu.Unlock()
	result := settlement{held: map[string]bool{}}
	wasPaused := !l.settleDue.IsZero() && now.Sub(l.settleDue) > stallThreshold
	for _, p := range l.peers {
		if wasPaused && p.alive(l.settleDue.Add(-time.Nanosecond)) { // it was alive before the pause
			p.lastHeard = now
		}
		result.wakeAt(p.lastHeard.Add(peerTimeout), now)
	}
	for name, own := range l.own {
		l.advance(name, own, now, &result)
		if own.held {
			result.held[name] = true
		}
	}
	l.settleDue = result.due
	return result
}

// advance moves one lease through the states that are drawn above the type leases.
func (l *leases) advance(name string, own *lease, now time.Time, result *settlement) {
	var (
		wait          bool // a rival may be the better poller, so this machine makes no new claim
		yield         bool // a better rival has claimed the source
		contested     bool // a rival has a claim, or has not seen this machine's claim
		holderOffline bool // the rival that polls finds the device offline
	)
	for _, r := range own.rivals {
		p := l.peers[r.id]
		if !p.alive(now) {
			continue
		}
		theirs := p.sources[name]
		equallyFit := theirs.GetFitness() == own.fitness()
		var waitUntil time.Time
		switch {
		case p.version == 0: // it has not said yet what it polls
			wait = true
		case theirs == nil: // it may be about to get the source
			if r.outranks || !own.able {
				waitUntil = own.since.Add(peerTimeout)
			}
		case theirs.GetFitness() > own.fitness(), equallyFit && r.outranks:
			wait = true
			yield = yield || theirs.GetClaimed()
		case equallyFit && theirs.GetClaimed():
			// This machine outranks the holder. It takes the source back once both its own
			// candidacy and the contact with the holder have lasted for handBackDelay.
			waitUntil = own.since.Add(handBackDelay)
			if !now.Before(waitUntil) {
				waitUntil = p.aliveSince.Add(handBackDelay)
			}
		}
		if now.Before(waitUntil) {
			wait = true
			result.wakeAt(waitUntil, now)
		}
		sawOwnClaim := own.claimVersion != 0 && p.seenVersion >= own.claimVersion
		if theirs.GetClaimed() || !sawOwnClaim {
			contested = true
		}
		if theirs.GetClaimed() && theirs.GetOffline() {
			holderOffline = true
		}
	}
	switch {
	case yield, wait && !own.able:
		own.claimVersion = 0
		own.held = false
		own.offline = false
	case own.claimVersion == 0 && !wait:
		own.claimVersion = l.version + 1 // the version that publish makes next
		own.held = !contested
	case own.claimVersion != 0 && !contested:
		own.held = true
	}
	mayTry := !own.tried && own.able && own.claimVersion == 0
	if holderOffline && mayTry {
		result.try = append(result.try, name)
	}
	own.tried = holderOffline
}

// publish makes a new version for the other pollers, if settle or apply has changed anything.
func (l *leases) publish() {
	l.mu.Lock()
	changed := l.sourcesChanged
	for _, own := range l.own {
		claimed := own.claimVersion != 0
		if own.announced == nil || own.announced.GetFitness() != own.fitness() || own.announced.GetClaimed() != claimed || own.announced.GetOffline() != own.offline {
			own.announced = &agentlessv1.Lease{Fitness: own.fitness(), Claimed: claimed, Offline: own.offline}
			changed = true
		}
	}
	l.sourcesChanged = false
	if changed {
		l.version++
	}
	l.mu.Unlock()
	if changed {
		l.published.Raise()
	}
}

// recordPoll records whether a scheduled poll has found a source's device offline. It reports
// whether that is a change that another poller has to hear of.
func (l *leases) recordPoll(name string, offline bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.own[name]
	isUncontested := own == nil || !own.held || len(own.rivals) == 0
	if isUncontested || own.offline == offline {
		return false
	}
	own.offline = offline
	own.preferred = own.preferred && !offline
	return true
}

// recordReached records that this machine has reached a device. That makes it the preferred poller,
// if the holder still finds the device offline.
func (l *leases) recordReached(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if own := l.own[name]; own != nil && own.tried {
		own.preferred = true
	}
}

// heartbeat returns the message for another poller, or nil if the two have no source in common. It
// lists the leases only if that poller has not seen their current version.
func (l *leases) heartbeat(to identity.NodeID) *agentlessv1.Heartbeat {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[to]
	if p == nil {
		return nil
	}
	m := &agentlessv1.Heartbeat{Run: l.run, Version: l.version, SeenRun: p.run, SeenVersion: p.version}
	if p.seenVersion != l.version {
		m.Leases = &agentlessv1.Leases{Sources: map[string]*agentlessv1.Lease{}}
		for name, own := range l.own {
			if own.announced != nil && slices.Contains(own.pollers, to) {
				m.Leases.Sources[name] = own.announced
			}
		}
	}
	return m
}

// receive records another poller's heartbeat, and reports whether settle has to be called.
func (l *leases) receive(from identity.NodeID, m *agentlessv1.Heartbeat, now time.Time) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	if p == nil {
		return false
	}
	if p.run != m.GetRun() { // the peer has restarted
		*p = peer{run: m.GetRun()}
	}
	if !p.alive(now) {
		p.aliveSince = now
		changed = true
	}
	p.lastHeard = now
	if m.GetLeases() != nil && m.GetVersion() > p.version {
		p.version = m.GetVersion()
		p.sources = m.GetLeases().GetSources()
		changed = true
	}
	seen := m.GetSeenVersion()
	if m.GetSeenRun() != l.run || m.GetVersion() > p.version { // its answer to the claims is not here yet
		seen = 0
	}
	changed = changed || p.seenVersion != seen
	p.seenVersion = seen
	return changed
}

// nextBeat returns when another poller has to be called; at once if it lacks the current version.
// Of two pollers, the one with the lower ID calls, and the other only if that call is overdue.
func (l *leases) nextBeat(to identity.NodeID) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch p := l.peers[to]; {
	case p == nil || p.seenVersion != l.version:
		return time.Time{}
	case bytes.Compare(l.self[:], to[:]) < 0:
		return p.lastHeard.Add(beatEvery)
	default:
		return p.lastHeard.Add(2 * beatEvery)
	}
}

// peerCanPoll reports whether another poller has said that it is able to poll a source.
func (l *leases) peerCanPoll(from identity.NodeID, name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	return p != nil && p.sources[name].GetFitness() != agentlessv1.Fitness_FITNESS_UNSPECIFIED
}
