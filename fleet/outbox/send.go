package outbox

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/retry"
)

const (
	// A backlog goes out with a pause after each batch: pace, and yield times as
	// long as the batch took. A busy controller or a thin link so gets less.
	pace  = time.Second
	yield = 4
	// recheck is how often a quiet lane asks whether the controller still has all.
	recheck = 2 * time.Minute

	minBackoff = 500 * time.Millisecond
	maxBackoff = 30 * time.Second

	// A call may take callTimeout, and as long as its bytes need at slowestLink
	// bytes a second.
	callTimeout = 30 * time.Second
	slowestLink = 4 << 10
)

var errNotStored = errors.New("the controller stored nothing of the batch")

// Send feeds one controller until ctx ends, and then returns nil. It retries
// whatever fails. Run it once for each controller.
func (o *Outbox) Send(ctx context.Context, to fleetv1connect.DeliveryServiceClient) error {
	var wg sync.WaitGroup
	for _, l := range o.lanes {
		wg.Go(func() { l.send(ctx, to) })
	}
	wg.Wait()
	return nil
}

// Recheck has every quiet lane ask now whether the controllers still have all of it.
func (o *Outbox) Recheck() {
	for _, l := range o.lanes {
		l.mu.Lock()
		l.wakeSenders()
		l.mu.Unlock()
	}
}

func (l *lane) send(ctx context.Context, to fleetv1connect.DeliveryServiceClient) {
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	quiet := cmp.Or(l.quiet, recheck)
	unknown := recheck
	delivery := &feed{lane: l, to: to}
	for ctx.Err() == nil {
		filled, changed := l.poll()
		if !filled {
			pause(ctx, recheck, changed)
			continue
		}
		started := time.Now()
		switch more, err := delivery.sendNext(ctx); {
		case connect.CodeOf(err) == connect.CodeUnimplemented: // until it is upgraded
			pause(ctx, unknown, nil)
			unknown = min(2*unknown, quiet, time.Hour)
		case err != nil:
			l.log.Debug("delivery failed", "error", err)
			backoff.Wait(ctx)
		case more:
			backoff.Reset()
			pause(ctx, min(pace+yield*time.Since(started), recheck), nil)
		default:
			backoff.Reset()
			if l.failure.Load() != nil { // poll tries the disk again
				pause(ctx, recheck, changed)
			} else {
				pause(ctx, quiet, changed)
			}
		}
	}
}

// feed is the delivery of one lane to one controller.
type feed struct {
	*lane
	to fleetv1connect.DeliveryServiceClient
	// last is the receipt of the last call, or nil if that has failed.
	last *fleetv1.Receipt
}

// sendNext sends the first batch that the controller lacks. A controller that has lost entries in a
// crash would take the next one for the end of a gap, and its receipt would hide the loss. So the
// sender asks first, or has the controller check its last receipt.
func (f *feed) sendNext(ctx context.Context) (more bool, err error) {
	if f.last != nil {
		had := f.last.GetSequence()
		if entries, more, _ := f.after(had); len(entries) > 0 { // reading fails again below
			has, err := f.deliver(ctx, &fleetv1.Batch{Entries: entries, After: &had})
			if err != nil || has == entries[len(entries)-1].GetSequence() {
				return more, err
			}
		}
	}

	had, err := f.deliver(ctx, &fleetv1.Batch{})
	if err != nil {
		return false, err
	}
	entries, more, err := f.after(had)
	if len(entries) == 0 {
		return false, err
	}
	has, err := f.deliver(ctx, &fleetv1.Batch{Entries: entries})
	if err != nil {
		return false, err
	}
	if has <= had {
		return false, errNotStored
	}
	return more || has != entries[len(entries)-1].GetSequence(), nil
}

// deliver fills in the batch's lane and stream, sends it, and returns the receipt's sequence number.
func (f *feed) deliver(ctx context.Context, batch *fleetv1.Batch) (uint64, error) {
	batch.Lane = string(f.name)
	batch.Stream = f.stream
	f.last = nil
	ctx, cancel := context.WithTimeout(ctx, callTimeout+time.Duration(proto.Size(batch)/slowestLink)*time.Second)
	defer cancel()
	receipt, err := f.to.Deliver(ctx, batch)
	if err != nil {
		return 0, err
	}
	if err := f.acknowledge(receipt.GetSequence()); err != nil {
		return 0, err
	}
	if f.lossless {
		f.noteDelivered(receipt.GetSequence())
	}

	f.last = receipt
	return receipt.GetSequence(), nil
}

// pause waits for d, give or take a quarter, or until wake is closed.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	retry.PauseOrWake(ctx, retry.Jitter(d), wake)
}
