package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"warren/mesh"
	"warren/mesh/identity"
)

// What one peer may ask of us. An honest one of a pool of two needs a tenth.
const (
	packetRate  = 100 // a second
	packetBurst = 300
	streamRate  = 10 // a second
	streamBurst = 30
	streamsEach = 4 // at a time
	// These count statements that have to be verified. A burst fills half of their queue.
	factRate, factBurst             = 200, 1024
	revocationRate, revocationBurst = 50, 128
)

// fewPeers is how many members are told one by one.
const fewPeers = 16

// greetAgain lies between two attempts to meet a peer because it was heard.
const greetAgain = 5 * time.Second

// headroom is how many incarnations one meta is good for. Each refuted lie
// costs one; near the end the member signs a new meta.
const (
	headroom = 256
	nearEnd  = 32
)

var (
	errStranger = errors.New("not a member of this pool")
	errForged   = errors.New("not said by the one it speaks of")
	errReplayed = errors.New("older than what is known")
	errSuperior = errors.New("incarnation beyond what the member signed")
)

// peerTable is what is known of this pool: whom the plan lets us meet, what they said
// of themselves, and who is up.
type peerTable struct {
	self   identity.NodeID
	mesh   identity.MeshID
	member func(identity.NodeID) bool
	// urgent asks for a new meta of our own; notice takes an event; expel wants
	// a member out of the library's list. None of them may block.
	// heard gets a peer that speaks although it is not listed.
	urgent func()
	notice func(Event)
	expel  func(identity.NodeID, uint32)
	heard  func(identity.NodeID)
	// stranded is Config.Stranded, and remind is Pool.remind.
	stranded, remind func(identity.NodeID, []byte)

	mu      sync.Mutex // guards the following; never held while calling out
	peers   map[identity.NodeID]*peer
	byAddr  map[netip.Addr]identity.NodeID
	gone    map[identity.NodeID]uint32 // incarnation of those put out
	me      own
	changed chan struct{}
	patient bool // State.Stranded
}

// own is this machine as the others may see it.
type own struct {
	raw         []byte
	told        Told
	counter     uint64 // the highest used, by earlier runs too as far as known
	spoken      uint64 // the one in raw
	ceiling     uint32
	incarnation uint32 // no lower than the library's
	again       bool   // raw is not heard: an earlier run had a higher counter
}

type peer struct {
	Member
	raw         []byte // the meta the Told of Member came from; nil before
	counter     uint64
	ceiling     uint32
	incarnation uint32 // the highest let through
	packets     *rate.Limiter
	streams     *rate.Limiter
	facts       *rate.Limiter
	revocations *rate.Limiter
	open        int             // streams
	greeted     time.Time       // when it was last to be met because it was heard
	announced   time.Time       // when it last began or ceased to say Rebooting
	powered     time.Time       // when it last began or ceased to say Suspending, if that was heard live
	buriedBy    identity.NodeID // who said first that it is dead, in
	buriedAs    uint32          // this incarnation
	newest      statedHead      // of its meta with the highest counter
	quiet       bool            // as in State
	spoke       time.Time       // when a packet last came from it
	upSince     time.Time       // Since from before memberlist declared the peer dead
	graceEnds   time.Time       // until then the peer is still shown as online
	dials       int             // streams that may be opened to it although it is quiet
}

// statedHead is a meta with its counter, and the head that it names.
type statedHead struct {
	counter uint64
	head    Head
	raw     []byte
}

func newPeerTable(self identity.NodeID, mesh identity.MeshID, member func(identity.NodeID) bool) *peerTable {
	return &peerTable{
		self: self, mesh: mesh, member: member,
		peers: map[identity.NodeID]*peer{}, gone: map[identity.NodeID]uint32{}, changed: make(chan struct{}),
	}
}

// apply makes ids the peers. It reports whether there are more of them to meet.
func (t *peerTable) apply(ids []identity.NodeID, quiet ...identity.NodeID) (added bool) {
	type expelled struct {
		id          identity.NodeID
		incarnation uint32
	}
	var out []expelled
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
			added = true
			delete(t.gone, id)
		}
		isQuiet := mesh.Among(quiet, id)
		added = added || p.quiet && !isQuiet
		next[id], p.quiet = p, isQuiet
		byAddr[t.mesh.Address(id)] = id
	}
	for id, p := range t.peers {
		if next[id] == nil && p.raw != nil {
			t.gone[id] = p.incarnation
			out = append(out, expelled{id, p.incarnation})
		}
	}
	if added || len(next) != len(t.peers) {
		t.wake()
	}
	t.peers = next
	t.byAddr = byAddr
	t.mu.Unlock()
	for _, e := range out {
		t.expel(e.id, e.incarnation)
	}
	return added
}

func (t *peerTable) wake() {
	close(t.changed)
	t.changed = make(chan struct{})
}

func (t *peerTable) watch() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

