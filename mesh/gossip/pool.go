package gossip

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/identity"
)

// leaveTimeout is how long Run waits for the announcement of its departure to go out.
const leaveTimeout = 2 * time.Second

// Pool is this machine's membership in a group of gossiping peers. It has three jobs:
//   - It tracks which peers are online, with the memberlist library.
//   - It announces this machine's signed metadata, which says how much of the trust log, the policy
//     and the revocations it has, and fetches from peers that announce more.
//   - It spreads signed statements: revocations, and "facts" such as machines' keys and endpoints.
//
// Its methods may be called from any goroutine, even before Run.
type Pool struct {
	cfg   Config
	peers *peerTable
	guard *guard // validates all input before memberlist sees it
	stats counters

	applyMu sync.Mutex // one Apply at a time
	state   atomic.Pointer[appliedState]
	list    atomic.Pointer[memberlist.Memberlist] // nil until Run
	// transport is set before list.
	transport atomic.Pointer[transport]
	power     atomic.Uint32 // the announced flags for sleep and reboot, of type Power
	publishMu sync.Mutex    // keeps our metadata's counter in step with memberlist's own

	queue  memberlist.TransmitLimitedQueue // statements for random peers
	leaves leafQueue                       // statements for peers that have few peers

	wakeGossip        chan struct{}            // there is a new statement to send
	revocationQueue   chan receivedStatement   // received revocations, not yet verified
	factQueue         chan receivedStatement   // received facts, not yet verified
	batches           chan outgoingBatch       // statements to send over TCP
	expulsions        chan expulsion           // former peers to remove from memberlist
	events            chan Event               // anomalies to report to the operator
	metaChanged       chan struct{}            // our metadata has changed
	announceNow       chan struct{}            // our metadata must be announced at once
	peersAdded        chan struct{}            // there are new peers to join
	applied           chan struct{}            // Apply has stored a new state
	offlineSenders    chan identity.NodeID     // offline peers that have sent a packet
	revocationsToPush chan *warrenv1.Statement // revocations for peers that gossip packets miss
	factCache         statementCache

	mu   sync.Mutex    // guards seen
	seen *recentlySeen // hashes of statements that need no second verification
}

// appliedState is a State with a digest of its revocations and an index of the most recent ones.
type appliedState struct {
	State
	revocationDigest  [16]byte
	recentRevocations map[subject]*warrenv1.Statement
}

// expulsion is a request to remove a former peer from memberlist.
type expulsion struct {
	id          identity.NodeID
	incarnation uint32 // memberlist ignores claims about the peer with a lower number
	isRepeat    bool
}

func newPool(cfg Config) *Pool {
	p := &Pool{
		cfg:               cfg,
		wakeGossip:        make(chan struct{}, 1),
		revocationQueue:   make(chan receivedStatement, 2*revocationBurst),
		factQueue:         make(chan receivedStatement, 2*factBurst),
		batches:           make(chan outgoingBatch, 512),
		expulsions:        make(chan expulsion, 1024),
		events:            make(chan Event, 64),
		metaChanged:       make(chan struct{}, 1),
		announceNow:       make(chan struct{}, 1),
		peersAdded:        make(chan struct{}, 1),
		applied:           make(chan struct{}, 1),
		offlineSenders:    make(chan identity.NodeID, 256),
		revocationsToPush: make(chan *warrenv1.Statement, 256),
		seen:              newRecentlySeen(4096),
	}

	self := cfg.Key.ID()
	p.peers = newPeerTable(self, cfg.Mesh, cfg.Member)
	p.peers.requestRenewal = func() { trySignal(p.announceNow) }
	p.peers.onEvent = p.queueEvent
	p.peers.onStranded = cfg.Stranded
	p.peers.sendNewestMeta = p.sendNewestMeta
	p.peers.expel = func(id identity.NodeID, incarnation uint32) {
		p.queueExpulsion(expulsion{id: id, incarnation: incarnation})
	}
	p.peers.onOfflineSender = func(id identity.NodeID) {
		select {
		case p.offlineSenders <- id:
		default:
		}
	}

	p.guard = &guard{
		peers: p.peers, mesh: cfg.Mesh, label: string(cfg.Mesh[:]), port: mesh.GossipPort, stats: &p.stats,
	}
	p.queue.RetransmitMult = retransmitMult
	p.queue.NumNodes = func() int {
		online, _ := p.peers.countPeers()
		return online + 1
	}
	p.leaves.wake = make(chan struct{}, 1)
	p.state.Store(&appliedState{})
	return p
}

func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Apply updates the pool's state. Removed peers are no longer listed when it returns, and none of
// their messages is read after that. Call it before Run, and whenever the peers, the trust log, the
// policy or the revocations change. Unchanged parts cost little.
func (p *Pool) Apply(s State) {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()

	prev := p.state.Load()
	state := &appliedState{State: s, revocationDigest: prev.revocationDigest, recentRevocations: prev.recentRevocations}
	if !slices.Equal(prev.Revocations, s.Revocations) {
		state.revocationDigest = DigestRevocations(s.Revocations)
		state.recentRevocations = map[subject]*warrenv1.Statement{}
		for _, r := range s.Revocations[max(0, len(s.Revocations)-maxRecent):] {
			if key, _, err := peekSubject(r); err == nil {
				state.recentRevocations[key] = r
			}
		}
	}
	p.state.Store(state)

	// Wake the goroutines that the differences concern.
	if p.peers.setPeers(s.Peers, s.Quiet...) {
		trySignal(p.peersAdded)
	}
	versionsChanged := prev.Head != s.Head || prev.Policy != s.Policy || prev.Changes != s.Changes
	if versionsChanged || prev.Roles != s.Roles || prev.revocationDigest != state.revocationDigest {
		trySignal(p.metaChanged)
	}
	if prev.Stranded != s.Stranded {
		// This machine has lost or regained the controllers. Without them, it gives seemingly dead
		// peers a grace period before it shows them as offline.
		p.peers.setGraceEnabled(s.Stranded)
		trySignal(p.announceNow)
	}
	trySignal(p.applied)
}

