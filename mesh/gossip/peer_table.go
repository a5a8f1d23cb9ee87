package gossip

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"warren/mesh"
	"warren/mesh/identity"
)

// These are the limits for each peer. An honest peer in a pool of two needs a tenth of them.
const (
	packetRate        = 100 // a second
	packetBurst       = 300
	streamRate        = 10 // a second
	streamBurst       = 30
	maxStreamsPerPeer = 4 // at a time
	// The rest count the signed statements that have to be verified: revocations, and all others
	// ("facts"). A burst fills half of their queue.
	factRate        = 200
	factBurst       = 1024
	revocationRate  = 50
	revocationBurst = 128
)

// fewPeers is the number of peers up to which a member counts as a leaf; see leafPeers.
const fewPeers = 16

// promptedJoinInterval is the least time between two attempts to join (exchange member lists with)
// an offline peer that sends us packets.
const promptedJoinInterval = 5 * time.Second

// peerTable holds the peers with which this machine gossips: their rate limits, whether the
// memberlist library finds them online, and the signed metadata that each announces about itself.
//
// memberlist orders the claims about a member by an incarnation number. Metadata has a ceiling for
// that number, and a counter against replays. In a large mesh most peers are "quiet": the
// controllers report their presence, so they are not probed, and get no gossip while they are idle.
type peerTable struct {
	self     identity.NodeID
	mesh     identity.MeshID
	isMember func(identity.NodeID) bool

	// None of the following callbacks may block.

	// requestRenewal asks for this machine's metadata to be signed again at once.
	requestRenewal func()
	// onEvent reports an anomaly in a peer's trust log.
	onEvent func(Event)
	// expel removes a member, with the given incarnation, from memberlist.
	expel func(identity.NodeID, uint32)
	// onOfflineSender is called when a peer that is listed as offline sends a packet.
	onOfflineSender func(identity.NodeID)
	// onStranded receives the new metadata of a peer that reaches no controller.
	onStranded func(identity.NodeID, []byte)
	// sendNewestMeta sends such a peer its own newest metadata when its counter has fallen behind.
	sendNewestMeta func(identity.NodeID, []byte)

	mu           sync.Mutex // guards the following; never held while calling out
	peers        map[identity.NodeID]*peer
	byAddr       map[netip.Addr]identity.NodeID
	removed      map[identity.NodeID]uint32 // the last incarnation of each removed peer
	local        localMeta
	changed      chan struct{}
	graceEnabled bool // show dead peers as online a little longer; set without a controller
}

// localMeta is the metadata that this machine has announced.
type localMeta struct {
	raw         []byte // encoded and signed
	content     Told   // decoded
	counter     uint64 // the highest used, including by earlier runs as far as known
	rawCounter  uint64 // the counter in raw
	ceiling     uint32 // the highest incarnation for which raw is valid
	incarnation uint32 // no lower than memberlist's
	superseded  bool   // peers ignore raw, because an earlier run had a higher counter
}

// peer is the state of one configured peer.
type peer struct {
	Member             // its online status and its decoded metadata
	raw         []byte // its metadata as signed; nil before the first
	counter     uint64 // the counter in raw
	ceiling     uint32 // the highest incarnation for which raw is valid
	incarnation uint32 // the highest accepted

	packets     *rate.Limiter
	streams     *rate.Limiter
	facts       *rate.Limiter
	revocations *rate.Limiter
	openStreams int

	joinPromptedAt   time.Time       // when a packet from it last prompted a join
	rebootFlagAt     time.Time       // when its Rebooting flag last changed
	suspendFlagAt    time.Time       // when its Suspending flag last changed, if it was online then
	deathClaimedBy   identity.NodeID // the first peer to claim that it is dead
	deathIncarnation uint32          // the incarnation in that claim
	newest           announcedHead   // its metadata with the highest counter
	quiet            bool            // the controllers report its presence, so it is not probed
	lastPacketAt     time.Time       // when a packet last came from it
	upSince          time.Time       // when it had come online, before memberlist declared it dead
	graceEnds        time.Time       // until then the peer is still shown as online
	allowedDials     int             // streams that may be opened to it although it is quiet
}

// announcedHead is signed metadata, with its counter and the head of the trust log that it
// announces.
type announcedHead struct {
	counter uint64
	head    Head
	raw     []byte
}

func newPeerTable(self identity.NodeID, mesh identity.MeshID, isMember func(identity.NodeID) bool) *peerTable {
	return &peerTable{
		self: self, mesh: mesh, isMember: isMember,
		peers: map[identity.NodeID]*peer{}, removed: map[identity.NodeID]uint32{}, changed: make(chan struct{}),
	}
}

// setPeers replaces the peers with ids, of which the sorted subset quiet are quiet. It expels the
// removed peers from memberlist, and reports whether there is a peer to join, because it is new or
// no longer quiet.
func (t *peerTable) setPeers(ids []identity.NodeID, quiet ...identity.NodeID) (hasPeerToJoin bool) {
	type expelled struct {
		id          identity.NodeID
		incarnation uint32
	}
	var toExpel []expelled

	t.mu.Lock()
	next := make(map[identity.NodeID]*peer, len(ids))
	byAddr := make(map[netip.Addr]identity.NodeID, len(ids))
	for _, id := range ids {
		if id == t.self {
			continue
		}

		p := t.peers[id]
		if p == nil {
			p = &peer{
				Member:      Member{ID: id},
				packets:     rate.NewLimiter(packetRate, packetBurst),
				streams:     rate.NewLimiter(streamRate, streamBurst),
				facts:       rate.NewLimiter(factRate, factBurst),
				revocations: rate.NewLimiter(revocationRate, revocationBurst),
			}
			hasPeerToJoin = true
			delete(t.removed, id)
		}

		isQuiet := mesh.Among(quiet, id)
		if p.quiet && !isQuiet {
			hasPeerToJoin = true
		}
		p.quiet = isQuiet
		next[id] = p
		byAddr[t.mesh.Address(id)] = id
	}

	// memberlist can know only those removed peers whose metadata has arrived.
	for id, p := range t.peers {
		if next[id] == nil && p.raw != nil {
			t.removed[id] = p.incarnation
			toExpel = append(toExpel, expelled{id, p.incarnation})
		}
	}

	if hasPeerToJoin || len(next) != len(t.peers) {
		t.notifyWatchers()
	}
	t.peers = next
	t.byAddr = byAddr
	t.mu.Unlock()

	for _, e := range toExpel {
		t.expel(e.id, e.incarnation)
	}
	return hasPeerToJoin
}

