package outbox

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/retry"
)

const (
	// While a backlog is sent, each batch is followed by a pause of minBatchPause plus pauseFactor
	// times the duration of the call. A busy controller or a slow link therefore gets less traffic.
	minBatchPause = time.Second
	pauseFactor   = 4
	// recheckInterval is how often an idle lane asks whether the controller still has all its
	// entries.
	recheckInterval = 2 * time.Minute

	minBackoff = 500 * time.Millisecond
	maxBackoff = 30 * time.Second

	// A call may take callTimeout, plus the time to send its batch at minBytesPerSecond.
	callTimeout       = 30 * time.Second
	minBytesPerSecond = 4 << 10
)

var errNotStored = errors.New("the controller stored nothing of the batch")

// Send delivers the entries of all lanes to one controller until ctx ends, and then returns nil. It
// retries after any failure. Run it once for each controller.
func (o *Outbox) Send(ctx context.Context, controller fleetv1connect.DeliveryServiceClient) error {
	var wg sync.WaitGroup
	for _, l := range o.lanes {
		wg.Go(func() { l.runSender(ctx, controller) })
	}
	wg.Wait()
	return nil
}

// Recheck makes every idle lane ask at once whether the controllers still have all its entries.
func (o *Outbox) Recheck() {
	for _, l := range o.lanes {
		l.mu.Lock()
		l.wakeSenders()
		l.mu.Unlock()
	}
}

// runSender delivers the lane's entries to one controller until ctx ends.
func (l *lane) runSender(ctx context.Context, controller fleetv1connect.DeliveryServiceClient) {
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	idleWait := cmp.Or(l.idleRecheck, recheckInterval)
	s := &sender{lane: l, controller: controller}

	for ctx.Err() == nil {
		hasEntries, changed := l.flushAndCheck()
		if !hasEntries {
			pauseWithJitter(ctx, recheckInterval, changed)
			continue
		}

		started := time.Now()
		switch more, err := s.sendNext(ctx); {
		case err != nil:
			l.log.Debug("delivery failed", "error", err)
			backoff.Wait(ctx)
		case more:
			backoff.Reset()
			pauseWithJitter(ctx, min(minBatchPause+pauseFactor*time.Since(started), recheckInterval), nil)
		default:
			backoff.Reset()
			if l.saveErr.Load() != nil { // Wake up in time for flushAndCheck to try the disk again.
				pauseWithJitter(ctx, recheckInterval, changed)
			} else {
				pauseWithJitter(ctx, idleWait, changed)
			}
		}
	}
}

// sender delivers one lane to one controller.
type sender struct {
	*lane
	controller fleetv1connect.DeliveryServiceClient
	// lastReceipt is the receipt from the last call, or nil if that call failed.
	lastReceipt *fleetv1.Receipt
}

// sendNext sends the first batch that the controller lacks, and reports whether more entries are
// waiting.
//
// A controller may have lost entries in a crash. Since sequence numbers have gaps, it would accept
// the next batch, and its receipt would hide the loss. The sender therefore either asks for the
// controller's position first, or makes the batch conditional on the position in the last receipt.
func (s *sender) sendNext(ctx context.Context) (more bool, err error) {
	// Try with one call: the controller stores the batch only if the last receipt is still right.
	if s.lastReceipt != nil {
		oldPosition := s.lastReceipt.GetSequence()
		// If reading fails here, it fails again below, where the error is returned.
		if entries, more, _ := s.batchAfter(oldPosition); len(entries) > 0 {
			newPosition, err := s.deliverBatch(ctx, &fleetv1.Batch{Entries: entries, After: &oldPosition})
			if err != nil || newPosition == entries[len(entries)-1].GetSequence() {
				return more, err
			}
		}
	}

	// An empty batch asks for the controller's position.
	oldPosition, err := s.deliverBatch(ctx, &fleetv1.Batch{})
	if err != nil {
		return false, err
	}
	entries, more, err := s.batchAfter(oldPosition)
	if len(entries) == 0 {
		return false, err
	}

	newPosition, err := s.deliverBatch(ctx, &fleetv1.Batch{Entries: entries})
	if err != nil {
		return false, err
	}
	if newPosition <= oldPosition {
		return false, errNotStored
	}
	return more || newPosition != entries[len(entries)-1].GetSequence(), nil
}

// deliverBatch fills in the batch's lane and stream, and sends the batch. It returns the
// controller's position: the sequence number of the newest entry that the controller holds.
func (s *sender) deliverBatch(ctx context.Context, batch *fleetv1.Batch) (uint64, error) {
	batch.Lane = string(s.name)
	batch.Stream = s.stream
	s.lastReceipt = nil

	ctx, cancel := context.WithTimeout(ctx, callTimeout+time.Duration(proto.Size(batch)/minBytesPerSecond)*time.Second)
	defer cancel()
	receipt, err := s.controller.Deliver(ctx, batch)
	if err != nil {
		return 0, err
	}

	if err := s.applyReceipt(receipt.GetSequence()); err != nil {
		return 0, err
	}
	if s.lossless {
		s.recordDelivered(receipt.GetSequence())
	}

	s.lastReceipt = receipt
	return receipt.GetSequence(), nil
}

// pauseWithJitter waits for d, give or take a quarter, or until wake is closed.
func pauseWithJitter(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	retry.PauseOrWake(ctx, retry.Jitter(d), wake)
}
