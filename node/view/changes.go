package view

import (
	"errors"
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Beside its entries, the trust log has a second hash chain of changes: signed edits of the records
// of members and sites. Log.Changed returns that chain's length, and Log.Amend verifies and appends
// changes. This file selects the changes that another machine lacks, and applies received changes.

// Format is the newest format (schema version) of the replicated state that this release can read.
// A member reports it when it subscribes to a controller.
const Format = command.Newest

// Held describes how much of the replicated state a machine has, so that only the rest is sent.
type Held struct {
	// Entries is the length of its trust log, and Policy is the hash of its policy text.
	Entries uint64
	Policy  [32]byte
	// Changes counts its signed changes of records, and LastChange is the hash of the newest.
	Changes    uint64
	LastChange [32]byte
}

// changesIn returns how many of log's changes the machine has. It returns 0 if the machine has
// other or more changes, so that it receives all and can compare them.
func (h Held) changesIn(log *trust.Log) uint64 {
	if h.Changes == 0 || !log.ContainsChange(h.LastChange, h.Changes-1) {
		return 0
	}
	return h.Changes
}

// missingChanges returns the changes of log that the machine lacks, and the number of the first.
func (h Held) missingChanges(log *trust.Log) (from uint64, changes []*warrenv1.Statement) {
	from = h.changesIn(log)
	return from, log.Changes(from)
}

// applyChanges applies the new changes in v to log, up to the first invalid one. The error is
// ErrGap if earlier changes are missing, and otherwise says why the rest was rejected. prior is the
// log before v arrived.
func applyChanges(log, prior *trust.Log, v *warrenv1.View) (*trust.Log, error) {
	changes := v.GetChanges()
	from := v.GetFromChange()
	if from > log.Changed() {
		return log, fmt.Errorf("changes from %d on, and this machine holds %d: %w", from, log.Changed(), ErrGap)
	}

	for len(changes) > 0 && from < log.Changed() {
		if !log.ContainsChange(identity.HashOf(changes[0]), from) {
			return log, fmt.Errorf("change %d differs: %w", from, ErrFork)
		}
		changes = changes[1:]
		from++
	}

	next, err := log.Amend(prior, changes...)
	if errors.Is(err, trust.ErrMissing) {
		err = fmt.Errorf("%w: %w", ErrGap, err)
	}
	return next, err
}

// withChanges returns a replica's log plus the changes that only cached has. A replica lacks them
// while it replays its log after a start, or until it has committed them after a recovery.
func withChanges(log, cached *trust.Log) *trust.Log {
	changeCount := log.Changed()
	if changeCount >= cached.Changed() {
		return log
	}
	if changeCount > 0 && !cached.ContainsChange(log.LastChange(), changeCount-1) {
		return log // the chains have diverged
	}

	next, _ := log.Amend(nil, cached.Changes(changeCount)...) // after an error, next has the valid changes
	return next
}
