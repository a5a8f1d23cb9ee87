package proposer

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/node/fault"
)

// ProposeHere is the leader's side of Propose. If the command is refused because it needs a newer
// format (state.ErrEarly), ProposeHere raises the format and retries.
func (c *Cluster) ProposeHere(ctx context.Context, body proto.Message) (uint64, error) {
	if change, ok := body.(*warrenv1.DocumentChanged); ok {
		body = &warrenv1.DocumentChanged{Change: change.GetChange(), Settings: c.describeSettings(change.GetDocument())}
	}

	for {
		inForce := c.Store.State().Snapshot().Format()
		revision, refusal := c.Local.Propose(ctx, body)
		if !errors.Is(refusal, state.ErrEarly) || inForce >= command.Newest {
			return revision, refusal
		}

		// Try the default format first, because beyond it the controllers cannot go back.
		if err := c.raiseUnlessOutdated(ctx, max(inForce+1, command.Previous)); err != nil {
			return 0, err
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

// raiseUnlessOutdated is RaiseFormat, but also waits for the members that are older than the previous
// release. They would stop at the first entry of the trust log that they cannot read.
func (c *Cluster) raiseUnlessOutdated(ctx context.Context, wanted uint32) error {
	if c.Store.State().Snapshot().Format() < wanted && c.HasOutdatedMembers != nil && c.HasOutdatedMembers() {
		// The message has no names, since the caller may not see every customer's machines.
		return withCause(fault.New(fault.Unavailable, "this can be done once every machine has warren %s or later", command.PreviousRelease).
			Because("early").Try("warren status on an admin's machine, which names those to update").Says(fault.MembersOutdated), state.ErrEarly)
	}
	return c.RaiseFormat(ctx, wanted)
}

// RaiseFormat enables a format. The error is state.ErrEarly unless every controller with a copy of
// the log says that it accepts the format.
func (c *Cluster) RaiseFormat(ctx context.Context, wanted uint32) error {
	snapshot := c.Store.State().Snapshot()
	if snapshot.Format() >= wanted {
		return nil
	}

	for _, v := range c.Store.Voters() {
		if progress, _ := c.fetchProgress(ctx, v.Node); progress.GetFormat() < wanted { // without a response it is 0
			d, _ := snapshot.Log().Device(v.Node)
			return withCause(fault.New(fault.Unavailable, "this can be done once every controller has this version of warren, but %s is down, is being updated or runs an older one", d.Name).
				Because("early").Try("upgrade %s, or again in a few minutes", d.Name).Says(fault.ControllersOutdated), state.ErrEarly)
		}
	}

	_, err := c.Local.Propose(ctx, &warrenv1.FormatRaised{Format: wanted})
	return err
}
