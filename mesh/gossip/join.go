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
	// heardJoinPause is the pause after joining a peer that sent a packet while listed as offline.
	heardJoinPause = 50 * time.Millisecond
	// newPeersJoinInterval limits how often newly configured peers make us fetch a member list.
	newPeersJoinInterval = 5 * time.Second
)

// keepJoining joins the gossip pool, and keeps trying the peers that are not in it, until ctx ends.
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
		switch {
		case all == 0:
			wait = maxJoinInterval
		case online == 0:
			p.joinPeers(ctx, list, p.peers.pickRandom(-1, false), joinPeerCount)
			if online, _ = p.peers.countPeers(); online == 0 {
				wait = aloneDelay
				aloneDelay = min(2*aloneDelay, maxAloneDelay)
			} else {
				aloneDelay = minJoinInterval / 4
			}
		case online < all:
			p.joinPeers(ctx, list, p.peers.pickRandom(1, false), 1)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retry.Jitter(wait)):
		case id := <-p.heard:
			// The peer is up and knows us, but we do not list it as online.
			if !p.peers.isOnline(id) {
				p.joinPeers(ctx, list, []identity.NodeID{id}, 1)
				if !retry.Pause(ctx, heardJoinPause) {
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
			p.joinPeers(ctx, list, p.peers.pickRandom(1, true), 1)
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
