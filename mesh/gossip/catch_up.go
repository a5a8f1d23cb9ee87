package gossip

import (
	"context"
	"math/rand/v2"
	"time"

	"warren/internal/retry"
	"warren/mesh/identity"
)

// Members replicate four things: the trust log (the signed chain that defines the membership), the
// access policy, the signed changes to members' records, and the revocations. Each member gossips
// its position in all four. This file fetches from a peer whose position is ahead of ours, so that
// updates spread even without a controller.

const (
	// Before a fetch we wait a random time of up to fetchDelayPerMember for each online member, and
	// at most maxFetchDelay. All members have heard the same announcement, and a controller may
	// deliver the update meanwhile.
	fetchDelayPerMember = 20 * time.Millisecond
	maxFetchDelay       = 2 * time.Second
	// minFetchInterval is the least time between two fetches.
	minFetchInterval = time.Second
	// fetchTimeout limits one fetch.
	fetchTimeout = 30 * time.Second
	// If neither a peer's position nor ours has changed, the peer is retried after minPeerBackoff,
	// which doubles up to maxPeerBackoff. It may have data that we cannot accept.
	minPeerBackoff = 2 * time.Second
	maxPeerBackoff = 5 * time.Minute
	// maxFetchInterval limits the time between two fetches from any peers, which doubles while the
	// fetches bring nothing.
	maxFetchInterval = time.Minute
)

// position says how much of the replicated state a member has.
type position struct {
	head        Head     // length and last hash of the trust log
	policy      uint64   // revision of the policy
	changes     uint64   // number of changes to members' records
	revocations [16]byte // digest of all revocations
}

// positionPair holds the position that a peer has announced, and this machine's position.
type positionPair struct{ theirs, ours position }

// fetchAttempt records the last fetch from a peer, and when it may be repeated.
type fetchAttempt struct {
	positions positionPair
	retryAt   time.Time
	backoff   time.Duration
}

// catchUp fetches from peers that are ahead of this machine, and reports peers whose trust log has
// forked from ours. It runs until ctx ends.
func (p *Pool) catchUp(ctx context.Context) error {
	tried := map[identity.NodeID]fetchAttempt{}
	forked := map[identity.NodeID]Head{}
	interval := minFetchInterval
	for {
		peersChanged := p.peers.watchChanges()
		p.reportForks(forked)
		peer, nextRetry := p.pickPeerAhead(tried, time.Now())
		if peer.IsZero() {
			// There is nobody to fetch from. Wait for a change, or for the end of a back-off.
			var retryDue <-chan time.Time
			if !nextRetry.IsZero() {
				retryDue = time.After(time.Until(nextRetry))
			}
			select {
			case <-ctx.Done():
				return nil
			case <-peersChanged:
			case <-p.applied: // this machine's own state was updated
			case <-retryDue:
			}
			continue
		}

		// Pause, and pick again, because the update may arrive by itself meanwhile.
		online, _ := p.peers.countPeers()
		if !retry.Pause(ctx, rand.N(min(time.Duration(online+1)*fetchDelayPerMember, maxFetchDelay))) {
			return nil
		}
		if peer, _ = p.pickPeerAhead(tried, time.Now()); peer.IsZero() {
			continue
		}

		if p.fetchFrom(ctx, peer, tried) {
			interval = minFetchInterval
		} else {
			interval = min(2*interval, maxFetchInterval)
		}
		if !retry.Pause(ctx, retry.Jitter(interval)) {
			return nil
		}
	}
}

// fetchFrom fetches from peer through the callback Config.Behind, and records the attempt in tried.
// It returns false if the fetch did not advance our position.
func (p *Pool) fetchFrom(ctx context.Context, peer identity.NodeID, tried map[identity.NodeID]fetchAttempt) bool {
	member, ok := p.peers.findMember(peer)
	if !ok {
		return true // the peer has just been removed, which is no reason to slow down
	}

	before := p.currentPositions(member)
	attempt := tried[peer]
	if attempt.positions != before {
		attempt = fetchAttempt{positions: before}
	}
	attempt.backoff = min(max(2*attempt.backoff, minPeerBackoff), maxPeerBackoff)

	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if err := p.cfg.Behind(ctx, peer); err != nil {
		p.cfg.Log.Debug("peer with more gave none", "node", peer.Short(), "err", err)
	}

	attempt.retryAt = time.Now().Add(retry.Jitter(attempt.backoff))
	tried[peer] = attempt
	return p.currentPositions(member) != before
}

func (p *Pool) currentPositions(m Member) positionPair {
	state := p.state.Load()
	return positionPair{
		theirs: position{head: m.Head, policy: m.Policy, changes: m.Changes, revocations: m.Revocations},
		ours:   position{head: state.Head, policy: state.Policy, changes: state.Changes, revocations: state.revocationDigest},
	}
}

// pickPeerAhead chooses the online peer to fetch from. Among the peers that are ahead and not in
// back-off, it picks one with the longest log. If all are in back-off, nextRetry is when the first
// may be retried.
func (p *Pool) pickPeerAhead(tried map[identity.NodeID]fetchAttempt, now time.Time) (best identity.NodeID, nextRetry time.Time) {
	if p.cfg.Behind == nil { // fetching is not configured
		return best, nextRetry
	}

	state := p.state.Load()
	var maxEntries uint64
	ties := 0
	for _, member := range p.peers.listMembers() {
		hasNewerState := member.Head.Entries > state.Head.Entries || member.Policy > state.Policy || member.Changes > state.Changes
		// A peer with at least as many revocations (Revoked) but another digest has one that we
		// lack.
		hasOtherRevocations := member.Revoked >= uint32(len(state.Revocations)) && member.Revoked > 0 && member.Revocations != state.revocationDigest
		isAhead := hasNewerState || hasOtherRevocations
		if !member.Online || !isAhead {
			continue
		}
		if a, ok := tried[member.ID]; ok && a.positions == p.currentPositions(member) && now.Before(a.retryAt) {
			if nextRetry.IsZero() || a.retryAt.Before(nextRetry) {
				nextRetry = a.retryAt
			}
			continue
		}

		switch {
		case best.IsZero() || member.Head.Entries > maxEntries:
			best = member.ID
			maxEntries = member.Head.Entries
			ties = 1
		case member.Head.Entries == maxEntries:
			ties++
			if rand.IntN(ties) == 0 { // gives each of the tied peers the same chance
				best = member.ID
			}
		}
	}
	return best, nextRetry
}

// reportForks raises an event when a peer's log is not a prefix of our log. forked holds the head
// that was last reported for each peer, so that no event is repeated.
func (p *Pool) reportForks(forked map[identity.NodeID]Head) {
	if p.cfg.Known == nil {
		return
	}

	ourHead := p.state.Load().Head
	for _, m := range p.peers.listMembers() {
		// A log that is longer than ours can be compared only after we have caught up.
		if m.Head.Entries == 0 || m.Head.Entries > ourHead.Entries || forked[m.ID] == m.Head {
			continue
		}
		isPrefixOfOurs := p.cfg.Known(m.Head.Hash, m.Head.Entries)
		if isPrefixOfOurs {
			delete(forked, m.ID)
			continue
		}

		forked[m.ID] = m.Head
		p.queueEvent(Event{Kind: HeadForked, Node: m.ID, Was: ourHead, Now: m.Head})
	}
}
