package proposer

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// leaderWait is how long a Forwarder waits for a leader to show: an election.
const leaderWait = 1500 * time.Millisecond

// Forwarder is the Proposer a controller lends to members. They can ask the next
// controller, so it does not spend their patience on looking for a leader: a
// controller that is cut off from the others would spend all of it.
type Forwarder struct{ *Cluster }

// Propose implements Proposer.
func (f Forwarder) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	if f.IsController() && !f.led(ctx) {
		if err := f.Store.Trouble(); err != nil {
			return 0, Fault(err)
		}
		return 0, leaderless(errors.New("this controller hears of none"))
	}
	if f.IsController() {
		if err := f.awaitRelease(ctx, body, leaderWait); err != nil {
			return 0, err
		}
	}
	return f.Cluster.Propose(ctx, body)
}

// Ledger implements Proposer.
func (f Forwarder) Ledger(ctx context.Context, claims Claims) (*warrenv1.LedgerResponse, error) {
	if f.caughtUp() && !f.led(ctx) {
		return nil, leaderless(errors.New("this controller hears of none"))
	}
	return f.Cluster.Ledger(ctx, claims)
}

// led waits until a leader is known.
func (f Forwarder) led(ctx context.Context) bool {
	enough := time.NewTimer(leaderWait)
	defer enough.Stop()
	for {
		changed := f.Store.Changed()
		if _, known := f.Store.Leader(); known {
			return true
		}
		select {
		case <-changed:
		case <-enough.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
