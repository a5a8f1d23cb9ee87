package catchup

import (
	"cmp"
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/proposer"
)

// holdWhileAwaiting is how long a command waits for members that have not answered since the
// restore. It is enough for those that were started just now.
const holdWhileAwaiting = 3 * time.Second

// Holding reports whether changes to the trust log are currently held back.
func (c *Collector) Holding() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.holding || c.rescue.Pending || c.blocked != nil
}

// Hold waits, and returns nil once this controller may commit a command.
func (c *Collector) Hold(ctx context.Context, cmd command.Command) error {
	for began := time.Now(); ; {
		released := c.released.Watch()
		if wait, err := c.checkHold(cmd.Kind); !wait {
			return cmp.Or(err, c.checkKept(cmd))
		}

		haveHadTime := c.membersHaveHadTime()
		isOverdue := haveHadTime && time.Since(began) > holdWhileAwaiting
		if isOverdue || ctx.Err() != nil {
			if err := c.refusalWhileAwaiting(haveHadTime); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return fault.New(fault.Unavailable, "%w", proposer.ErrCatchingUp).Try("again in a minute").Because("no-leader")
		}
		retry.PauseOrWake(ctx, time.Second, released)
	}
}

// membersHaveHadTime reports whether running members have had time to notice that the controller is
// back, and what they have sent is adopted. That may change whom it waits for.
func (c *Collector) membersHaveHadTime() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.started) > waitAfterRescue && !c.holding
}

// refusalWhileAwaiting returns nil unless too few members have answered. It names none of them,
// since the caller may be a stranger, or see only one customer. Until isFinal, callers try again.
func (c *Collector) refusalWhileAwaiting(isFinal bool) error {
	needed := c.Awaited().GetNeeded()
	if needed == 0 {
		return nil
	}

	refusal := fault.New(fault.Unavailable, "%w; it was restored, and waits for %d more to answer", proposer.ErrCatchingUp, needed).
		Try("start the members that warren status names; if they are lost, %s", giveUpCommand)
	if !isFinal {
		return refusal.Because("no-leader")
	}
	return refusal.Because(proposer.AwaitingMembers)
}

// checkHold reports whether a command of that kind must wait, or returns the error that refuses it.
func (c *Collector) checkHold(kind command.Kind) (wait bool, refusal error) {
	if !c.Holding() || c.isFollower() {
		return false, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	switch kind {
	case command.EntriesAppended, command.PolicyReplaced, command.MembersChanged:
		// These could fork the log, so they always wait.
	case command.InviteMade, command.InviteClaimed, command.DocumentChanged, command.RowsChanged:
		// These fork nothing, but their signer or invite may have been revoked since the backup.
		if !c.rescue.Pending {
			return false, nil
		}
	default:
		return false, nil
	}

	if c.blocked != nil {
		return false, c.blocked
	}
	return c.holding || c.rescue.Pending, nil
}

// Defer puts revocations into force on a restored controller that still waits, and reports whether
// it has. They reach the members at once, but Raft only after the wait, because a committed
// revocation would reject the lost entries that its target has signed.
func (c *Collector) Defer(revoked *warrenv1.Revoked) bool {
	if !c.currentRescue().Pending {
		return false
	}
	for _, s := range append([]*warrenv1.Statement{revoked.GetRevocation()}, revoked.GetMore()...) {
		if _, err := c.cfg.View.Revoke(s); err != nil {
			return false // Raft refuses it too, unless an inviter withdraws an invite
		}
	}
	return true
}
