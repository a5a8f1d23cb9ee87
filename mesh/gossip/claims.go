package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"

	"warren/mesh/identity"
)

// The memberlist library gossips claims that a member is alive, and accusations that it is suspect
// or dead. The claim with the highest incarnation number wins, and a member refutes an accusation
// by raising its number. memberlist believes anybody, so this file validates each claim first.
//
// The proof is the member's signed metadata. Besides its content (the type Told: head of the trust
// log, power state and so on), it has a counter, which orders it and exposes replays, and a
// ceiling, which is the highest incarnation that anybody may claim for the member.

// incarnationHeadroom is how far the ceiling of new metadata lies above the current incarnation.
// Each refutation uses up one number. With fewer than renewalMargin left, the member signs new
// metadata.
const (
	incarnationHeadroom = 256
	renewalMargin       = 32
)

var (
	errNotPeer      = errors.New("not a member of this pool")
	errForged       = errors.New("not said by the one it speaks of")
	errReplayed     = errors.New("older than what is known")
	errAboveCeiling = errors.New("incarnation beyond what the member signed")
)

// acceptAlive checks a claim by the peer source that member id is alive, and stores the metadata
// raw that comes with it. Any peer may pass on such a claim, but the member itself must have signed
// the metadata.
func (t *peerTable) acceptAlive(source, id identity.NodeID, raw []byte, incarnation uint32) error {
	if id == t.self {
		return t.acceptOwnMeta(raw, incarnation)
	}
	if !t.isMember(id) {
		return errNotPeer
	}

	// Metadata that equals the stored copy needs no second signature check.
	t.mu.Lock()
	p := t.peers[id]
	isStored := p != nil && bytes.Equal(p.raw, raw)
	var verified meta
	if isStored {
		verified = meta{counter: p.counter, ceiling: p.ceiling}
	}
	t.mu.Unlock()

	switch {
	case p == nil:
		return errNotPeer
	case !isStored:
		var err error
		if verified, err = openMeta(t.mesh, raw); err != nil {
			return errors.Join(errForged, err)
		}
		if verified.node != id {
			return fmt.Errorf("%w: meta of %s", errForged, verified.node.Short())
		}
	}

	// Nothing could ever outbid the largest incarnation, so it is always refused.
	if incarnation > verified.ceiling || incarnation == math.MaxUint32 {
		return errAboveCeiling
	}
	return t.storeMeta(source, id, raw, verified, incarnation, isStored)
}

// storeMeta stores the verified metadata m of member id, unless it is a replay. If isStored says
// that this metadata is stored already, only the incarnation is updated.
func (t *peerTable) storeMeta(source, id identity.NodeID, raw []byte, m meta, incarnation uint32, isStored bool) error {
	t.mu.Lock()
	p := t.peers[id]
	if p == nil {
		t.mu.Unlock()
		return errNotPeer
	}

	// Older metadata is accepted only from the member itself, whose clock may have been set back;
	// nobody else can send from its address. Just after a reboot announcement even that is refused,
	// so that a delayed message cannot undo the announcement.
	if m.counter < p.counter && (source != id || time.Since(p.rebootFlagAt) < rebootAnnouncementHold) {
		t.mu.Unlock()
		return errReplayed
	}

	p.incarnation = max(p.incarnation, incarnation)
	if isStored {
		t.mu.Unlock()
		return nil
	}

	// The metadata with the highest counter is kept separately. A delayed message names an older
	// head of the trust log, which must not be mistaken for a rollback.
	prevContent := p.Told
	prevNewest := p.newest
	newer := m.counter > p.newest.counter
	p.raw = bytes.Clone(raw)
	if newer {
		p.newest = announcedHead{m.counter, m.Head, p.raw}
	}

	// A quiet peer relies on the controllers to report its presence. If it says that it reaches
	// none of them, it is stranded, and its metadata serves as its sign of life.
	stranded := p.quiet && m.Power&Stranded != 0
	p.Told = m.Told
	p.counter = m.counter
	p.ceiling = m.ceiling

	// Record when the flags for reboot and sleep were toggled.
	if (prevContent.Power^m.Power)&Rebooting != 0 {
		p.rebootFlagAt = time.Now()
	}
	if (prevContent.Power^m.Power)&Suspending != 0 {
		p.suspendFlagAt = time.Time{}
		if p.Online {
			p.suspendFlagAt = time.Now()
		}
	}

	if prevContent != p.Told {
		t.notifyWatchers()
	}
	t.mu.Unlock()

	// Report a trust log that has become shorter.
	if newer && m.Head.Entries < prevNewest.head.Entries {
		t.onEvent(Event{Kind: HeadBackwards, Node: id, Was: prevNewest.head, Now: m.Head})
	}

	// Pass a sign of life on. If its counter has fallen behind, send the peer its own newest
	// metadata instead, so that it continues from that counter.
	if stranded && newer {
		t.onStranded(id, bytes.Clone(raw))
	} else if stranded && source == id {
		t.sendNewestMeta(id, prevNewest.raw)
	}
	return nil
}

