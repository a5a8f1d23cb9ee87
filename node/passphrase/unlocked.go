package passphrase

import (
	"bytes"
	"context"
	"sync"
	"time"

	"warren/internal/retry"
)

// Unlocked holds a key in memory for a time. The zero value holds none, and so does nil.
type Unlocked struct {
	mu          sync.Mutex
	seed        []byte
	from, until time.Time // by the wall clock, which also runs while the machine sleeps
	timer       *time.Timer

	// guessing is held over a whole guess, so that guesses cannot be made side by side.
	guessing sync.Mutex
	wrong    int
	next     time.Time // of the next guess
}

// Hold keeps a seed for d.
func (u *Unlocked) Hold(seed []byte, d time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.drop()
	u.seed, u.from = bytes.Clone(seed), time.Now().Round(0)
	u.until = u.from.Add(d)
	var timer *time.Timer // ends it also where the clock has been set back a little
	timer = time.AfterFunc(d, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		if u.timer == timer {
			u.drop()
		}
	})
	u.timer = timer
}

// Seed is a copy of what is held at now, and until when; nil where the key is locked.
func (u *Unlocked) Seed(now time.Time) ([]byte, time.Time) {
	if u == nil {
		return nil, time.Time{}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if !now.Before(u.until) || now.Before(u.from.Add(-time.Minute)) {
		u.drop()
	}
	return bytes.Clone(u.seed), u.until
}

// Lock forgets the key.
func (u *Unlocked) Lock() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.drop()
}

func (u *Unlocked) drop() {
	if u.timer != nil {
		u.timer.Stop()
	}
	clear(u.seed)
	u.seed = nil
	u.until = time.Time{}
	u.timer = nil
}

// After freeGuesses wrong ones in a row, the next waits a second, then two, up to maxPause.
const freeGuesses, maxPause = 3, 30 * time.Second

// Guess calls open when its turn has come, and counts an error as a wrong guess.
func (u *Unlocked) Guess(ctx context.Context, open func() ([]byte, error)) ([]byte, error) {
	u.guessing.Lock()
	defer u.guessing.Unlock()
	retry.Pause(ctx, time.Until(u.next))
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	seed, err := open()
	if err == nil {
		u.wrong = 0
	} else if u.wrong++; u.wrong >= freeGuesses {
		u.next = time.Now().Add(min(time.Second<<min(u.wrong-freeGuesses, 5), maxPause))
	}
	return seed, err
}
