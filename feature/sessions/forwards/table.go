package forwards

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
	"warren/session"
	"warren/session/forward"
)

// maxForwards bounds the forwards of one node.
const maxForwards = 128

var (
	errEnded   = fault.New(fault.Denied, "the forward was ended from this machine").Try("start it again").Says(fault.EndedHere)
	errStopped = fault.New(fault.Unavailable, "this machine's node has stopped").Try("warren status")
)

// Config is what a Table needs of its node.
type Config struct {
	// Opener opens sessions for the local user that As has put into the context.
	Opener client.Opener
	As     func(ctx context.Context, uid int) context.Context
	// Network is this machine's.
	Network forward.Network
	// File stores the kept forwards.
	File string
	Log  *slog.Logger
}

// Table is the forwards that start from one node. Its methods wait until Run has
// restored the kept ones. Forwards given to them have Device and DeviceId set.
type Table struct {
	cfg      Config
	store    store
	restored chan struct{}
	running  sync.WaitGroup

	mu      sync.Mutex
	entries []*entry // the oldest first
	policy  uint64
	stopped bool
}

// New starts nothing.
func New(cfg Config) *Table {
	return &Table{cfg: cfg, store: store{path: cfg.File}, restored: make(chan struct{})}
}

// Run starts the kept forwards, and ends all forwards when ctx ends.
func (t *Table) Run(ctx context.Context) error {
	records, err := t.store.load()
	if err != nil {
		t.cfg.Log.Error("kept forwards could not be read and must be started again", "err", err)
	}
	for _, r := range records {
		if _, err := t.launch(r, kept, newWatcher()); err != nil {
			t.cfg.Log.Error("kept forward was not started", "id", r.ID, "err", err)
		}
	}
	close(t.restored)
	<-ctx.Done()
	t.mu.Lock()
	t.stopped = true
	t.mu.Unlock()
	stopAll(t.all(), errStopped)
	t.running.Wait()
	return nil
}

// Apply makes forwards that were refused try again when the policy has changed.
func (t *Table) Apply(policyRevision uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.policy != policyRevision {
		t.policy = policyRevision
		for _, e := range t.entries {
			offer(e.retry, struct{}{})
		}
	}
}

func (t *Table) all() []*entry {
	<-t.restored
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.entries)
}

// List returns all forwards, the oldest first.
func (t *Table) List() []*warrenv1.Forward { return snapshots(t.all()) }

// End ends and forgets the forward whose ID, or whose session's, begins with prefix.
func (t *Table) End(prefix string) (*warrenv1.Forward, error) {
	matches := func(id string) bool { return prefix != "" && strings.HasPrefix(id, strings.ToLower(prefix)) }
	found := slices.DeleteFunc(t.all(), func(e *entry) bool { return !matches(e.spec.GetId()) && !matches(e.snapshot().GetSession()) })
	switch {
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "there is no forward %.40q on this machine", prefix).Try("warren forwards")
	case len(found) > 1:
		return nil, fault.New(fault.Invalid, "%d forwards begin with %.40q", len(found), prefix).Try("more of the ID, from warren forwards --json")
	}
	f := found[0].snapshot()
	err := t.store.remove(f.GetId())
	stopAll(found, errEnded)
	if err != nil {
		return nil, fault.New(fault.KindOf(err), "the forward has ended, but will return when the node restarts: %w", err)
	}
	return f, nil
}

// admit refuses what the local user could not do without the node.
func (t *Table) admit(f *warrenv1.Forward, uid int) error {
	if err := check(f); err != nil {
		return err
	}
	if _, err := session.ParseID(f.GetId()); err != nil {
		return fault.New(fault.Invalid, "%.40q is not the ID of a forward", f.GetId())
	}
	if f.GetKind() == Remote {
		return dialFault(thisMachine, targetOf(f), t.cfg.Network.Check(f.GetUdp(), targetOf(f)))
	}
	if bindOf(f).Privileged() && uid != 0 && uid != platform.OwnUID() {
		return listenFault(thisMachine, bindOf(f), forward.Privileged)
	}
	return nil
}

// launch adds a forward, which runs until it is stopped or gives up.
func (t *Table) launch(r record, lifetime string, w *watcher) (*entry, error) {
	spec := r.forward()
	spec.Lifetime = lifetime
	if err := t.admit(spec, r.UID); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.stopped:
		return nil, errStopped
	case len(t.entries) == maxForwards:
		return nil, fault.New(fault.Conflict, "a machine can have at most %d forwards", maxForwards).Try("warren forwards, and remove some")
	case slices.ContainsFunc(t.entries, func(e *entry) bool { return e.spec.GetId() == r.ID }):
		return nil, fault.New(fault.Unavailable, "forward %s is still running", r.ID).Try("again in a moment")
	}
	ctx, stop := context.WithCancelCause(t.cfg.As(context.Background(), r.UID)) // Run stops it
	e := newEntry(t.cfg, spec, w, stop)
	t.entries = append(t.entries, e)
	t.running.Go(func() { t.finish(e, e.run(ctx)) })
	return e, nil
}

func (t *Table) finish(e *entry, why error) {
	e.stop(why)
	if killed(why) {
		if err := t.store.remove(e.spec.GetId()); err != nil {
			t.cfg.Log.Error("forward was ended but will return when the node restarts", "id", e.spec.GetId(), "err", err)
		}
	}
	t.mu.Lock()
	t.entries = slices.DeleteFunc(t.entries, func(other *entry) bool { return other == e })
	t.mu.Unlock()
	offer(e.first, why)
	offer(e.watcher.ended, why)
	close(e.done)
}

// stopAll returns when the entries have ended and their ports are free.
func stopAll(entries []*entry, why error) {
	for _, e := range entries {
		e.stop(why)
	}
	for _, e := range entries {
		<-e.done
	}
}

func snapshots(entries []*entry) (out []*warrenv1.Forward) {
	for _, e := range entries {
		out = append(out, e.snapshot())
	}
	return out
}

// offer sends v unless the channel is full.
func offer[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}
