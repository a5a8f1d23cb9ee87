package passphrase

import (
	"bytes"
	"context"
	"sync"
	"time"

	"warren/internal/retry"
)

// WorkingDay is how long a key stays unlocked unless its owner says otherwise.
const WorkingDay = 10 * time.Hour

// Unlocked holds a technician's decrypted key in memory for a limited time. The zero value and nil
// hold no key.
type Unlocked struct {
	mu          sync.Mutex
	seed        []byte
	from, until time.Time // by the wall clock, which also runs while the machine sleeps
	timer       *time.Timer

	// guessMu is held for a whole guess of the passphrase, so that guesses cannot run in parallel.
	guessMu      sync.Mutex
	wrongGuesses int
	nextGuess    time.Time // the earliest time of the next guess
}

// Hold keeps a copy of a key's seed for the duration d.
func (u *Unlocked) Hold(seed []byte, d time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.wipeSeed()
	u.seed = bytes.Clone(seed)
	u.from = time.Now().Round(0)
	u.until = u.from.Add(d)

	var timer *time.Timer // locks the key on time even if the clock is set back a little
	timer = time.AfterFunc(d, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		if u.timer == timer { // a later Hold has not replaced it
			u.wipeSeed()
		}
	})
	u.timer = timer
}

// Seed returns a copy of the seed and the time at which it will be locked. The seed is nil if the
// key is locked at now.
func (u *Unlocked) Seed(now time.Time) ([]byte, time.Time) {
	if u == nil {
		return nil, time.Time{}
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	hasExpired := !now.Before(u.until)
	clockWentBack := now.Before(u.from.Add(-time.Minute))
	if hasExpired || clockWentBack {
		u.wipeSeed()
	}
	return bytes.Clone(u.seed), u.until
}

// Lock forgets the key.
func (u *Unlocked) Lock() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.wipeSeed()
}

func (u *Unlocked) wipeSeed() {
	if u.timer != nil {
		u.timer.Stop()
	}
	clear(u.seed)
	u.seed = nil
	u.until = time.Time{}
	u.timer = nil
}

// After freeGuesses wrong guesses in a row, the next waits a second, then two, up to maxPause.
const (
	freeGuesses = 3
	maxPause    = 30 * time.Second
)

// Guess waits out the pause after earlier wrong guesses, and calls open. An error counts as a wrong
// guess.
func (u *Unlocked) Guess(ctx context.Context, open func() ([]byte, error)) ([]byte, error) {
	u.guessMu.Lock()
	defer u.guessMu.Unlock()

	retry.Pause(ctx, time.Until(u.nextGuess))
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	seed, err := open()
	if err == nil {
		u.wrongGuesses = 0
		return seed, nil
	}

	u.wrongGuesses++
	if u.wrongGuesses >= freeGuesses {
		u.nextGuess = time.Now().Add(min(time.Second<<min(u.wrongGuesses-freeGuesses, 5), maxPause))
	}
	return seed, err
}
