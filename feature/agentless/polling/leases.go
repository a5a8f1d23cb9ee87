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
	// heartbeatInterval is how often two pollers exchange heartbeats.
	heartbeatInterval = time.Second
	// peerTimeout is how long another poller may be silent before it counts as gone.
	peerTimeout = 5 * time.Second
	// handBackDelay is how long a returning poller waits before it takes its sources back from the
	// poller that stood in for it.
	handBackDelay = 15 * time.Second
	// stallThreshold is how late a timer has to fire to show that this machine was paused. The
	// silence of the other pollers during such a pause is not held against them.
	stallThreshold = 2 * time.Second
)

// leases decides which of its sources this machine polls. Several machines may be pollers of one
// source, and only the holder of the source's lease polls it. Each lease has these states:
//
//	idle ── no better poller is up ──> claimed ── all have seen the claim, ──> held
//	  ^                                   │       and none has one              │
//	  └──────────── a better poller claims the source ──────────────────────────┘
//
// A poller is better if it has a higher fitness or, with equal fitness, a higher rendezvous hash.
// Each poller announces its claim before it looks at the claims of the others, and withdraws the
// claim only after it has stopped polling. So of two pollers that can reach each other, at most one
// polls.
//
// A leases value is safe for concurrent use, and reads no clock.
type leases struct {
	self identity.NodeID
	// runID is drawn at random on each start, so that the other pollers notice a restart.
	runID uint64
	// published fires when there is a new version to send to the other pollers.
	published wake.Signal

	mu sync.Mutex
	// own has a lease for each source that this machine is a poller of, by name.
	own   map[string]*lease
	peers map[identity.NodeID]*peer
	// version grows whenever the leases that this machine announces change.
	version uint64
	// sourcesChanged is set if sources or their pollers have changed since the last version.
	sourcesChanged bool
	// nextAdvance is when advanceAll is due to be called again, or zero.
	nextAdvance time.Time
}

// candidacy is the input for one source's lease.
type candidacy struct {
	// position identifies the revision of the source.
	position uint64
	pollers  []identity.NodeID
	// able is set if this machine can poll the source.
	able bool
}

// lease is this machine's lease state for one source.
type lease struct {
	candidacy
	rivals []rival
	// candidacySince is when the candidacy last changed.
	candidacySince time.Time
	// claimVersion is the version that first announced this machine's claim, or 0 if it has no
	// claim.
	claimVersion uint64
	held         bool
	// offline is set if this machine's last scheduled poll found the device offline. probed is set
	// once this machine has scheduled its own test poll of a device that the holder finds offline.
	// preferred is set if that poll reached the device.
	offline, probed, preferred bool
	// announced is this lease as heartbeats carry it. It is nil until it is first published.
	announced *agentlessv1.Lease
}

// rival is another poller of a source. It outranks this machine if its rendezvous hash is higher.
type rival struct {
	id       identity.NodeID
	outranks bool
}

// peer is the state that another poller has last announced.
type peer struct {
	runID, version uint64
	// sources has the peer's leases, by the name of the source.
	sources map[string]*agentlessv1.Lease
	// seenVersion is the version of this machine's leases that the peer had seen by then.
	seenVersion uint64
	// lastHeartbeat is when its last heartbeat arrived, or when it became a peer. Its heartbeats
	// have arrived without a break since aliveSince.
	lastHeartbeat, aliveSince time.Time
}

func (p *peer) isAlive(now time.Time) bool { return now.Sub(p.lastHeartbeat) < peerTimeout }

func newLeases(self identity.NodeID) *leases {
	return &leases{self: self, runID: rand.Uint64(), version: 1, own: map[string]*lease{}, peers: map[identity.NodeID]*peer{}}
}

// ownFitness ranks this machine among the pollers of the source. It counts before the rendezvous
// hash.
func (l *lease) ownFitness() agentlessv1.Fitness {
	switch {
	case !l.able:
		return agentlessv1.Fitness_FITNESS_UNSPECIFIED
	case l.preferred:
		return agentlessv1.Fitness_FITNESS_PREFERRED
	}
	return agentlessv1.Fitness_FITNESS_ABLE
}

// rendezvousHash is the rendezvous hash (Thaler and Ravishankar, 1998) of a poller for a source.
func rendezvousHash(name string, poller identity.NodeID) []byte {
	sum := sha256.Sum256(append(poller[:], name...))
	return sum[:]
}

