package proposer

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// leaderWait is how long a Forwarder waits for a leader to appear, which is the time of one
// election.
const leaderWait = 1500 * time.Millisecond

// Forwarder is the Proposer with which a controller serves members' requests. It gives up quickly
// if it knows no leader, so that the member can try the next controller. A controller that is cut
// off from the others would otherwise use up the member's whole timeout.
type Forwarder struct{ *Cluster }

// Propose implements Proposer.
func (f Forwarder) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	if f.IsController() && !f.awaitLeader(ctx) {
		if err := f.Store.Trouble(); err != nil { // a failing disk explains why there is no leader
			return 0, Fault(err)
		}
		return 0, noLeaderError(errors.New("this controller hears of none"))
	}

	// A restored controller holds commands back for a while. Do not wait long for that either.
	if f.IsController() {
		if err := f.awaitCommitAllowed(ctx, body, leaderWait); err != nil {
			return 0, err
		}
	}
	return f.Cluster.Propose(ctx, body)
}

// Ledger implements Proposer. It lists the invites, and the claims (requests to join) on them.
func (f Forwarder) Ledger(ctx context.Context, claims Claims) (*warrenv1.LedgerResponse, error) {
	if f.caughtUp() && !f.awaitLeader(ctx) {
		return nil, noLeaderError(errors.New("this controller hears of none"))
	}
	return f.Cluster.Ledger(ctx, claims)
}

// awaitLeader waits up to leaderWait, and reports whether a leader is known.
func (f Forwarder) awaitLeader(ctx context.Context) bool {
	timeout := time.NewTimer(leaderWait)
	defer timeout.Stop()

	for {
		leaderChanged := f.Store.Changed()
		if _, known := f.Store.Leader(); known {
			return true
		}
		select {
		case <-leaderChanged:
		case <-timeout.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