// currentMeta returns the metadata that this machine should announce now.
func (p *Pool) currentMeta() Told {
	state := p.state.Load()
	power := Power(p.power.Load())
	if state.Stranded {
		power |= Stranded // the flag "reaches no controller" shares a byte with the power state
	}

	return Told{
		Roles:       state.Roles,
		Head:        state.Head,
		Policy:      state.Policy,
		Changes:     state.Changes,    // the number of signed edits of members' records
		SinceSites:  state.SinceSites, // how many of those are counted apart on the wire
		Power:       power,
		Revoked:     uint32(len(state.Revocations)),
		Revocations: state.revocationDigest,
		Facts:       p.localSummary().factsDigest(),
		Peers:       uint16(min(len(state.Peers), math.MaxUint16)),
	}
}

// RevocationsDigest returns the digest of the revocations that were applied last.
func (p *Pool) RevocationsDigest() [16]byte { return p.state.Load().revocationDigest }

// Picture returns the status of every peer, sorted by ID.
func (p *Pool) Picture() []Member { return p.peers.displayedMembers() }

// Watch returns a channel that is closed when the result of Picture next changes. Call it before
// Picture.
func (p *Pool) Watch() <-chan struct{} { return p.peers.watchChanges() }

// Stats returns the current counters.
func (p *Pool) Stats() Stats {
	s := &p.stats
	return Stats{
		Packets: s.packets.Load(), Streams: s.streams.Load(), Strangers: s.strangers.Load(),
		Malformed: s.malformed.Load(), Forged: s.forged.Load(), Replayed: s.replayed.Load(), Unknown: s.unknown.Load(),
		Limited: s.limited.Load(), Dropped: s.dropped.Load(), Unsent: s.unsent.Load(),
		Merged: s.merged.Load(), Old: s.old.Load(), Refused: s.refused.Load(),
		Oversize: s.oversize.Load(), Expelled: s.expelled.Load(),
	}
}

// Run takes part in the pool until ctx ends. It then announces its departure, and returns with no
// goroutine left. A failed socket is an error, but unresponsive peers are not. Run may be called
// only once.
func (p *Pool) Run(ctx context.Context) error {
	t := newTransport(&p.cfg, p.guard, &p.stats)
	p.guard.nack = t.sendNack
	transportDone := make(chan error, 1)
	go func() { transportDone <- t.run() }() // ends with Shutdown, and is waited for below

	list, err := memberlist.Create(p.memberlistConfig(t))
	if err != nil {
		_ = t.Shutdown()
		return errors.Join(fmt.Errorf("gossip: %w", err), <-transportDone)
	}
	p.transport.Store(t)
	p.list.Store(list)

	work, stop := context.WithCancel(ctx)
	defer stop()
	g, work := errgroup.WithContext(work)
	g.Go(func() error { return p.keepJoining(work, list) })
	g.Go(func() error { return p.mergeReceived(work) })
	g.Go(func() error { return p.gossipStatements(work, list) })
	g.Go(func() error { return p.sendToLeaves(work, list) })
	for range batchSenders {
		g.Go(func() error { return p.sendBatches(work, list) })
	}
	g.Go(func() error { return p.announceChanges(work, list) })
	g.Go(func() error { return p.pushRevocations(work, list) })
	g.Go(func() error { return p.syncQuietPeers(work, list) })
	g.Go(func() error { return p.catchUp(work) })
	g.Go(func() error { return p.deliverEvents(work) })
	g.Go(func() error { return p.expelMembers(work, t) })

	var socketErr error
	select {
	case <-work.Done():
	case socketErr = <-transportDone:
		transportDone <- nil // for the receive in the return statement
	}

	// Close the streams first, which unblocks the workers. Packets keep flowing until the departure
	// has been announced.
	stop()
	t.stopStreams()
	err = g.Wait()

	if socketErr == nil {
		_ = list.Leave(leaveTimeout) // an error only means that some peers may not have heard
	}
	t.stopPackets()
	_ = list.Shutdown() // only the transport's shutdown could fail
	return errors.Join(err, socketErr, <-transportDone)
}

// deliverEvents passes queued events to Config.Notice, until ctx ends.
func (p *Pool) deliverEvents(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-p.events:
			if p.cfg.Notice != nil {
				p.cfg.Notice(e)
			}
		}
	}
}

func (p *Pool) queueEvent(e Event) {
	select {
	case p.events <- e:
	default:
		p.stats.dropped.Add(1)
	}
}

func (p *Pool) queueExpulsion(e expulsion) {
	select {
	case p.expulsions <- e:
	default:
		p.stats.dropped.Add(1)
	}
}

// expelMembers removes former peers from memberlist. memberlist has no call for that, so this
// injects a message that the member is dead. It does so twice, because an older message in
// memberlist's queue may revive the member once.
func (p *Pool) expelMembers(ctx context.Context, t *transport) error {
	const repeatAfter = time.Second
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-p.expulsions:
			if p.peers.isPeer(e.id) {
				continue
			}

			b := append(p.guard.labelPrefix(), packAccusation(kindDead, e.incarnation, e.id, p.peers.self)...)
			t.injectPacket(b, p.peers.self, time.Now())
			if !e.isRepeat {
				p.stats.expelled.Add(1)
				e.isRepeat = true
				time.AfterFunc(repeatAfter, func() { p.queueExpulsion(e) })
			}
		}
	}
}
