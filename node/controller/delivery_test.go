package controller

import (
	"context"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/outbox"
)

func TestABatchIsStoredOnlyAfterTheEntryThatItNames(t *testing.T) {
	held := uint64(5)
	receive := func(_ context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
		for _, entry := range batch.GetEntries() {
			held = entry.GetSequence()
		}
		return &fleetv1.Receipt{Sequence: held}, nil
	}
	service := deliveryService{New(Config{Lanes: []Lane{{Lane: outbox.Lane{Name: "samples"}, Receive: receive}}})}

	for _, step := range []struct {
		name        string
		after       *uint64
		entry, want uint64
	}{
		{"the controller has lost entry 7", new(uint64(7)), 9, 5},
		{"the sender knows of no entry", new(uint64(0)), 3, 5},
		{"the sender is right", new(uint64(5)), 7, 7},
		{"the sender has asked instead", nil, 9, 9},
	} {
		batch := &fleetv1.Batch{Lane: "samples", After: step.after, Entries: []*fleetv1.Entry{{Sequence: step.entry}}}
		receipt, err := service.Deliver(t.Context(), batch)
		if err != nil || receipt.GetSequence() != step.want || !receipt.GetChecksAfter() {
			t.Errorf("%s: the receipt is %v, %v; want %d", step.name, receipt, err, step.want)
		}
	}
}
