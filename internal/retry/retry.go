package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Pause waits for d, or until ctx ends. It returns false if ctx has ended.
func Pause(ctx context.Context, d time.Duration) bool { return PauseOrWake(ctx, d, nil) }

// PauseOrWake is like Pause, but also returns when it can receive from wake.
func PauseOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	// A timer that is already due crashes Go 1.26 in a synctest bubble under the race detector.
	if d <= 0 {
		return ctx.Err() == nil
	}

	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Jitter returns a random duration that differs from d by at most a quarter. d must not be
// negative.
func Jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }

// Backoff computes pauses that begin at First and double up to Max. It is not safe for concurrent
// use.
type Backoff struct {
	First, Max time.Duration

	last time.Duration
}

// Next returns the next pause, without jitter.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.First), b.Max)
	return b.last
}

// Wait sleeps for the next pause, with jitter, or until ctx ends. It returns false if ctx has
// ended.
func (b *Backoff) Wait(ctx context.Context) bool { return Pause(ctx, Jitter(b.Next())) }

// Reset makes First the next pause.
func (b *Backoff) Reset() { b.last = 0 }

// While calls do until it succeeds or returns an error that is not retryable, and returns the last
// error. It gives up once limit has passed. It cannot be cancelled, so limit should be only a few
// seconds.
func While(limit time.Duration, do func() error, isRetryable func(error) bool) error {
	deadline := time.Now().Add(limit)
	backoff := Backoff{First: time.Millisecond, Max: 200 * time.Millisecond}
	for {
		if err := do(); err == nil || !isRetryable(err) || time.Now().After(deadline) {
			return err
		}
		<-time.After(backoff.Next())
	}
}
