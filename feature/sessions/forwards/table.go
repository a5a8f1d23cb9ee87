package forwards

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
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

// Config holds the dependencies of a Table.
type Config struct {
	// Opener opens sessions as the local user in the context. As returns a context that carries
	// such a user.
	Opener client.Opener
	As     func(ctx context.Context, uid int) context.Context
	// Network listens and dials on this machine.
	Network forward.Network
	// File is the path of the file that stores the kept forwards.
	File string
	Log  *slog.Logger
}

// Table runs the forwards that start from one node. Its methods wait until Run has restored the
// kept forwards. Callers must set Device and DeviceId in the forwards that they pass.
type Table struct {
	cfg   Config
	store store
	// restored is closed once Run has restored the kept forwards.
	restored chan struct{}
	running  sync.WaitGroup

	mu             sync.Mutex
	entries        []*entry // the oldest first
	policyRevision uint64
	stopped        bool
}

// New returns an empty Table. Call Run to start it.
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
		if _, err := t.launchEntry(r, lifetimeKept, newWatcher()); err != nil {
			t.cfg.Log.Error("kept forward was not started", "id", r.ID, "err", err)
		}
	}
	close(t.restored)

	<-ctx.Done()
	t.mu.Lock()
	t.stopped = true
	t.mu.Unlock()
	stopAll(t.allEntries(), errStopped)
	t.running.Wait()
	return nil
}

// Apply makes refused forwards try again at once if the policy's revision has changed.
func (t *Table) Apply(policyRevision uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.policyRevision != policyRevision {
		t.policyRevision = policyRevision
		for _, e := range t.entries {
			trySend(e.retryNow, struct{}{})
		}
	}
}

func (t *Table) allEntries() []*entry {
	<-t.restored
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.entries)
}

// List returns all forwards, the oldest first.
func (t *Table) List() []*warrenv1.Forward { return snapshotAll(t.allEntries()) }

// End ends the forward whose ID or session ID begins with prefix, and removes it from the state
// file.
func (t *Table) End(prefix string) (*warrenv1.Forward, error) {
	matches := func(id string) bool { return prefix != "" && strings.HasPrefix(id, strings.ToLower(prefix)) }
	found := slices.DeleteFunc(t.allEntries(), func(e *entry) bool { return !matches(e.spec.GetId()) && !matches(e.snapshot().GetSession()) })
	switch {
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "there is no forward %.40q on this machine", prefix).Try("warren forwards").Says(fault.Gone)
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

// checkAllowed validates f, and refuses a forward that the local user uid could not set up without
// the node.
func (t *Table) checkAllowed(f *warrenv1.Forward, uid int) error {
	if err := checkSpec(f); err != nil {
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

// launchEntry adds a forward to the table, and runs it until it is stopped or gives up.
func (t *Table) launchEntry(r record, lifetime string, w *watcher) (*entry, error) {
	spec := r.toForward()
	spec.Lifetime = lifetime
	if err := t.checkAllowed(spec, r.UID); err != nil {
		return nil, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.stopped:
		return nil, errStopped
	case len(t.entries) == maxForwards:
		return nil, fault.New(fault.Conflict, "a machine can have at most %d forwards", maxForwards).Try("warren forwards, and remove some").
			Says(fault.TooManyOpen, strconv.Itoa(maxForwards))
	case slices.ContainsFunc(t.entries, func(e *entry) bool { return e.spec.GetId() == r.ID }):
		return nil, fault.New(fault.Unavailable, "forward %s is still running", r.ID).Try("again in a moment")
	}

	ctx, stop := context.WithCancelCause(t.cfg.As(context.Background(), r.UID)) // Run stops the forward
	e := newEntry(t.cfg, spec, w, stop)
	t.entries = append(t.entries, e)
	t.running.Go(func() { t.finishEntry(e, e.run(ctx)) })
	return e, nil
}

// finishEntry removes a forward that has ended, and reports the reason.
func (t *Table) finishEntry(e *entry, reason error) {
	e.stop(reason)
	if isEndedByPerson(reason) {
		if err := t.store.remove(e.spec.GetId()); err != nil {
			t.cfg.Log.Error("forward was ended but will return when the node restarts", "id", e.spec.GetId(), "err", err)
		}
	}

	t.mu.Lock()
	t.entries = slices.DeleteFunc(t.entries, func(other *entry) bool { return other == e })
	t.mu.Unlock()
	trySend(e.firstAttempt, reason)
	trySend(e.watcher.ended, reason)
	close(e.done)
}

// stopAll stops the entries, and waits until they have ended and their ports are free.
func stopAll(entries []*entry, reason error) {
	for _, e := range entries {
		e.stop(reason)
	}
	for _, e := range entries {
		<-e.done
	}
}

func snapshotAll(entries []*entry) (out []*warrenv1.Forward) {
	for _, e := range entries {
		out = append(out, e.snapshot())
	}
	return out
}

// trySend sends v unless the channel is full.
func trySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}
