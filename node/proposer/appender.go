package proposer

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	// batchSize bounds the entries of one command, far below the command's own limit in bytes.
	batchSize = 64
	// raceTime is how long an Appender signs anew while others get their entries in first.
	raceTime = 2 * time.Minute
)

// Replica is a controller's copy of the state, and its way to the leader.
type Replica interface {
	State() *state.State
	// Current returns when State holds all that was ordered before.
	Current(ctx context.Context) error
	Propose(ctx context.Context, body proto.Message) (revision uint64, err error)
}

// Appender appends the entries that a controller signs for their place and time alone:
// admissions and renewals. Each entry names the one before it, so of entries that are signed at
// the same time only one can be ordered. The Appender therefore signs all that wait as one
// chain, and proposes them in one command.
type Appender struct {
	replica Replica
	key     ed25519.PrivateKey
	turn    chan struct{} // full while a caller works for all

	mu      sync.Mutex
	waiting []*appending
}

type appending struct {
	body   any
	done   func(*trust.Log) bool
	result chan error
}

// NewAppender signs with a controller's key.
func NewAppender(replica Replica, key ed25519.PrivateKey) *Appender {
	return &Appender{replica: replica, key: key, turn: make(chan struct{}, 1)}
}

// Append returns when an entry with body is ordered, or done says that the log has its effect.
// It may call done from another goroutine, and after ctx has ended.
func (a *Appender) Append(ctx context.Context, body any, done func(*trust.Log) bool) error {
	own := &appending{body, done, make(chan error, 1)}
	a.mu.Lock()
	a.waiting = append(a.waiting, own)
	a.mu.Unlock()
	for {
		select {
		case err := <-own.result:
			return err
		case <-ctx.Done():
			a.mu.Lock()
			defer a.mu.Unlock()
			a.waiting = slices.DeleteFunc(a.waiting, func(w *appending) bool { return w == own })
			return ctx.Err()
		case a.turn <- struct{}{}:
			go func() { // ends within raceTime for each entry, and no caller's end may cut it short
				defer func() { <-a.turn }()
				a.order(context.WithoutCancel(ctx), a.next())
			}()
		}
	}
}

func (a *Appender) next() []*appending {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := min(len(a.waiting), batchSize)
	batch := slices.Clone(a.waiting[:n])
	a.waiting = slices.Delete(a.waiting, 0, n)
	return batch
}

// order gives each of batch its result.
func (a *Appender) order(ctx context.Context, batch []*appending) {
	race, cancel := context.WithTimeout(ctx, raceTime)
	defer cancel()
	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: 200 * time.Millisecond}
	var err error
	for len(batch) > 0 {
		if err = a.replica.Current(race); err != nil {
			break
		}
		var entries []*warrenv1.Statement
		if batch, entries = a.sign(batch); len(entries) == 0 {
			return
		}
		_, err = a.replica.Propose(race, &warrenv1.EntriesAppended{Entries: entries})
		if errors.Is(err, state.ErrStale) { // another controller, or an admin, was first
			if !backoff.Wait(race) {
				err = fault.New(fault.Unavailable, "too many changes at once").Try("again")
				break
			}
			continue
		}
		// The state takes all or none, so find out which one it refuses.
		if err != nil && len(batch) > 1 && fault.KindOf(Fault(err)) != fault.Unavailable {
			a.order(ctx, batch[:len(batch)/2])
			a.order(ctx, batch[len(batch)/2:])
			return
		}
		break
	}
	for _, w := range batch {
		w.result <- err
	}
}

// sign makes a chain of entries on top of the log. It answers those of batch that need none, or
// that the log refuses, so that nothing is written for them.
func (a *Appender) sign(batch []*appending) (rest []*appending, entries []*warrenv1.Statement) {
	ordered := a.replica.State().Snapshot().Log()
	log := ordered
	for _, w := range batch {
		if w.done(ordered) {
			w.result <- nil
			continue
		}
		if w.done(log) { // the same request twice: it shares the first one's fate
			rest = append(rest, w)
			continue
		}
		entry, err := trust.SignEntry(log.Draft(time.Now(), w.body), a.key)
		if err != nil {
			w.result <- err
			continue
		}
		grown, err := log.Append(entry)
		if err != nil {
			w.result <- fault.New(fault.Denied, "%w", err)
			continue
		}
		log = grown
		rest = append(rest, w)
		entries = append(entries, entry)
	}
	return rest, entries
}
