package status

import (
	"bytes"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/mesh/identity"
)

const (
	// pollInterval is how often a controller looks for members to nudge, and for stores to which it
	// should send its own backup.
	pollInterval = 2 * time.Second
	// nudgeRetryInterval is how long a controller waits before it nudges a member again about the
	// same documents.
	nudgeRetryInterval = 30 * time.Second
	nudgeTimeout       = 10 * time.Second
)

// sentNudge records the last nudge to a member. A nudge is a call that asks the member to sync.
type sentNudge struct {
	// digest identifies the documents that the member was meant to fetch.
	digest []byte
	time   time.Time
}

// Run nudges the members whose documents are out of date, and saves the reports, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	var nudges errgroup.Group
	nudges.SetLimit(64)
	defer func() {
		_ = nudges.Wait()
		c.saveReports()
	}()

	// wanted caches the result of wantedDigests. It is recomputed only when the documents or the
	// trust log have changed.
	var (
		wanted        map[identity.NodeID][]byte
		wantedFromSet *signed.Set
		wantedFromLog *trust.Log
	)
	lastNudge := map[identity.NodeID]sentNudge{}

	for ctx.Err() == nil {
		changed := c.host.State().Watch()
		set, _ := c.documents()
		if log := c.member.Trust(); set != wantedFromSet || log != wantedFromLog {
			wanted = wantedDigests(set, log)
			wantedFromSet = set
			wantedFromLog = log
		}

		for _, id := range c.membersToNudge(wanted) {
			machine := c.host.Roster().Machine(id.String())
			unreachable := machine == nil || machine.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE
			last := lastNudge[id]
			justNudged := bytes.Equal(last.digest, wanted[id]) && time.Since(last.time) < nudgeRetryInterval
			if unreachable || justNudged {
				continue
			}

			started := nudges.TryGo(func() error {
				c.sendNudge(ctx, id)
				return nil
			})
			if started {
				lastNudge[id] = sentNudge{digest: wanted[id], time: time.Now()}
			}
		}

		c.saveReports()
		// The first pause limits the rate of this loop when the state changes continuously.
		if retry.Pause(ctx, pollInterval/10) {
			retry.PauseOrWake(ctx, pollInterval, changed)
		}
	}
	return nil
}

func (c *Controller) sendNudge(ctx context.Context, id identity.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, nudgeTimeout)
	defer cancel()
	if _, err := c.member.AgentClient(id).Nudge(ctx, &snapshotv1.Nothing{}); err != nil {
		c.member.Log.Debug("a member was not told of its backup plans", "node", id.Short(), "err", err)
	}
}

// wantedDigests returns the digest of the documents that each member should hold. It leaves out the
// members that need no document.
func wantedDigests(set *signed.Set, log *trust.Log) map[identity.NodeID][]byte {
	digests := map[identity.NodeID][]byte{}
	if len(set.Stores)+len(set.Plans) == 0 {
		return digests
	}
	for machine := range log.Devices() {
		if digest := signed.Digest(set.DocumentsFor(machine, log)); digest != nil {
			digests[machine.ID] = digest
		}
	}
	return digests
}

// membersToNudge returns the members whose last report shows documents other than the wanted ones,
// and the members that have a report but no longer need any document.
func (c *Controller) membersToNudge(wanted map[identity.NodeID][]byte) (ids []identity.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, digest := range wanted {
		if !bytes.Equal(c.reports[id].GetHeld(), digest) {
			ids = append(ids, id)
		}
	}
	for id := range c.reports {
		if wanted[id] == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
