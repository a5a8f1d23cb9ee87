package audit

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// MaxMemory limits the size of a marshalled Witness, in bytes.
const MaxMemory = 1 << 20

// ErrMemory means that the bytes are not a valid marshalled Witness.
var ErrMemory = errors.New("remembered checkpoints not acceptable")

// Marshal encodes the checkpoints, contradictions and resumptions that w has collected, so that
// they can be stored on disk.
func (w *Witness) Marshal() ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	m := &warrenv1.Witnessed{}
	for _, c := range w.verified {
		m.Line = append(m.Line, c.Statement)
	}
	for _, list := range w.received {
		for _, c := range list {
			m.Heard = append(m.Heard, c.Statement)
		}
	}
	for _, k := range w.contradictions {
		m.Against = append(m.Against, &warrenv1.Contradicting{
			Held: k.Held.Statement, Told: k.Told.Statement, Why: k.Why,
		})
	}
	for _, r := range w.sortedResumptions() {
		m.Resumed = append(m.Resumed, r.Statement)
	}

	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// Unmarshal replaces the state of w by the output of Marshal, and verifies all signatures again.
// Errors wrap ErrMemory and leave w unchanged.
func (w *Witness) Unmarshal(raw []byte) error {
	if len(raw) > MaxMemory {
		return fmt.Errorf("%w: %d bytes", ErrMemory, len(raw))
	}

	var m warrenv1.Witnessed
	if err := (proto.UnmarshalOptions{RecursionLimit: 8}).Unmarshal(raw, &m); err != nil {
		return errors.Join(ErrMemory, err)
	}
	tooLarge := len(m.GetLine()) > maxVerified || len(m.GetHeard()) > maxSigners*maxReceived ||
		len(m.GetAgainst()) > maxContradictions || len(m.GetResumed()) > maxSigners
	if tooLarge {
		return fmt.Errorf("%w: too much of it", ErrMemory)
	}

	next := NewWitness(w.mesh, w.isController)
	for _, s := range m.GetLine() {
		c, err := OpenCheckpoint(s, w.mesh)
		if err != nil {
			return errors.Join(ErrMemory, err)
		}
		next.verified = append(next.verified, c)
	}
	if !slices.IsSortedFunc(next.verified, func(a, b Checkpoint) int { return bySize(a, b.Size) }) {
		return fmt.Errorf("%w: out of order", ErrMemory)
	}

	for _, s := range m.GetHeard() {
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

	for _, k := range m.GetAgainst() {
		known, err := OpenCheckpoint(k.GetHeld(), w.mesh)
		received, err2 := OpenCheckpoint(k.GetTold(), w.mesh)
		if err := errors.Join(err, err2); err != nil {
			return errors.Join(ErrMemory, err)
		}
		next.contradictions = append(next.contradictions, Contradiction{known, received, Cut(k.GetWhy())})
	}

	for _, s := range m.GetResumed() {
		r, err := openResumption(s, w.mesh)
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
