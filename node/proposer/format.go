package proposer

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
)

// ProposeHere is Propose on the leader. It raises the format beyond command.NewestWritten only for
// a command that needs that, since no controller can go back to an older version afterwards.
func (c *Cluster) ProposeHere(ctx context.Context, body proto.Message) (uint64, error) {
	inForce := c.Store.State().Snapshot().Format()
	revision, err := c.Local.Propose(ctx, body)
	if !errors.Is(err, state.ErrEarly) || inForce != command.NewestWritten {
		return revision, err
	}

	if err := c.raiseFormat(ctx, command.Newest); err != nil {
		return 0, err
	}
	return c.Local.Propose(ctx, body)
}

// raiseFormat brings the newest format up to wanted into force that every controller
// with a copy of the log knows. While one does not answer, nothing is raised.
func (c *Cluster) raiseFormat(ctx context.Context, wanted uint32) error {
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
