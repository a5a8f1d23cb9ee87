package gossip

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/internal/retry"
)

// Each member gossips a little signed metadata, which tells its peers how up to date it is: the
// head (last entry) of its trust log, its policy revision, its number of signed changes to members'
// records, and a digest of its revocations. A peer that has less then fetches from it. This file
// decides when to announce new metadata; the memberlist library carries it.

const (
	// A new head of the trust log changes the metadata of all members at once, and a hundred
	// announcements would fill memberlist's queue for half a minute. So each member first waits a
	// random time of up to firstDelayPerMember for each online member. If another member has
	// announced the same state by then, it waits again, for up to repeatDelayPerMember for each
	// online member. minAnnounceInterval is the least time between two announcements of one member.
	firstDelayPerMember  = 20 * time.Millisecond
	maxFirstDelay        = 2 * time.Second
	repeatDelayPerMember = 500 * time.Millisecond
	maxRepeatDelay       = time.Minute
	minAnnounceInterval  = time.Second
	// digestRefreshInterval is how old the announced digest of our stored statements may become.
	digestRefreshInterval = 5 * time.Minute
)

// announceChanges gossips this machine's metadata whenever it changes, until ctx ends. While the
// machine is stranded, that is, reaches no controller, it also announces regularly as a sign of
// life.
func (p *Pool) announceChanges(ctx context.Context, list *memberlist.Memberlist) error {
	announcedAt := time.Now()
	refresh := time.NewTicker(digestRefreshInterval)
	defer refresh.Stop()

	for {
		isRefresh := false
		isSignOfLife := false
		var signOfLifeDue <-chan time.Time
		if p.state.Load().Stranded {
			signOfLifeDue = time.After(time.Until(announcedAt.Add(StrandedEvery)))
		}

		// Wait for a reason to announce, and then for the delay that goes with that reason.
		select {
		case <-ctx.Done():
			return nil
		case <-signOfLifeDue:
			isSignOfLife = true
		case <-p.metaChanged:
			if !p.delayAnnouncement(ctx, p.firstDelay()) {
				return nil
			}
			if p.isAlreadyAnnounced() && !p.delayAnnouncement(ctx, p.repeatDelay()) {
				return nil
			}
		case <-refresh.C:
			isRefresh = true
			if !p.delayAnnouncement(ctx, p.repeatDelay()) {
				return nil
			}
		case <-p.announceNow: // urgent, so no random delay
		}

		if !retry.Pause(ctx, max(0, time.Until(announcedAt.Add(minAnnounceInterval)))) {
			return nil
		}

		announced, mustRenew := p.peers.lastAnnounced()
		current := p.currentMeta()
		if !isRefresh {
			// The digest of stored statements (Facts) and the number of peers are worth announcing
			// only at the periodic refresh, so leave them out of the comparison.
			announced.Facts = current.Facts
			announced.Peers = current.Peers
		}

		// Skip unchanged metadata, unless peers are about to stop accepting the last signed copy
		// (mustRenew) or need a sign of life.
		if !mustRenew && !isSignOfLife && announced == current {
			continue
		}

		announcedAt = time.Now()
		p.publishMeta(list)
	}
}

// delayAnnouncement waits for d, or until an immediate announcement is requested. It returns false
// if ctx has ended.
func (p *Pool) delayAnnouncement(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-p.announceNow:
	case <-time.After(d):
	}
	return true
}

// firstDelay returns how long to wait before announcing a change. Controllers do not wait: they
// order the log, and should be the first to announce its new entries.
func (p *Pool) firstDelay() time.Duration {
	if p.state.Load().Roles&Controller != 0 {
		return 0
	}
	online, _ := p.peers.countPeers()
	return rand.N(min(time.Duration(online+1)*firstDelayPerMember, maxFirstDelay))
}

// repeatDelay returns a random delay that spreads out the members' announcements of the same state.
func (p *Pool) repeatDelay() time.Duration {
	online, _ := p.peers.countPeers()
	return rand.N(min(time.Duration(online+1)*repeatDelayPerMember, maxRepeatDelay))
}

// isAlreadyAnnounced reports whether an online peer has announced the same state as ours. The
// others then know where to fetch it, so our announcement is not urgent. It is always false on a
// controller.
func (p *Pool) isAlreadyAnnounced() bool {
	state := p.state.Load()
	if state.Roles&Controller != 0 {
		return false
	}

	for _, m := range p.peers.listMembers() {
		sameVersions := m.Head == state.Head && m.Policy == state.Policy && m.Changes == state.Changes
		if m.Online && sameVersions && m.Revocations == state.revocationDigest {
			return true
		}
	}
	return false
}
