package program

import (
	"context"
	"sync"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
)

// receiptCache remembers the last receipt that one run of the program gave to each machine. Before
// a delivery, a machine may send an empty batch to ask for its last receipt. The cache answers that
// without a call to the program. The program's next run may have lost samples, so it starts with an
// empty cache.
type receiptCache struct {
	mu     sync.Mutex
	latest map[receiptKey]receipt
}

type receiptKey struct{ node, lane string }

type receipt struct{ stream, sequence uint64 }

// deliverBatch passes a batch on to the program, unless the batch is empty and its receipt is in
// the cache.
func (r *receiptCache) deliverBatch(ctx context.Context, program fleetv1connect.DeliveryServiceClient, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	key := receiptKey{batch.GetNode(), batch.GetLane()}
	r.mu.Lock()
	last, isKnown := r.latest[key]
	if isKnown && last.stream == batch.GetStream() && len(batch.GetEntries()) == 0 {
		r.mu.Unlock()
		return &fleetv1.Receipt{Sequence: last.sequence}, nil
	}
	delete(r.latest, key) // a delivery that fails may have stored a part of the batch
	r.mu.Unlock()

	answer, err := program.Deliver(ctx, batch)
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest[key] = receipt{batch.GetStream(), answer.GetSequence()}
	return answer, nil
}
