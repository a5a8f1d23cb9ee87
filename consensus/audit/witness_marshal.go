package audit

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// A Witness collects checkpoints, the controllers' signed sizes and hashes of the audit log, to
// detect rewritten history. It is stored as a Witnessed message with these fields:
//
//	Line     the checkpoints that are proved to extend each other, by size
//	Heard    each controller's newest checkpoint, and earlier ones that await a proof
//	Against  contradictions: a known checkpoint (Held) and a conflicting one received later (Told)
//	Resumed  resumptions: admins' statements that a restore has rolled the log back, beside their RestoreDetails

// MaxMemory limits the size of a marshalled Witness, in bytes.
const MaxMemory = 1 << 20

// ErrMemory means that the bytes are not a valid marshalled Witness.
var ErrMemory = errors.New("remembered checkpoints not acceptable")

// Marshal encodes the checkpoints, contradictions and resumptions that w has collected, so that
// they can be stored on disk.
func (w *Witness) Marshal() ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	stored := &warrenv1.Witnessed{}
	for _, c := range w.verified {
		stored.Line = append(stored.Line, c.Statement)
	}
	for _, list := range w.received {
		for _, c := range list {
			stored.Heard = append(stored.Heard, c.Statement)
		}
	}
	for _, k := range w.contradictions {
		stored.Against = append(stored.Against, &warrenv1.Contradicting{
			Held: k.Held.Statement, Told: k.Told.Statement, Why: k.Why,
		})
	}
	stored.Resumed, stored.RestoreDetails = statementsOf(w.sortedResumptions())

	return proto.MarshalOptions{Deterministic: true}.Marshal(stored)
}

// Unmarshal replaces the state of w by the output of Marshal, and verifies all signatures again.
// Errors wrap ErrMemory and leave w unchanged.
func (w *Witness) Unmarshal(raw []byte) error {
	if len(raw) > MaxMemory {
		return fmt.Errorf("%w: %d bytes", ErrMemory, len(raw))
	}

	var stored warrenv1.Witnessed
	if err := (proto.UnmarshalOptions{RecursionLimit: 8}).Unmarshal(raw, &stored); err != nil {
		return errors.Join(ErrMemory, err)
	}
	tooLarge := len(stored.GetLine()) > maxVerified || len(stored.GetHeard()) > maxSigners*maxReceived ||
		len(stored.GetAgainst()) > maxContradictions || len(stored.GetResumed()) > maxSigners
	if tooLarge {
		return fmt.Errorf("%w: too much of it", ErrMemory)
	}

	next := NewWitness(w.mesh, w.isController)
	for _, s := range stored.GetLine() {
		c, err := OpenCheckpoint(s, w.mesh)
		if err != nil {
			return errors.Join(ErrMemory, err)
		}
		next.verified = append(next.verified, c)
	}
	if !slices.IsSortedFunc(next.verified, func(a, b Checkpoint) int { return bySize(a, b.Size) }) {
		return fmt.Errorf("%w: out of order", ErrMemory)
	}

	for _, s := range stored.GetHeard() {
		c, err := OpenCheckpoint(s, w.mesh)
		if err != nil {
			return errors.Join(ErrMemory, err)
		}
		list := next.received[c.Node]
		outOfOrder := len(list) > 0 && !c.Time.After(list[len(list)-1].Time)
		if len(list) == maxReceived || outOfOrder {
			return fmt.Errorf("%w: checkpoints of a controller out of order", ErrMemory)
		}
		next.received[c.Node] = append(list, c)
	}

	for _, k := range stored.GetAgainst() {
		known, err := OpenCheckpoint(k.GetHeld(), w.mesh)
		received, err2 := OpenCheckpoint(k.GetTold(), w.mesh)
		if err := errors.Join(err, err2); err != nil {
			return errors.Join(ErrMemory, err)
		}
		next.contradictions = append(next.contradictions, Contradiction{known, received, Cut(k.GetWhy())})
	}

	for _, s := range stored.GetResumed() {
		r, err := openResumption(s, w.mesh, stored.GetRestoreDetails())
		if err != nil {
			return errors.Join(ErrMemory, err)
		}
		next.resumed[r.Node] = r
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.verified = next.verified
	w.received = next.received
	w.contradictions = next.contradictions
	w.resumed = next.resumed
	w.notifyWatchers()
	return nil
}
