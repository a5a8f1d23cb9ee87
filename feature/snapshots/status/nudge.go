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
	// lookEvery is how often a controller looks for members to nudge, and nudgeAgain how long it
	// leaves one alone that has not followed.
	lookEvery, nudgeAgain = 2 * time.Second, 30 * time.Second
	nudgeTime             = 10 * time.Second
)

// nudge is the last one that a member got.
type nudge struct {
	wanted []byte
	time   time.Time
}

// Run nudges the members that lack documents, and saves the reports, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	var nudging errgroup.Group
	nudging.SetLimit(64)
	defer func() {
		_ = nudging.Wait()
		c.save()
	}()
	var (
		wanted map[identity.NodeID][]byte
		ofSet  *signed.Set
		ofLog  *trust.Log
		last   = map[identity.NodeID]nudge{}
	)
	for ctx.Err() == nil {
		changed := c.host.State().Watch()
		set, _ := c.documents()
		if log := c.member.Trust(); set != ofSet || log != ofLog {
			wanted = digests(set, log)
			ofSet = set
			ofLog = log
		}
		for _, id := range c.behind(wanted) {
			before, machine := last[id], c.host.Roster().Machine(id.String())
			if machine == nil || machine.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE || bytes.Equal(before.wanted, wanted[id]) && time.Since(before.time) < nudgeAgain {
				continue
			}
			started := nudging.TryGo(func() error {
				ctx, cancel := context.WithTimeout(ctx, nudgeTime)
				defer cancel()
				if _, err := c.member.Agent(id).Nudge(ctx, &snapshotv1.Nothing{}); err != nil {
					c.member.Log.Debug("a member was not told of its backup plans", "node", id.Short(), "err", err)
				}
				return nil
			})
			if started {
				last[id] = nudge{wanted[id], time.Now()}
			}
		}
		c.save()
		if retry.Pause(ctx, lookEvery/10) {
			retry.PauseOrWake(ctx, lookEvery, changed)
		}
	}
	return nil
}

// digests says what each member that is concerned should hold.
func digests(set *signed.Set, log *trust.Log) map[identity.NodeID][]byte {
	out := map[identity.NodeID][]byte{}
	if len(set.Stores)+len(set.Plans) == 0 {
		return out
	}
	for d := range log.Devices() {
		if digest := signed.Digest(set.For(d, log)); digest != nil {
			out[d.ID] = digest
		}
	}
	return out
}

func (c *Controller) behind(wanted map[identity.NodeID][]byte) (out []identity.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, digest := range wanted {
		if !bytes.Equal(c.reports[id].GetHeld(), digest) {
			out = append(out, id)
		}
	}
	for id := range c.reports {
		if wanted[id] == nil {
			out = append(out, id)
		}
	}
	return out
}