// setSources replaces the sources, which are keyed by name. It returns the other pollers of all
// these sources, sorted.
func (l *leases) setSources(sources map[string]candidacy, now time.Time) []identity.NodeID {
	l.mu.Lock()
	defer l.mu.Unlock()

	previousCount := len(l.own)
	maps.DeleteFunc(l.own, func(name string, _ *lease) bool {
		_, ok := sources[name]
		return !ok
	})
	if len(l.own) != previousCount {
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
		if own.candidacySince.IsZero() || candidacyChanged {
			own.candidacy = c
			own.candidacySince = now
			own.rivals = nil
			l.sourcesChanged = true
			own.offline = false
			own.probed = false
			for _, id := range c.pollers {
				if id != l.self {
					outranks := bytes.Compare(rendezvousHash(name, id), rendezvousHash(name, l.self)) > 0
					own.rivals = append(own.rivals, rival{id, outranks})
				}
			}
		}

		for _, r := range own.rivals {
			if l.peers[r.id] == nil {
				l.peers[r.id] = &peer{lastHeartbeat: now, aliveSince: now}
			}
			peers[r.id] = l.peers[r.id]
		}
	}

	l.peers = peers
	return slices.SortedFunc(maps.Keys(peers), func(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) })
}

// leaseDecision says what this machine has to do after the leases have advanced.
type leaseDecision struct {
	// held has the names of the sources that this machine is to poll.
	held map[string]bool
	// toProbe has the names of the sources that this machine is to poll once, because their holder
	// finds the device offline. A source is listed once for each outage.
	toProbe []string
	// nextWake is when the decision may change without any new input. The zero time means never.
	nextWake time.Time
}

// wakeAt sets nextWake to t, unless nextWake is earlier already. It ignores a t that is not in the
// future.
func (d *leaseDecision) wakeAt(t, now time.Time) {
	if t.After(now) && (d.nextWake.IsZero() || t.Before(d.nextWake)) {
		d.nextWake = t
	}
}

// advanceAll advances every lease. The caller must stop polling the sources that are not held, and
// then call publishChanges.
func (l *leases) advanceAll(now time.Time) leaseDecision {
	l.mu.Lock()
	defer l.mu.Unlock()

	decision := leaseDecision{held: map[string]bool{}}
	wasPaused := !l.nextAdvance.IsZero() && now.Sub(l.nextAdvance) > stallThreshold
	for _, p := range l.peers {
		if wasPaused && p.isAlive(l.nextAdvance.Add(-time.Nanosecond)) { // it was alive before the pause
			p.lastHeartbeat = now
		}
		decision.wakeAt(p.lastHeartbeat.Add(peerTimeout), now)
	}

	for name, own := range l.own {
		l.advanceLease(name, own, now, &decision)
		if own.held {
			decision.held[name] = true
		}
	}

	l.nextAdvance = decision.nextWake
	return decision
}

// advanceLease moves one lease through the states that are drawn above the type leases.
func (l *leases) advanceLease(name string, own *lease, now time.Time, decision *leaseDecision) {
	var (
		mustWait      bool // a rival may be the better poller, so this machine makes no new claim
		mustYield     bool // a better rival has claimed the source
		contested     bool // a rival has a claim, or has not seen this machine's claim
		holderOffline bool // the rival that polls finds the device offline
	)

	for _, r := range own.rivals {
		p := l.peers[r.id]
		if !p.isAlive(now) {
			continue
		}

		theirs := p.sources[name]
		equallyFit := theirs.GetFitness() == own.ownFitness()
		var waitUntil time.Time
		switch {
		case p.version == 0: // the rival has not announced its leases yet
			mustWait = true
		case theirs == nil: // the rival does not know the source, but may be about to get it
			if r.outranks || !own.able {
				waitUntil = own.candidacySince.Add(peerTimeout)
			}
		// The rival is the better poller.
		case theirs.GetFitness() > own.ownFitness(), equallyFit && r.outranks:
			mustWait = true
			mustYield = mustYield || theirs.GetClaimed()
		case equallyFit && theirs.GetClaimed():
			// This machine outranks the holder. It takes the source back once both its own
			// candidacy and the contact with the holder have lasted for handBackDelay.
			waitUntil = own.candidacySince.Add(handBackDelay)
			if !now.Before(waitUntil) {
				waitUntil = p.aliveSince.Add(handBackDelay)
			}
		}

		if now.Before(waitUntil) {
			mustWait = true
			decision.wakeAt(waitUntil, now)
		}

		sawOwnClaim := own.claimVersion != 0 && p.seenVersion >= own.claimVersion
		if theirs.GetClaimed() || !sawOwnClaim {
			contested = true
		}
		if theirs.GetClaimed() && theirs.GetOffline() {
			holderOffline = true
		}
	}

	// Withdraw the claim if a better rival has claimed the source, or if this machine cannot poll
	// and a rival may be better. Otherwise make a claim unless this machine has to wait. A claim
	// becomes a held lease once no rival contests it.
	switch {
	case mustYield, mustWait && !own.able:
		own.claimVersion = 0
		own.held = false
		own.offline = false
	case own.claimVersion == 0 && !mustWait:
		own.claimVersion = l.version + 1 // the version that publishChanges makes next
		own.held = !contested
	case own.claimVersion != 0 && !contested:
		own.held = true
	}

	// Schedule one test poll for each outage that the holder reports. The end of the outage resets
	// probed.
	mayProbe := !own.probed && own.able && own.claimVersion == 0
	if holderOffline && mayProbe {
		decision.toProbe = append(decision.toProbe, name)
	}
	own.probed = holderOffline
}

