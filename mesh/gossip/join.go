package gossip

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
	"warren/mesh/identity"
)

// The gossip pool consists of this machine and its configured peers. The memberlist library treats
// a peer as online only after it has learnt of it. "Joining" a peer brings that about: the two
// machines connect and exchange their lists of members.

const (
	// joinPeerCount is how many peers a member joins with at the start, and after it has been
	// alone.
	joinPeerCount = 3
	// A member tries one offline peer in each interval of joinIntervalPerMember times the online
	// members, so the whole pool makes two attempts a second, however large it is. This heals
	// partitions, since memberlist forgets dead members.
	joinIntervalPerMember = 500 * time.Millisecond
	minJoinInterval       = 2 * time.Second
	maxJoinInterval       = 30 * time.Second
	// maxAloneDelay limits the time between attempts while no peer is online.
	maxAloneDelay = 8 * time.Second
	// promptedJoinPause is the pause after joining a peer that sent a packet while listed as
	// offline.
	promptedJoinPause = 50 * time.Millisecond
	// newPeersJoinInterval limits how often newly configured peers make us fetch a member list.
	newPeersJoinInterval = 5 * time.Second
)

// keepJoining joins peers at the start, and keeps trying the offline peers, until ctx ends.
func (p *Pool) keepJoining(ctx context.Context, list *memberlist.Memberlist) error {
	// aloneDelay is the back-off while no peer is online. startupDelay keeps the first intervals
	// short, because members that start together can miss each other's first announcement.
	aloneDelay := minJoinInterval / 4
	startupDelay := minJoinInterval
	var listFetchedAt time.Time

	for {
		online, all := p.peers.countPeers()
		wait := min(max(time.Duration(online)*joinIntervalPerMember, minJoinInterval), maxJoinInterval, startupDelay)
		startupDelay = min(2*startupDelay, maxJoinInterval)

		// Try every offline peer if we are alone, and otherwise just one.
		switch {
		case all == 0:
			wait = maxJoinInterval
		case online == 0:
			p.joinPeers(ctx, list, p.peers.pickRandom(noLimit, amongOffline), joinPeerCount)
			if online, _ = p.peers.countPeers(); online == 0 {
				wait = aloneDelay
				aloneDelay = min(2*aloneDelay, maxAloneDelay)
			} else {
				aloneDelay = minJoinInterval / 4
			}
		case online < all:
			p.joinPeers(ctx, list, p.peers.pickRandom(1, amongOffline), 1)
		}

		// Wait for the next round, or for an event that makes a join worthwhile now.
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retry.Jitter(wait)):
		case id := <-p.offlineSenders:
			// The peer has sent a packet, so it is up, but we did not list it as online.
			if !p.peers.isOnline(id) {
				p.joinPeers(ctx, list, []identity.NodeID{id}, 1)
				if !retry.Pause(ctx, promptedJoinPause) {
					return nil
				}
			}
		case <-p.peersAdded:
			// New peers that are already up announced themselves before we knew them, and will not
			// do so again. Another member's list has them.
			aloneDelay = minJoinInterval / 4
			if !retry.Pause(ctx, rand.N(time.Second)+max(0, newPeersJoinInterval-time.Since(listFetchedAt))) {
				return nil
			}
			listFetchedAt = time.Now()
			p.joinPeers(ctx, list, p.peers.pickRandom(1, amongOnline), 1)
		}
	}
}

// joinPeers exchanges member lists with the peers in ids, a few at a time, until want of them have
// responded.
func (p *Pool) joinPeers(ctx context.Context, list *memberlist.Memberlist, ids []identity.NodeID, want int) {
	for len(ids) > 0 && want > 0 && ctx.Err() == nil {
		batch := ids[:min(len(ids), want)]
		ids = ids[len(batch):]

		answered := make(chan struct{}, len(batch))
		var g errgroup.Group
		for _, id := range batch {
			g.Go(func() error {
				// In a large mesh, the transport dials most peers only with this permission.
				defer p.peers.allowDials(id)()
				if _, err := list.Join([]string{id.String() + "/" + p.guard.addrPort(id).String()}); err == nil {
					answered <- struct{}{}
				}
				return nil
			})
		}

		_ = g.Wait()
		want -= len(answered)
	}
}
