package proposer

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
)

// raiseAfter is how long after its upgrade a leader raises the format without need. Until then an
// upgrade by hand can be undone. Waiting for the need alone would require all controllers to be up then.
const raiseAfter = 24 * time.Hour

// JustUpgraded tells that the format is not to be raised yet without need.
func (c *Cluster) JustUpgraded() bool { return time.Since(c.Upgraded) <= raiseAfter }

// ProposeHere is Propose on the leader. It raises the format if the command needs that.
func (c *Cluster) ProposeHere(ctx context.Context, body proto.Message) (uint64, error) {
	for {
		inForce := c.Store.State().Snapshot().Format()
		revision, refusal := c.Local.Propose(ctx, body)
		if !errors.Is(refusal, state.ErrEarly) {
			return revision, refusal
		}

		wanted := uint32(command.NewestWritten)
		if inForce >= wanted {
			wanted = command.Newest
		}
		if err := c.RaiseFormat(ctx, wanted); err != nil {
			return 0, err
		}
		if c.Store.State().Snapshot().Format() == inForce {
			return 0, refusal
		}
	}
}

// acceptedFormat is the newest format that this controller lets the leader bring into force.
func (c *Cluster) acceptedFormat() uint32 {
	if c.OnProbation != nil && c.OnProbation() {
		return c.Store.State().Snapshot().Format()
	}
	return command.Newest
}

// RaiseFormat brings the newest format up to wanted into force that every controller
// with a copy of the log knows. While one does not answer, nothing is raised.
func (c *Cluster) RaiseFormat(ctx context.Context, wanted uint32) error {
	inForce := c.Store.State().Snapshot().Format()
	if inForce >= wanted {
		return nil
	}
	for _, v := range c.Store.Voters() {
		s, _ := c.standing(ctx, v.Node) // without an answer its format is 0
		wanted = min(wanted, s.GetFormat())
		if wanted <= inForce {
			return nil
		}
	}

	_, err := c.Local.Propose(ctx, &warrenv1.FormatRaised{Format: wanted})
	return err
}