// admits tells whether a packet of a peer may be looked at.
func (t *peerTable) admits(id identity.NodeID, now time.Time) (isPeer, ok bool) {
	t.mu.Lock()
	p := t.peers[id]
	isPeer = p != nil
	ok = isPeer && p.packets.AllowN(now, 1)
	if ok {
		p.spoke = now
	}
	unlisted := ok && !p.Online && now.Sub(p.greeted) > greetAgain
	if unlisted {
		p.greeted = now
	}
	t.mu.Unlock()
	if unlisted {
		t.heard(id)
	}
	return isPeer, ok
}

func (t *peerTable) openStream(id identity.NodeID) (isPeer, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil || p.open >= streamsEach || !p.streams.Allow() {
		return p != nil, false
	}
	p.open++
	return true, true
}

func (t *peerTable) closeStream(id identity.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[id]; p != nil && p.open > 0 {
		p.open--
	}
}

// peerAt names the peer that has an overlay address.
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

// vouch checks that id may be said to be alive with meta raw and incarnation,
// as source says. Peers may speak of each other; the words must be the
// subject's own.
func (t *peerTable) vouch(source, id identity.NodeID, raw []byte, incarnation uint32) error {
	if id == t.self {
		return t.vouchSelf(raw, incarnation)
	}
	if !t.member(id) {
		return errStranger
	}
	t.mu.Lock()
	p := t.peers[id]
	known := p != nil && bytes.Equal(p.raw, raw)
	var held meta
	if known {
		held = meta{counter: p.counter, ceiling: p.ceiling}
	}
	t.mu.Unlock()
	switch {
	case p == nil:
		return errStranger
	case !known:
		var err error
		if held, err = openMeta(t.mesh, raw); err != nil {
			return errors.Join(errForged, err)
		}
		if held.node != id {
			return fmt.Errorf("%w: meta of %s", errForged, held.node.Short())
		}
	}
	if incarnation > held.ceiling || incarnation == math.MaxUint32 {
		return errSuperior
	}
	return t.take(source, id, raw, held, incarnation, known)
}

// take keeps a meta that proved genuine unless a newer one is known. From the
// member itself even an older one counts: its clock may have been set back,
// and no third party can send from its address.
func (t *peerTable) take(source, id identity.NodeID, raw []byte, m meta, incarnation uint32, known bool) error {
	t.mu.Lock()
	p := t.peers[id]
	if p == nil {
		t.mu.Unlock()
		return errStranger
	}
	if m.counter < p.counter && (source != id || time.Since(p.announced) < announcementHold) {
		t.mu.Unlock()
		return errReplayed
	}
	p.incarnation = max(p.incarnation, incarnation)
	if known {
		t.mu.Unlock()
		return nil
	}
	// A message that comes late names an older head, and that is no reason for alarm.
	was := p.Told
	before := p.newest
	newer := m.counter > p.newest.counter
	p.raw = bytes.Clone(raw)
	if newer {
		p.newest = statedHead{m.counter, m.Head, p.raw}
	}
	stranded := p.quiet && m.Power&Stranded != 0
	p.Told = m.Told
	p.counter = m.counter
	p.ceiling = m.ceiling
	if (was.Power^m.Power)&Rebooting != 0 {
		p.announced = time.Now()
	}
	if (was.Power^m.Power)&Suspending != 0 {
		p.powered = time.Time{}
		if p.Online {
			p.powered = time.Now()
		}
	}
	if was != p.Told {
		t.wake()
	}
	t.mu.Unlock()
	if newer && m.Head.Entries < before.head.Entries {
		t.notice(Event{Kind: HeadBackwards, Node: id, Was: before.head, Now: m.Head})
	}
	if stranded && newer {
		t.stranded(id, bytes.Clone(raw))
	} else if stranded && source == id {
		t.remind(id, before.raw)
	}
	return nil
}

// vouchSelf judges what others say of this machine. Words of an earlier run
// are genuine too; the library answers them with a higher incarnation.
func (t *peerTable) vouchSelf(raw []byte, incarnation uint32) error {
	t.mu.Lock()
	same := bytes.Equal(raw, t.me.raw)
	t.mu.Unlock()
	var earlier meta
	if !same {
		var err error
		if earlier, err = openMeta(t.mesh, raw); err != nil {
			return errors.Join(errForged, err)
		}
		if earlier.node != t.self {
			return errForged
		}
	}
	t.mu.Lock()
	ceiling := t.me.ceiling
	if !same {
		ceiling = earlier.ceiling
		// Our clock was set back since: the next meta must count on from here.
		t.me.counter = max(t.me.counter, earlier.counter)
	}
	if incarnation > ceiling || incarnation == math.MaxUint32 {
		t.mu.Unlock()
		return errSuperior
	}
	if !same && earlier.counter >= t.me.spoken {
		t.me.again = true
	}
	again := t.refuted(incarnation)
	t.mu.Unlock()
	if again {
		t.urgent()
	}
	return nil
}

// refuted follows the library, which answers an accusation of its own
// incarnation or above with the one after it. It tells whether a new meta is
// due.
func (t *peerTable) refuted(incarnation uint32) bool {
	if incarnation >= t.me.incarnation {
		t.me.incarnation = incarnation + 1
	}
	return t.due()
}

// due tells whether this machine has to speak again, whatever it says.
func (t *peerTable) due() bool { return t.me.again || t.me.incarnation+nearEnd > t.me.ceiling }