func (t *peerTable) notifyWatchers() {
	close(t.changed)
	t.changed = make(chan struct{})
}

func (t *peerTable) watchChanges() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

// admitPacket reports whether id is a peer, and whether its rate limit allows another packet. A
// packet from a peer that is listed as offline also prompts a join.
func (t *peerTable) admitPacket(id identity.NodeID, now time.Time) (isPeer, ok bool) {
	t.mu.Lock()
	p := t.peers[id]
	isPeer = p != nil
	ok = isPeer && p.packets.AllowN(now, 1)
	if ok {
		p.lastPacketAt = now
	}

	shouldJoin := ok && !p.Online && now.Sub(p.joinPromptedAt) > promptedJoinInterval
	if shouldJoin {
		p.joinPromptedAt = now
	}
	t.mu.Unlock()

	if shouldJoin {
		t.onOfflineSender(id)
	}
	return isPeer, ok
}

// openStream reports whether id is a peer, and whether its limits allow another stream. If so, the
// caller must call closeStream later.
func (t *peerTable) openStream(id identity.NodeID) (isPeer, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil || p.openStreams >= maxStreamsPerPeer || !p.streams.Allow() {
		return p != nil, false
	}
	p.openStreams++
	return true, true
}

func (t *peerTable) closeStream(id identity.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[id]; p != nil && p.openStreams > 0 {
		p.openStreams--
	}
}

// peerAt returns the peer that has an overlay address.
func (t *peerTable) peerAt(a netip.Addr) (identity.NodeID, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	id, ok := t.byAddr[a]
	return id, ok
}

func (t *peerTable) isPeer(id identity.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peers[id] != nil
}

// setOnline records that a member has come online or gone offline.
func (t *peerTable) setOnline(id identity.NodeID, online bool, now time.Time) {
	t.mu.Lock()
	p := t.peers[id]
	if p == nil {
		incarnation, gone := t.removed[id]
		t.mu.Unlock()
		if gone && online { // memberlist listed it again while it was being expelled
			t.expel(id, incarnation)
		}
		return
	}

	defer t.mu.Unlock()
	if p.Online != online {
		t.toggleOnline(p, now)
	}
}

// listMembers returns the peers in no particular order.
func (t *peerTable) listMembers() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]Member, 0, len(t.peers))
	for _, p := range t.peers {
		out = append(out, p.Member)
	}
	return out
}

// displayedMembers returns the peers as users see them, sorted by ID.
func (t *peerTable) displayedMembers() []Member {
	t.mu.Lock()
	out := make([]Member, 0, len(t.peers))
	for _, p := range t.peers {
		out = append(out, p.displayedStatus())
	}
	t.mu.Unlock()

	slices.SortFunc(out, func(a, b Member) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return out
}

func (t *peerTable) findMember(id identity.NodeID) (Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[id]; p != nil {
		return p.Member, true
	}
	return Member{}, false
}

// leafPeers returns the online peers that have few peers themselves, so that random gossip may miss
// them.
func (t *peerTable) leafPeers() []identity.NodeID {
	return t.filterOnline(func(peers, ours int) bool { return peers <= fewPeers || peers < ours/4 })
}

// lessConnectedPeers returns the online peers that have clearly fewer peers than this machine.
func (t *peerTable) lessConnectedPeers() []identity.NodeID {
	return t.filterOnline(func(peers, ours int) bool { return peers < ours*3/4 })
}

// filterOnline returns the online peers for which want accepts their number of peers and ours. It
// skips quiet peers that have sent nothing recently.
func (t *peerTable) filterOnline(want func(peers, ours int) bool) []identity.NodeID {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []identity.NodeID
	for id, p := range t.peers {
		if p.Online && !p.isQuietAndIdle() && want(int(p.Peers), len(t.peers)) {
			out = append(out, id)
		}
	}
	return out
}

func (t *peerTable) isOnline(id identity.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	return p != nil && p.Online
}

// These name the arguments of pickRandom.
const (
	noLimit      = -1
	amongOnline  = true
	amongOffline = false
)

// pickRandom returns up to n random peers with the given online state, or all of them if n is
// negative. It skips quiet peers that are idle.
func (t *peerTable) pickRandom(n int, online bool) []identity.NodeID {
	t.mu.Lock()
	var out []identity.NodeID
	for id, p := range t.peers {
		if p.Online == online && !p.isQuietAndIdle() {
			out = append(out, id)
		}
	}
	t.mu.Unlock()

	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	if n >= 0 && len(out) > n {
		out = out[:n]
	}
	return out
}

// countPeers returns the number of online peers and of all peers, without the idle quiet peers.
func (t *peerTable) countPeers() (online, all int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.isQuietAndIdle() {
			continue
		}
		all++
		if p.Online {
			online++
		}
	}
	return online, all
}
