package program

import (
	"context"
	"errors"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

// fakeStore stands for the program. It counts entries, and its calls.
type fakeStore struct {
	calls    int
	sequence uint64
	err      error
}

func (s *fakeStore) Deliver(_ context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	s.calls++
	s.sequence += uint64(len(batch.GetEntries()))
	return &fleetv1.Receipt{Sequence: s.sequence}, s.err
}

func TestOnlyAKnownReceiptSparesTheProgramACall(t *testing.T) {
	store := &fakeStore{}
	s := &Supervisor{samples: store, changed: make(chan struct{})}
	startProgram := func() { s.setState(programState{receipts: &receiptCache{latest: map[receiptKey]receipt{}}}) }
	startProgram()

	question := &fleetv1.Batch{Node: "a", Lane: "samples", Stream: 1}
	reading := &fleetv1.Batch{Node: "a", Lane: "samples", Stream: 1, Entries: []*fleetv1.Entry{{}}}
	expect := func(what string, batch *fleetv1.Batch, sequence uint64, calls int) {
		t.Helper()
		store.calls = 0
		got, _ := s.Deliver(t.Context(), batch)
		if got.GetSequence() != sequence || store.calls != calls {
			t.Errorf("%s: receipt %d after %d calls, want %d after %d", what, got.GetSequence(), store.calls, sequence, calls)
		}
	}

	expect("the first question", question, 0, 1)
	expect("a reading", reading, 1, 1)
	expect("the next question", question, 1, 0)
	expect("another machine", &fleetv1.Batch{Node: "b", Lane: "samples", Stream: 1}, 1, 1)
	expect("another lane", &fleetv1.Batch{Node: "a", Lane: "polled", Stream: 1}, 1, 1)
	expect("another stream", &fleetv1.Batch{Node: "b", Lane: "samples", Stream: 2}, 1, 1)

	store.err = errors.New("the disk is full")
	expect("a failed delivery", reading, 0, 1)
	store.err = nil
	expect("the question after it", question, 2, 1)

	store.sequence = 1
	s.setState(programState{})
	expect("while the program starts", question, 1, 1)
	startProgram()
	expect("after it has lost a reading", question, 1, 1)
}
