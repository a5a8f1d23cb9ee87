package view

import (
	"errors"
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Format is the newest format of what all agree on that this version reads. A
// member says it when it follows, and is sent nothing beyond it.
const Format = command.Newest

// changesSince is the first format with changes of members' records.
const changesSince = 4

// Held is what a machine has of all that is agreed on.
type Held struct {
	// Entries of the trust log, and the hash of the policy's text.
	Entries uint64
	Policy  [32]byte
	// Format is the newest it reads. Changes of records are for who reads 4.
	Format uint32
	// Changes is how many it has, and LastChange the hash of the newest.
	Changes    uint64
	LastChange [32]byte
}

// changesIn is how many of log's changes the machine has: none where it holds
// others, or more. It compares what it gets.
func (h Held) changesIn(log *trust.Log) uint64 {
	if h.Changes == 0 || !log.ContainsChange(h.LastChange, h.Changes-1) {
		return 0
	}
	return h.Changes
}

// lacks are the changes of log that the machine does not have, up to the first that it
// cannot read: they are a chain, so it could verify none after that.
func (h Held) lacks(log *trust.Log) (from uint64, changes []*warrenv1.Statement) {
	end := log.Changed()
	switch {
	case h.Format < changesSince:
		end = 0
	case h.Format < command.SitesSince:
		end = log.ChangedBeforeSites()
	}
	if from = h.changesIn(log); from >= end {
		return end, nil
	}
	return from, log.Changes(from)[:end-from]
}

// amend takes over the changes in v that log lacks, as far as they hold. The
// error is ErrGap where something between is missing, and else why the rest is
// not taken. held is the log before v came.
func amend(log, held *trust.Log, v *warrenv1.View) (*trust.Log, error) {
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
	next, err := log.Amend(held, changes...)
	if errors.Is(err, trust.ErrMissing) {
		err = fmt.Errorf("%w: %w", ErrGap, err)
	}
	return next, err
}

// withChanges is log with the changes of held that it lacks: a replica that has
// just started reads its own anew, and one that was recovered enters them.
func withChanges(log, held *trust.Log) *trust.Log {
	n := log.Changed()
	if n >= held.Changed() || n > 0 && !held.ContainsChange(log.LastChange(), n-1) {
		return log
	}
	next, _ := log.Amend(nil, held.Changes(n)...)
	return next
}
