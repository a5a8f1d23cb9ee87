package forwards

import (
	"cmp"
	"context"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
)

// watcher carries notifications from forwards to the command that started them. Forwards never
// block on its channels.
type watcher struct {
	changed  chan struct{}
	warnings chan error
	ended    chan error
}

func newWatcher() *watcher {
	return &watcher{changed: make(chan struct{}, 1), warnings: make(chan error, 16), ended: make(chan error, 1)}
}

// startForward launches a forward, and fails if its first attempt fails. There are two exceptions.
// A forward that has an ID is being resumed, and its first attempt is not awaited. A kept forward
// that has its port may go on waiting for an offline device.
func (t *Table) startForward(ctx context.Context, uid int, f *warrenv1.Forward, lifetime string, w *watcher) (*entry, error) {
	// Wait until the kept forwards from before the node's restart have been restored.
	<-t.restored
	r := recordOf(f, uid)
	r.ID = cmp.Or(r.ID, session.NewID().String())
	e, err := t.launchEntry(r, lifetime, w)
	if err != nil || f.GetId() != "" {
		return e, err
	}

	select {
	case err = <-e.firstAttempt:
		if err == nil || lifetime == lifetimeKept && client.Interrupted(err) && e.snapshot().GetPort() != 0 {
			return e, nil
		}
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	stopAll([]*entry{e}, err)
	return nil, err
}

func checkCount(list []*warrenv1.Forward) error {
	if len(list) == 0 || len(list) > maxForwards {
		return fault.New(fault.Invalid, "name 1 to %d forwards, not %d", maxForwards, len(list))
	}
	return nil
}

// RunForCommand starts either all of the forwards or none, for the local user uid. It reports their
// changes until ctx or one of the forwards ends, and then stops them all. The first event lists
// every forward.
func (t *Table) RunForCommand(ctx context.Context, uid int, list []*warrenv1.Forward, report func(*warrenv1.ForwardEvent) error) error {
	if err := checkCount(list); err != nil {
		return err
	}

	var entries []*entry
	defer func() { stopAll(entries, errEnded) }()
	w := newWatcher()
	for _, f := range list {
		e, err := t.startForward(ctx, uid, f, lifetimeCommand, w)
		if err != nil {
			return err
		}
		entries = append(entries, e)
	}

	// reportedState maps a forward's ID to the state that was last reported.
	reportedState := map[string]string{}
	warning := ""
	for {
		event := &warrenv1.ForwardEvent{Warning: warning}
		for _, f := range snapshotAll(entries) {
			if reportedState[f.GetId()] != f.GetState() {
				reportedState[f.GetId()] = f.GetState()
				event.Forwards = append(event.Forwards, f)
			}
		}

		if warning != "" || event.Forwards != nil {
			if err := report(event); err != nil {
				return err
			}
		}

		select {
		case <-w.changed:
			warning = ""
		case err := <-w.warnings:
			warning = fault.Of(err).Error()
		case err := <-w.ended:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// Keep starts and stores either all of the forwards or none. A forward that is already kept stays
// as it is.
func (t *Table) Keep(ctx context.Context, uid int, list []*warrenv1.Forward) (_ []*warrenv1.Forward, err error) {
	if err := checkCount(list); err != nil {
		return nil, err
	}

	var all, added []*entry
	defer func() {
		if err != nil {
			stopAll(added, err)
		}
	}()

	var records []record
	for _, f := range list {
		e := t.findEquivalent(f, lifetimeKept)
		if e == nil {
			if e, err = t.startForward(ctx, uid, f, lifetimeKept, newWatcher()); err != nil {
				return nil, err
			}
			added = append(added, e)
			records = append(records, recordOf(e.snapshot(), uid))
		}
		all = append(all, e)
	}

	if err := t.store.add(records); err != nil {
		return nil, err
	}
	return snapshotAll(all), nil
}

// OpenPage starts or reuses a loopback forward to a web page. The forward ends after
// pageIdleTimeout without a connection. OpenPage fails unless the target accepts a connection.
func (t *Table) OpenPage(ctx context.Context, uid int, f *warrenv1.Forward) (_ *warrenv1.Forward, err error) {
	if IsExposed(f) {
		return nil, fault.New(fault.Invalid, "%.80q is not a loopback address", f.GetBind())
	}

	var added []*entry
	e := t.findEquivalent(f, lifetimePage)
	if e == nil {
		if e, err = t.startForward(ctx, uid, f, lifetimePage, newWatcher()); err != nil {
			return nil, err
		}
		added = append(added, e)
	}

	// Adding zero restarts the idle timer.
	e.addConnections(0)
	probe, err := e.dialThroughDevice(ctx, targetOf(f))
	if err != nil {
		stopAll(added, err)
		return nil, err
	}
	_ = probe.Close()
	return e.snapshot(), nil
}

// findEquivalent returns a running forward with the given lifetime that does the same as f, or nil.
// For a page, only the device and the target have to match.
func (t *Table) findEquivalent(f *warrenv1.Forward, lifetime string) *entry {
	entries := t.allEntries()
	i := slices.IndexFunc(snapshotAll(entries), func(o *warrenv1.Forward) bool {
		return o.GetLifetime() == lifetime && o.GetDeviceId() == f.GetDeviceId() &&
			(Describe(o) == Describe(f) || lifetime == lifetimePage && targetOf(o) == targetOf(f))
	})
	if i < 0 || checkSpec(f) != nil {
		return nil
	}
	return entries[i]
}
