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

// watcher is how forwards tell a command of themselves. None of them waits for it.
type watcher struct {
	changed  chan struct{}
	warnings chan error
	ended    chan error
}

func newWatcher() *watcher {
	return &watcher{changed: make(chan struct{}, 1), warnings: make(chan error, 16), ended: make(chan error, 1)}
}

// start launches a forward and waits for the outcome of its first attempt. One
// that resumes may go on waiting, and so may a kept one whose device is offline.
func (t *Table) start(ctx context.Context, uid int, f *warrenv1.Forward, lifetime string, w *watcher) (*entry, error) {
	<-t.restored
	r := recordOf(f, uid)
	r.ID = cmp.Or(r.ID, session.NewID().String())
	e, err := t.launch(r, lifetime, w)
	if err != nil || f.GetId() != "" {
		return e, err
	}
	select {
	case err = <-e.first:
		if err == nil || lifetime == kept && client.Interrupted(err) && e.snapshot().GetPort() != 0 {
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

// Hold starts all of the forwards for the local user uid, or none, and reports on
// them until ctx or one of them ends. The first event has all.
func (t *Table) Hold(ctx context.Context, uid int, list []*warrenv1.Forward, report func(*warrenv1.ForwardEvent) error) error {
	if err := checkCount(list); err != nil {
		return err
	}
	var entries []*entry
	defer func() { stopAll(entries, errEnded) }()
	w := newWatcher()
	for _, f := range list {
		e, err := t.start(ctx, uid, f, forCommand, w)
		if err != nil {
			return err
		}
		entries = append(entries, e)
	}
	reported := map[string]string{}
	warning := ""
	for {
		event := &warrenv1.ForwardEvent{Warning: warning}
		for _, f := range snapshots(entries) {
			if reported[f.GetId()] != f.GetState() {
				reported[f.GetId()] = f.GetState()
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

// Keep starts and stores all of the forwards, or none. Those that are kept already
// stay as they are.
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
		e := t.find(f, kept)
		if e == nil {
			if e, err = t.start(ctx, uid, f, kept, newWatcher()); err != nil {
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
	return snapshots(all), nil
}

// OpenPage starts or reuses a forward on loopback that ends when it has long been
// idle. It fails unless the target accepts a connection.
func (t *Table) OpenPage(ctx context.Context, uid int, f *warrenv1.Forward) (_ *warrenv1.Forward, err error) {
	if Exposed(f) {
		return nil, fault.New(fault.Invalid, "%.80q is not a loopback address", f.GetBind())
	}
	var added []*entry
	e := t.find(f, forPage)
	if e == nil {
		if e, err = t.start(ctx, uid, f, forPage, newWatcher()); err != nil {
			return nil, err
		}
		added = append(added, e)
	}
	e.count(0)
	probe, err := e.dial(ctx, targetOf(f))
	if err != nil {
		stopAll(added, err)
		return nil, err
	}
	_ = probe.Close()
	return e.snapshot(), nil
}

// find returns the forward of that lifetime that does what f asks for, or nil. Any
// listener will do for a page.
func (t *Table) find(f *warrenv1.Forward, lifetime string) *entry {
	entries := t.all()
	i := slices.IndexFunc(snapshots(entries), func(o *warrenv1.Forward) bool {
		return o.GetLifetime() == lifetime && o.GetDeviceId() == f.GetDeviceId() &&
			(Describe(o) == Describe(f) || lifetime == forPage && targetOf(o) == targetOf(f))
	})
	if i < 0 || check(f) != nil {
		return nil
	}
	return entries[i]
}
