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

func (l *lane) send(ctx context.Context, to fleetv1connect.DeliveryServiceClient) {
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	quiet := cmp.Or(l.quiet, recheck)
	unknown := recheck
	for ctx.Err() == nil {
		filled, changed := l.poll()
		if !filled {
			pause(ctx, recheck, changed)
			continue
		}
		started := time.Now()
		switch more, err := l.sendNext(ctx, to); {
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

// sendNext sends the first batch that the controller lacks. It asks every time:
// a controller that has lost entries in a crash would take the next one for the
// end of a gap, and its receipt would hide the loss.
func (l *lane) sendNext(ctx context.Context, to fleetv1connect.DeliveryServiceClient) (more bool, err error) {
	had, err := l.deliver(ctx, to, nil)
	if err != nil {
		return false, err
	}
	entries, more, err := l.after(had)
	if len(entries) == 0 {
		return false, err
	}
	has, err := l.deliver(ctx, to, entries)
	if err != nil {
		return false, err
	}
	if has <= had {
		return false, errNotStored
	}
	return more || has != entries[len(entries)-1].GetSequence(), nil
}

func (l *lane) deliver(ctx context.Context, to fleetv1connect.DeliveryServiceClient, entries []*fleetv1.Entry) (uint64, error) {
	batch := &fleetv1.Batch{Lane: string(l.name), Stream: l.stream, Entries: entries}
	ctx, cancel := context.WithTimeout(ctx, callTimeout+time.Duration(proto.Size(batch)/slowestLink)*time.Second)
	defer cancel()
	receipt, err := to.Deliver(ctx, batch)
	if err != nil {
		return 0, err
	}
	if err := l.acknowledge(receipt.GetSequence()); err != nil {
		return 0, err
	}
	if l.lossless {
		l.noteDelivered(receipt.GetSequence())
	}
	return receipt.GetSequence(), nil
}

// pause waits for d, give or take a quarter, or until wake is closed.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	retry.PauseOrWake(ctx, retry.Jitter(d), wake)
}
