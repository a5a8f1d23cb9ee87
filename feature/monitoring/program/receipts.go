package program

import (
	"context"
	"sync"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
)

// receipts remembers the last receipt that one run of the program gave each machine. A machine asks
// with an empty batch before each delivery, and that question then needs no call to the program. The
// next run may have lost samples, so it starts without receipts.
type receipts struct {
	mu     sync.Mutex
	latest map[sender]receipt
}

type sender struct{ node, lane string }

type receipt struct{ stream, sequence uint64 }

// deliver passes a batch on to the program, unless it is empty and the answer is known.
func (r *receipts) deliver(ctx context.Context, program fleetv1connect.DeliveryServiceClient, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	from := sender{batch.GetNode(), batch.GetLane()}
	r.mu.Lock()
	last, isKnown := r.latest[from]
	if isKnown && last.stream == batch.GetStream() && len(batch.GetEntries()) == 0 {
		r.mu.Unlock()
		return &fleetv1.Receipt{Sequence: last.sequence}, nil
	}
	delete(r.latest, from) // a delivery that fails may have stored a part of the batch
	r.mu.Unlock()

	answer, err := program.Deliver(ctx, batch)
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest[from] = receipt{batch.GetStream(), answer.GetSequence()}
	return answer, nil
}
