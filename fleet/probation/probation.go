package probation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/internal/retry"
)

const (
	// Limit is the default time that a machine has to become healthy.
	Limit = 2 * time.Minute
	// Steady is the default time after which a healthy machine must still answer.
	Steady = 15 * time.Second
	// MaxRestarts is the number of restarts at which a probation fails early.
	MaxRestarts = 3
)

// Reading is the result of one health check of the subject: the machine or program that is on
// probation.
type Reading struct {
	// Problem says what is wrong, as a phrase that continues a sentence about the subject, such as
	// "could not be reached". It is empty if the subject is healthy.
	Problem string
	// Silent is true if the subject gave no answer at all.
	Silent bool
	// Restarted is true if the subject has restarted, so that earlier readings do not count.
	Restarted bool
}

// Await calls check once a second. It returns nil if the subject becomes healthy within limit, and
// then still answers after a further wait of steady.
//
// Otherwise Await returns an error whose text continues a sentence about the subject, as
// Reading.Problem does. An error from check or ctx is returned at once, unchanged.
func Await(ctx context.Context, limit, steady time.Duration, check func(context.Context) (Reading, error)) error {
	// healthySince is the time of the first healthy reading since the subject last restarted. It is
	// zero until then. A later problem does not reset it, because from then on the subject only has
	// to answer.
	var healthySince time.Time
	for began := time.Now(); ; {
		reading, err := check(ctx)
		if err != nil {
			return err
		}

		if reading.Restarted {
			healthySince = time.Time{}
		}
		if reading.Problem == "" && healthySince.IsZero() {
			healthySince = time.Now()
		}

		switch pastLimit := time.Since(began) - limit; {
		case !healthySince.IsZero() && !reading.Silent && time.Since(healthySince) >= steady:
			return nil
		case healthySince.IsZero() && pastLimit > 0:
			return fmt.Errorf("%s within %d s", reading.Problem, limit/time.Second)
		// The subject became healthy, but has not given the answer that is due after the steady
		// period.
		case pastLimit > 2*steady:
			return errors.New("stopped answering")
		case !retry.Pause(ctx, time.Second):
			return ctx.Err()
		}
	}
}