// acceptOwnMeta checks a claim that carries this machine's own metadata. Metadata from an earlier
// run is genuine too, and memberlist refutes it with a higher incarnation.
func (t *peerTable) acceptOwnMeta(raw []byte, incarnation uint32) error {
	t.mu.Lock()
	isCurrent := bytes.Equal(raw, t.local.raw)
	t.mu.Unlock()

	var earlier meta
	if !isCurrent {
		var err error
		if earlier, err = openMeta(t.mesh, raw); err != nil {
			return errors.Join(errForged, err)
		}
		if earlier.node != t.self {
			return errForged
		}
	}

	t.mu.Lock()
	ceiling := t.local.ceiling
	if !isCurrent {
		ceiling = earlier.ceiling
		// If our clock has been set back since, the next metadata must continue from this counter.
		t.local.counter = max(t.local.counter, earlier.counter)
	}
	if incarnation > ceiling || incarnation == math.MaxUint32 {
		t.mu.Unlock()
		return errAboveCeiling
	}

	if !isCurrent && earlier.counter >= t.local.rawCounter {
		t.local.superseded = true // peers would reject our current metadata as a replay
	}
	mustRenew := t.trackRefutation(incarnation)
	t.mu.Unlock()

	if mustRenew {
		t.requestRenewal()
	}
	return nil
}

// trackRefutation mirrors memberlist, which refutes an accusation at or above its own incarnation
// by taking the next number. It reports whether new metadata must be signed. The caller holds t.mu.
func (t *peerTable) trackRefutation(incarnation uint32) bool {
	if incarnation >= t.local.incarnation {
		t.local.incarnation = incarnation + 1
	}
	return t.needsRenewal()
}

// needsRenewal reports whether this machine must sign new metadata even if the content is
// unchanged. The caller holds t.mu.
func (t *peerTable) needsRenewal() bool {
	return t.local.superseded || t.local.incarnation+renewalMargin > t.local.ceiling
}

// acceptAccusation checks a claim by accuser that member id is suspect, is dead or has left. When
// peers exchange their whole member lists, raw is the accused member's metadata; otherwise it is
// nil.
func (t *peerTable) acceptAccusation(id, accuser identity.NodeID, incarnation uint32, raw []byte) error {
	if accuser != t.self && !t.isMember(accuser) {
		return errNotPeer
	}

	if id == t.self {
		if raw != nil {
			return t.acceptOwnMeta(raw, incarnation)
		}
		return t.acceptAccusationOfSelf(incarnation)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil || p.raw == nil {
		return errNotPeer
	}
	if incarnation > max(p.ceiling, p.incarnation) || incarnation == math.MaxUint32 {
		return errAboveCeiling
	}

	p.incarnation = max(p.incarnation, incarnation)
	return nil
}

// confirmDeath records a claim by source that id is dead or has left, and reports whether to
// believe it at once. That requires the member itself, or a second peer, to make the claim. Many
// peers report a real death within a second; a single claim is only a suspicion, which a live
// member refutes in time.
func (t *peerTable) confirmDeath(source, id identity.NodeID, incarnation uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if source == id || p == nil {
		return true
	}
	if p.deathIncarnation == incarnation && !p.deathClaimedBy.IsZero() && p.deathClaimedBy != source {
		return true
	}

	p.deathClaimedBy = source
	p.deathIncarnation = incarnation
	return false
}

func (t *peerTable) acceptAccusationOfSelf(incarnation uint32) error {
	t.mu.Lock()
	if incarnation > t.local.ceiling {
		t.mu.Unlock()
		return errAboveCeiling
	}

	mustRenew := t.trackRefutation(incarnation)
	t.mu.Unlock()
	if mustRenew {
		t.requestRenewal()
	}
	return nil
}

// checkListable is the final check before memberlist lists a member: it must still be a peer, and
// raw must be its stored metadata.
func (t *peerTable) checkListable(id identity.NodeID, raw []byte) error {
	if id == t.self {
		return nil
	}
	if !t.isMember(id) {
		return errNotPeer
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil {
		return errNotPeer
	}
	if !bytes.Equal(p.raw, raw) {
		return errReplayed
	}
	return nil
}

// signNextMeta signs and returns this machine's next metadata. Its counter is the time in Unix
// milliseconds, unless that would not be an increase.
func (t *peerTable) signNextMeta(key identity.NodeKey, content Told, now time.Time) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.local.content = content
	t.local.counter = max(t.local.counter+1, uint64(max(now.UnixMilli(), 0)))
	t.local.rawCounter = t.local.counter
	t.local.superseded = false

	t.local.incarnation++ // as memberlist does for each new metadata
	t.local.ceiling = min(t.local.incarnation, math.MaxUint32-2*incarnationHeadroom) + incarnationHeadroom
	t.local.raw = signMeta(key, t.mesh, meta{Told: content, counter: t.local.counter, ceiling: t.local.ceiling})
	return t.local.raw
}

// lastAnnounced returns this machine's latest metadata, and whether it must be signed again even if
// unchanged.
func (t *peerTable) lastAnnounced() (content Told, mustRenew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.local.content, t.needsRenewal()
}