// publishChanges makes a new version for the other pollers, if any lease or source has changed.
func (l *leases) publishChanges() {
	l.mu.Lock()
	changed := l.sourcesChanged
	for _, own := range l.own {
		claimed := own.claimVersion != 0
		if own.announced == nil || own.announced.GetFitness() != own.ownFitness() || own.announced.GetClaimed() != claimed || own.announced.GetOffline() != own.offline {
			own.announced = &agentlessv1.Lease{Fitness: own.ownFitness(), Claimed: claimed, Offline: own.offline}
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
// whether the other pollers have to be told of a change.
func (l *leases) recordPoll(name string, offline bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	own := l.own[name]
	nothingToAnnounce := own == nil || !own.held || len(own.rivals) == 0
	if nothingToAnnounce || own.offline == offline {
		return false
	}

	own.offline = offline
	own.preferred = own.preferred && !offline
	return true
}

// recordReached records that this machine's test poll has reached a source's device. That makes
// this machine the preferred poller, if the holder still finds the device offline.
func (l *leases) recordReached(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if own := l.own[name]; own != nil && own.probed {
		own.preferred = true
	}
}

// heartbeatFor returns the message for another poller, or nil if the two have no source in common. It
// lists the leases only if that poller has not seen their current version.
func (l *leases) heartbeatFor(to identity.NodeID) *agentlessv1.Heartbeat {
	l.mu.Lock()
	defer l.mu.Unlock()

	p := l.peers[to]
	if p == nil {
		return nil
	}

	m := &agentlessv1.Heartbeat{Run: l.runID, Version: l.version, SeenRun: p.runID, SeenVersion: p.version}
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

// recordHeartbeat records another poller's heartbeat, and reports whether advanceAll has to be
// called.
func (l *leases) recordHeartbeat(from identity.NodeID, m *agentlessv1.Heartbeat, now time.Time) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	p := l.peers[from]
	if p == nil {
		return false
	}

	if p.runID != m.GetRun() { // the peer has restarted
		*p = peer{runID: m.GetRun()}
	}
	if !p.isAlive(now) {
		p.aliveSince = now
		changed = true
	}
	p.lastHeartbeat = now

	if m.GetLeases() != nil && m.GetVersion() > p.version {
		p.version = m.GetVersion()
		p.sources = m.GetLeases().GetSources()
		changed = true
	}

	// The peer's acknowledgement counts only if it is for this run, and if the peer's own current
	// leases have arrived, since those may hold a competing claim.
	seen := m.GetSeenVersion()
	if m.GetSeenRun() != l.runID || m.GetVersion() > p.version {
		seen = 0
	}
	changed = changed || p.seenVersion != seen
	p.seenVersion = seen
	return changed
}

// nextHeartbeatAt returns when to send the next heartbeat to another poller. The zero time means at
// once, because that poller lacks the current version. Otherwise the poller with the lower ID
// calls, and the other calls only if that call is overdue.
func (l *leases) nextHeartbeatAt(to identity.NodeID) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()

	switch p := l.peers[to]; {
	case p == nil || p.seenVersion != l.version:
		return time.Time{}
	case bytes.Compare(l.self[:], to[:]) < 0:
		return p.lastHeartbeat.Add(heartbeatInterval)
	default:
		return p.lastHeartbeat.Add(2 * heartbeatInterval)
	}
}

// peerCanPoll reports whether another poller has said that it is able to poll a source.
func (l *leases) peerCanPoll(from identity.NodeID, name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	return p != nil && p.sources[name].GetFitness() != agentlessv1.Fitness_FITNESS_UNSPECIFIED
}
