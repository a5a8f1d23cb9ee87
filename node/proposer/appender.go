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
	// contentionTimeout is how long an Appender signs again while other writers commit their
	// entries first.
	contentionTimeout = 2 * time.Minute
)

// Replica is a controller's copy of the replicated state, through which it also reaches the leader.
type Replica interface {
	State() *state.State
	// Current waits until State has everything that was committed before the call.
	Current(ctx context.Context) error
	Propose(ctx context.Context, body proto.Message) (revision uint64, err error)
}

// Appender appends admissions and renewals to the trust log. A controller signs these entries,
// vouching only for their position and time. Each entry names its predecessor, so only one of
// several concurrently signed entries could be committed. The Appender therefore signs all waiting
// entries as one chain, and proposes them in one command.
type Appender struct {
	replica Replica
	key     ed25519.PrivateKey
	busy    chan struct{} // full while a batch is being committed

	mu      sync.Mutex
	waiting []*appendRequest
}

type appendRequest struct {
	body      any                   // the entry's content, for trust.Log.Draft
	isApplied func(*trust.Log) bool // reports whether a log already has the entry's effect
	result    chan error
}

// NewAppender returns an Appender that signs with a controller's key.
func NewAppender(replica Replica, key ed25519.PrivateKey) *Appender {
	return &Appender{replica: replica, key: key, busy: make(chan struct{}, 1)}
}

// Append waits until an entry with body is committed, or isApplied reports that the log has its
// effect. It may call isApplied from another goroutine, and after ctx has ended.
func (a *Appender) Append(ctx context.Context, body any, isApplied func(*trust.Log) bool) error {
	request := &appendRequest{body, isApplied, make(chan error, 1)}
	a.mu.Lock()
	a.waiting = append(a.waiting, request)
	a.mu.Unlock()

	// Whichever caller finds the Appender idle starts the next batch, for all waiting callers.
	for {
		select {
		case err := <-request.result:
			return err
		case <-ctx.Done():
			a.mu.Lock()
			defer a.mu.Unlock()
			a.waiting = slices.DeleteFunc(a.waiting, func(w *appendRequest) bool { return w == request })
			return ctx.Err()
		case a.busy <- struct{}{}:
			go func() { // ends within contentionTimeout for each entry; no single caller may cancel it
				defer func() { <-a.busy }()
				a.commitBatch(context.WithoutCancel(ctx), a.takeBatch())
			}()
		}
	}
}

func (a *Appender) takeBatch() []*appendRequest {
	a.mu.Lock()
	defer a.mu.Unlock()

	n := min(len(a.waiting), batchSize)
	batch := slices.Clone(a.waiting[:n])
	a.waiting = slices.Delete(a.waiting, 0, n)
	return batch
}

// commitBatch commits a batch, and sends each request its result.
func (a *Appender) commitBatch(ctx context.Context, batch []*appendRequest) {
	retryCtx, cancel := context.WithTimeout(ctx, contentionTimeout)
	defer cancel()

	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: 200 * time.Millisecond}
	var err error
	for len(batch) > 0 {
		if err = a.replica.Current(retryCtx); err != nil {
			break
		}
		var entries []*warrenv1.Statement
		batch, entries = a.signChain(batch)
		if len(entries) == 0 {
			return
		}

		_, err = a.replica.Propose(retryCtx, &warrenv1.EntriesAppended{Entries: entries})
		if errors.Is(err, state.ErrStale) { // another controller, or an admin, was first
			if !backoff.Wait(retryCtx) {
				err = fault.New(fault.Unavailable, "too many changes at once").Try("again").Says(fault.TooManyChanges)
				break
			}
			continue
		}

		// The state accepts all entries or none, so bisect the batch to find the refused entry.
		if err != nil && len(batch) > 1 && fault.KindOf(Fault(err)) != fault.Unavailable {
			a.commitBatch(ctx, batch[:len(batch)/2])
			a.commitBatch(ctx, batch[len(batch)/2:])
			return
		}
		break
	}

	for _, request := range batch {
		request.result <- err
	}
}

// signChain signs a chain of entries on top of the log, and returns it with the requests that
// depend on it. Requests that need no entry, or that the log refuses, get their results at once, so
// that nothing is written for them.
func (a *Appender) signChain(batch []*appendRequest) (rest []*appendRequest, entries []*warrenv1.Statement) {
	committed := a.replica.State().Snapshot().Log()
	log := committed
	for _, request := range batch {
		if request.isApplied(committed) {
			request.result <- nil
			continue
		}
		if request.isApplied(log) { // a duplicate request gets the same result as the first
			rest = append(rest, request)
			continue
		}

		entry, err := trust.SignEntry(log.Draft(time.Now(), request.body), a.key)
		if err != nil {
			request.result <- err
			continue
		}
		grown, err := log.Append(entry)
		if err != nil {
			request.result <- fault.New(fault.Denied, "%w", err)
			continue
		}

		log = grown
		rest = append(rest, request)
		entries = append(entries, entry)
	}
	return rest, entries
}