// accuse checks that id may be said to be suspect, dead or gone by from, as
// source says. In a push/pull the accusation carries the subject's meta, else
// raw is nil.
func (t *peerTable) accuse(id, from identity.NodeID, incarnation uint32, raw []byte) error {
	if from != t.self && !t.member(from) {
		return errStranger
	}
	if id == t.self {
		if raw != nil {
			return t.vouchSelf(raw, incarnation)
		}
		return t.accuseSelf(incarnation)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil || p.raw == nil {
		return errStranger
	}
	if incarnation > max(p.ceiling, p.incarnation) || incarnation == math.MaxUint32 {
		return errSuperior
	}
	p.incarnation = max(p.incarnation, incarnation)
	return nil
}

// buried tells whether id may be taken for dead or gone at once, for source
// says so: if it speaks of itself, or a second one says the same. Who is really
// dead is said to be so by many within a second; what one alone says is a
// suspicion, which the living refute in time.
func (t *peerTable) buried(source, id identity.NodeID, incarnation uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if source == id || p == nil {
		return true
	}
	if p.buriedAs == incarnation && !p.buriedBy.IsZero() && p.buriedBy != source {
		return true
	}
	p.buriedBy = source
	p.buriedAs = incarnation
	return false
}

func (t *peerTable) accuseSelf(incarnation uint32) error {
	t.mu.Lock()
	if incarnation > t.me.ceiling {
		t.mu.Unlock()
		return errSuperior
	}
	again := t.refuted(incarnation)
	t.mu.Unlock()
	if again {
		t.urgent()
	}
	return nil
}

// vouched is the last look, when the library is about to list a member.
func (t *peerTable) vouched(id identity.NodeID, raw []byte) error {
	if id == t.self {
		return nil
	}
	if !t.member(id) {
		return errStranger
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil {
		return errStranger
	}
	if !bytes.Equal(p.raw, raw) {
		return errReplayed
	}
	return nil
}

// renew makes the next meta of this machine. The library takes the next
// incarnation with each.
func (t *peerTable) renew(key identity.NodeKey, told Told, now time.Time) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.me.told = told
	t.me.counter = max(t.me.counter+1, uint64(max(now.UnixMilli(), 0)))
	t.me.spoken = t.me.counter
	t.me.again = false
	t.me.incarnation++
	t.me.ceiling = min(t.me.incarnation, math.MaxUint32-2*headroom) + headroom
	t.me.raw = seal(key, t.mesh, meta{Told: told, counter: t.me.counter, ceiling: t.me.ceiling})
	return t.me.raw
}

// spoken is what this machine said of itself last, and whether it should say
// it anew whatever it is.
func (t *peerTable) spoken() (told Told, again bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.me.told, t.due()
}

// mark notes who came and who went.
func (t *peerTable) mark(id identity.NodeID, online bool, now time.Time) {
	t.mu.Lock()
	p := t.peers[id]
	if p == nil {
		incarnation, gone := t.gone[id]
		t.mu.Unlock()
		if gone && online { // it slipped in while it was put out
			t.expel(id, incarnation)
		}
		return
	}
	defer t.mu.Unlock()
	if p.Online != online {
		t.turn(p, now)
	}
}

// all lists the peers in no order.
func (t *peerTable) all() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]Member, 0, len(t.peers))
	for _, p := range t.peers {
		out = append(out, p.Member)
	}
	return out
}

// picture lists the peers by id.
func (t *peerTable) picture() []Member {
	t.mu.Lock()
	out := make([]Member, 0, len(t.peers))
	for _, p := range t.peers {
		out = append(out, p.shown())
	}
	t.mu.Unlock()
	slices.SortFunc(out, func(a, b Member) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return out
}

func (t *peerTable) one(id identity.NodeID) (Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[id]; p != nil {
		return p.Member, true
	}
	return Member{}, false
}

// leaves are the peers online that have few peers themselves, so that they may
// not hear from others what we say to some.
func (t *peerTable) leaves() []identity.NodeID {
	return t.online(func(peers, ours int) bool { return peers <= fewPeers || peers < ours/4 })
}

// lesser are the peers online that have clearly fewer peers than we.
func (t *peerTable) lesser() []identity.NodeID {
	return t.online(func(peers, ours int) bool { return peers < ours*3/4 })
}

func (t *peerTable) online(want func(peers, ours int) bool) []identity.NodeID {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []identity.NodeID
	for id, p := range t.peers {
		if p.Online && !p.silent() && want(int(p.Peers), len(t.peers)) {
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

// pick chooses up to n peers at random, of those that are online or of those
// that are not, but no silent one. n below zero is all.
func (t *peerTable) pick(n int, online bool) []identity.NodeID {
	t.mu.Lock()
	var out []identity.NodeID
	for id, p := range t.peers {
		if p.Online == online && !p.silent() {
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

// count tells how many peers are online, and how many there are, without the silent.
func (t *peerTable) count() (online, all int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.silent() {
			continue
		}
		all++
		if p.Online {
			online++
		}
	}
	return online, all
}
