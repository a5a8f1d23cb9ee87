package probation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/internal/retry"
)

const (
	// Unless it is told otherwise, a machine has Limit to become well, and then has to
	// answer for Steady.
	Limit  = 2 * time.Minute
	Steady = 15 * time.Second
	// MaxRestarts ends a probation early.
	MaxRestarts = 3
)

// Reading is one look at what is on probation.
type Reading struct {
	// Lack is what is wrong, as the rest of a sentence about it; empty is nothing.
	Lack string
	// Silent tells that it gave no answer at all.
	Silent bool
	// Restarted tells that earlier readings no longer count.
	Restarted bool
}

// Await looks once a second until nothing is lacking, and there is still an answer steady
// later. Otherwise its error is the rest of a sentence too, or that of ctx. An error of
// look ends it at once.
func Await(ctx context.Context, limit, steady time.Duration, look func(context.Context) (Reading, error)) error {
	var since time.Time
	for began := time.Now(); ; {
		r, err := look(ctx)
		if err != nil {
			return err
		}
		if r.Restarted {
			since = time.Time{}
		}
		if r.Lack == "" && since.IsZero() {
			since = time.Now()
		}
		switch late := time.Since(began) - limit; {
		case !since.IsZero() && !r.Silent && time.Since(since) >= steady:
			return nil
		case since.IsZero() && late > 0:
			return fmt.Errorf("%s within %d s", r.Lack, limit/time.Second)
		case late > 2*steady:
			return errors.New("stopped answering")
		case !retry.Pause(ctx, time.Second):
			return ctx.Err()
		}
	}
}
