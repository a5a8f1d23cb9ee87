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

// raiseAfter is how long after its upgrade a leader raises the format, the version of the commands
// in the Raft log, even if no command needs that. Until then a manual upgrade can be undone.
// Raising the format only on demand would require all controllers to be up at that moment.
const raiseAfter = 24 * time.Hour

// JustUpgraded reports whether the upgrade is so recent that the format is raised only on demand.
func (c *Cluster) JustUpgraded() bool { return time.Since(c.Upgraded) <= raiseAfter }

// ProposeHere is the leader's side of Propose. If the command is refused because it needs a newer
// format (state.ErrEarly), ProposeHere raises the format and retries.
func (c *Cluster) ProposeHere(ctx context.Context, body proto.Message) (uint64, error) {
	if change, ok := body.(*warrenv1.DocumentChanged); ok {
		body = &warrenv1.DocumentChanged{Change: change.GetChange(), Settings: c.describeSettings(ctx, change.GetDocument())}
	}

	for {
		inForce := c.Store.State().Snapshot().Format()
		revision, refusal := c.Local.Propose(ctx, body)
		if !errors.Is(refusal, state.ErrEarly) {
			return revision, refusal
		}

		// Try this release's default format first. Go beyond it one format at a time, because the
		// controllers then cannot go back to an older release.
		wanted := uint32(command.NewestWritten)
		if inForce >= wanted {
			wanted = min(inForce+1, command.Newest)
		}
		if err := c.RaiseFormat(ctx, wanted); err != nil {
			return 0, err
		}
		if c.Store.State().Snapshot().Format() == inForce { // some controller is not ready
			return 0, refusal
		}
	}
}

// acceptedFormat returns the newest format that this controller lets the leader enable. While its
// upgrade may still be rolled back, that is the current format.
func (c *Cluster) acceptedFormat() uint32 {
	if c.OnProbation != nil && c.OnProbation() {
		return c.Store.State().Snapshot().Format()
	}
	return command.Newest
}

// RaiseFormat enables the newest format, up to wanted, that every controller with a copy of the log
// supports. It raises nothing while any of them does not respond.
func (c *Cluster) RaiseFormat(ctx context.Context, wanted uint32) error {
	inForce := c.Store.State().Snapshot().Format()
	if inForce >= wanted {
		return nil
	}

	for _, v := range c.Store.Voters() {
		s, _ := c.fetchProgress(ctx, v.Node) // without a response the format is 0
		wanted = min(wanted, s.GetFormat())
		if wanted <= inForce {
			return nil
		}
	}

	_, err := c.Local.Propose(ctx, &warrenv1.FormatRaised{Format: wanted})
	return err
}
