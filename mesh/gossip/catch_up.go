package gossip

import (
	"context"
	"math/rand/v2"
	"time"

	"warren/internal/retry"
	"warren/mesh/identity"
)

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
	// A peer whose offer has not changed is retried after minPeerBackoff, which doubles up to
	// maxPeerBackoff. It may have data that we cannot accept.
	minPeerBackoff = 2 * time.Second
	maxPeerBackoff = 5 * time.Minute
	// maxFetchInterval limits the time between two fetches from any peers, which doubles while the
	// fetches bring nothing.
	maxFetchInterval = time.Minute
)

// offer pairs the versions that a peer has announced with this machine's versions.
type offer struct {
	head, ownHead               Head
	policy, ownPolicy           uint64
	changes, ownChanges         uint64
	revocations, ownRevocations [16]byte
}

// fetchAttempt records the last fetch from a peer, and when it may be repeated.
type fetchAttempt struct {
	offer   offer
	retryAt time.Time
	backoff time.Duration
}

// catchUp fetches from peers that are ahead of this machine in the trust log, the policy, the
// record changes or the revocations. It also reports forked logs. It runs until ctx ends.
func (p *Pool) catchUp(ctx context.Context) error {
	tried := map[identity.NodeID]fetchAttempt{}
	forked := map[identity.NodeID]Head{}
	interval := minFetchInterval
	for {
		watch := p.peers.watchChanges()
		p.reportForks(forked)
		peer, next := p.pickPeerAhead(tried, time.Now())
		if peer.IsZero() {
			var retryDue <-chan time.Time
			if !next.IsZero() {
				retryDue = time.After(time.Until(next))
			}
			select {
			case <-ctx.Done():
				return nil
			case <-watch:
			case <-p.applied:
			case <-retryDue:
			}
			continue
		}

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

// fetchFrom calls Config.Behind for peer, and returns false if that did not advance our state.
func (p *Pool) fetchFrom(ctx context.Context, peer identity.NodeID, tried map[identity.NodeID]fetchAttempt) bool {
	m, ok := p.peers.findMember(peer)
	if !ok {
		return true
	}

	o := p.offerOf(m)
	a := tried[peer]
	if a.offer != o {
		a = fetchAttempt{offer: o}
	}
	a.backoff = min(max(2*a.backoff, minPeerBackoff), maxPeerBackoff)

	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if err := p.cfg.Behind(ctx, peer); err != nil {
		p.cfg.Log.Debug("peer with more gave none", "node", peer.Short(), "err", err)
	}

	a.retryAt = time.Now().Add(retry.Jitter(a.backoff))
	tried[peer] = a
	return p.offerOf(m) != o
}

func (p *Pool) offerOf(m Member) offer {
	state := p.state.Load()
	return offer{
		head: m.Head, ownHead: state.Head, policy: m.Policy, ownPolicy: state.Policy,
		changes: m.Changes, ownChanges: state.Changes,
		revocations: m.Revocations, ownRevocations: state.digest,
	}
}

// pickPeerAhead chooses the online peer to fetch from. Among the peers that are ahead and not in
// back-off, it picks one with the longest log. If all are in back-off, next is when the first may
// be retried.
func (p *Pool) pickPeerAhead(tried map[identity.NodeID]fetchAttempt, now time.Time) (best identity.NodeID, next time.Time) {
	if p.cfg.Behind == nil {
		return best, next
	}

	state := p.state.Load()
	var maxEntries uint64
	ties := 0
	for _, m := range p.peers.listMembers() {
		hasNewerState := m.Head.Entries > state.Head.Entries || m.Policy > state.Policy || m.Changes > state.Changes
		hasOtherRevocations := m.Revoked >= uint32(len(state.Revocations)) && m.Revoked > 0 && m.Revocations != state.digest
		isAhead := hasNewerState || hasOtherRevocations
		if !m.Online || !isAhead {
			continue
		}
		if a, ok := tried[m.ID]; ok && a.offer == p.offerOf(m) && now.Before(a.retryAt) {
			if next.IsZero() || a.retryAt.Before(next) {
				next = a.retryAt
			}
			continue
		}

		switch {
		case best.IsZero() || m.Head.Entries > maxEntries:
			best = m.ID
			maxEntries = m.Head.Entries
			ties = 1
		case m.Head.Entries == maxEntries:
			ties++
			if rand.IntN(ties) == 0 {
				best = m.ID
			}
		}
	}
	return best, next
}

// reportForks raises an event, once for each head, when a peer's log is not a prefix of our log.
func (p *Pool) reportForks(forked map[identity.NodeID]Head) {
	if p.cfg.Known == nil {
		return
	}

	own := p.state.Load().Head
	for _, m := range p.peers.listMembers() {
		if m.Head.Entries == 0 || m.Head.Entries > own.Entries || forked[m.ID] == m.Head {
			continue
		}
		if p.cfg.Known(m.Head.Hash, m.Head.Entries) {
			delete(forked, m.ID)
			continue
		}

		forked[m.ID] = m.Head
		p.queueEvent(Event{Kind: HeadForked, Node: m.ID, Was: own, Now: m.Head})
	}
}
