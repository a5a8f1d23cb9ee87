package dispatch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

const (
	// lookEvery is how often the leader looks for a new roster.
	lookEvery = time.Second
	// After a pass the leader rests for minRest, and restFactor times as long as it took.
	minRest, restFactor = 10 * time.Millisecond, 3
	// A change of the machines makes it look at every open job. In a large mesh, where somebody
	// always comes or goes, it next lists them after worldRest times as long as that took, but
	// at the latest after maxWorldRest.
	worldRest, maxWorldRest = 50, 5 * time.Second
	// storeRetry is the rest after notes could not be stored.
	storeRetry = 5 * time.Second
)

// leader is one term of office. All of it belongs to the goroutine of Lead.
type leader struct {
	*Dispatcher
	since time.Time
	book  *book
	world *world
	// looked is when world was last brought up to date, and moved tells that it had changed then.
	looked time.Time
	moved  bool
	// lookCost is how long the last pass after such a change took.
	lookCost time.Duration
	// refreshed is the wall clock at the last refresh.
	refreshed time.Time

	// open are the jobs that may need something done; dirty those to look at now.
	open  map[job.ID]*memory
	dirty map[job.ID]bool
	// wake is the earliest of the open jobs'; zero for none.
	wake  time.Time
	notes []results.Note
	calls
	// firing are the alerts by rule, and remediations tells whether any job wants them.
	firing       map[string][]*fleetv1.Alert
	remediations bool
}

// memory keeps the leader from repeating itself. Losing it costs some calls.
type memory struct {
	of *held
	// wake is when to look again; zero for only when something changes.
	wake time.Time
	// keep says that the job stays open.
	keep bool
	// stopped says that the run to hand out starts on no further machine.
	stopped bool
	// withdrawFrom is when the versions that controllers do not have may be withdrawn.
	withdrawFrom time.Time
	// told is until when a cancellation or withdrawal is not repeated.
	told  map[identity.NodeID]time.Time
	tries map[identity.NodeID]int
	// asked are the overdue results whose machines were asked once more.
	asked map[*results.Entry]bool
	// renewed is when each machine was last offered the self-timed job that it has.
	renewed map[identity.NodeID]time.Time
	// doubt is since when it is unknown whether a machine has a run.
	doubt map[results.Key]time.Time
	// offered are the devices of a standing job that a poller may have taken without a
	// result yet. No other poller is offered them meanwhile.
	offered map[string]*jobv1.Polled
	// remedied is the start of the firing that each alert was last acted on for.
	remedied map[string]int64
}

func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// await keeps the job open, to be looked at by that time at the latest.
func (m *memory) await(t time.Time) { m.keep, m.wake = true, earlier(m.wake, t) }

// earlier takes a zero time for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Lead hands jobs out until ctx ends. Call it while this controller is the leader, once
// Config.Jobs has all that earlier leaders ordered.
func (d *Dispatcher) Lead(ctx context.Context) {
	var wait sync.WaitGroup
	defer wait.Wait()
	l := &leader{Dispatcher: d, since: time.Now(), book: &book{}, open: map[job.ID]*memory{}, dirty: map[job.ID]bool{}, calls: newCalls()}
	alerts := make(chan []*fleetv1.Alert)
	wanted := make(chan struct{}, 1)
	wait.Go(func() { d.pollAlerts(ctx, wanted, alerts) })
	wait.Go(func() { d.surveyMachines(ctx) })
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	var seen uint64
	for rested := l.since; ; {
		changed := d.cfg.Changed()
		var stored <-chan struct{}
		if now := time.Now(); !now.Before(rested) {
			var touched []job.ID
			touched, seen, stored = d.cfg.Results.Touched(seen)
			for _, id := range touched {
				l.dirty[id] = true
			}
			l.refresh(now)
			if len(l.dirty) > 0 {
				rested = l.pass(ctx, now)
			}
			if l.moved {
				l.lookCost = time.Since(now)
			}
		}
		l.dial(ctx, &wait)
		if l.remediations && len(wanted) == 0 {
			wanted <- struct{}{}
		}
		wake := l.wake
		if time.Now().Before(rested) || stored == nil {
			wake = rested
			changed = nil
			stored = nil
		}
		var timer <-chan time.Time
		if !wake.IsZero() {
			timer = time.After(time.Until(wake))
		}
		select {
		case <-ctx.Done():
			return
		case batch := <-l.answers:
			l.answered(batch, time.Now())
		case all := <-alerts:
			l.alerted(all)
		case <-changed:
		case <-stored:
		case <-timer:
		case <-tick.C:
		}
	}
}

// refresh marks the jobs that are affected by what has changed, or whose time has come.
func (l *leader) refresh(now time.Time) {
	b := l.jobs()
	w := l.world
	if now.Before(l.refreshed) { // the clock was set back, so jobs may be due sooner or in force again
		l.book = &book{}
	}
	l.refreshed = now.Round(0)
	// The machines are dear to list, and may change many times a second.
	if idle := len(l.open)+len(l.dirty) == 0; b != l.book || !idle && now.Sub(l.looked) >= min(max(lookEvery/2, worldRest*l.lookCost), maxWorldRest) {
		w = l.machines()
		l.looked = now
	}
	if b != l.book {
		for id, h := range b.byID {
			if l.book.byID[id] != h {
				l.dirty[id] = true
			}
		}
		for id := range l.book.byID {
			if b.byID[id] == nil {
				l.dirty[id] = true
			}
		}
		l.remediations = slices.ContainsFunc(b.newest, func(h *held) bool { return h.remediates() && !h.cancelled && !h.Expired(now) })
	}
	l.moved = w != nil && !l.world.has(w.members, w.roster)
	if l.moved || !l.wake.IsZero() && !now.Before(l.wake) {
		l.wake = time.Time{}
		for id, m := range l.open {
			if l.moved || !m.wake.IsZero() && !now.Before(m.wake) {
				l.dirty[id] = true
			} else {
				l.wake = earlier(l.wake, m.wake)
			}
		}
	}
	l.book = b
	l.world = w
}

// pass looks at the dirty jobs, oldest first, and gives the end of the rest after it.
func (l *leader) pass(ctx context.Context, now time.Time) time.Time {
	if !l.flush() {
		return now.Add(storeRetry)
	}
	stored := func(id job.ID) time.Time {
		if h := l.book.byID[id]; h != nil {
			return h.doc.Job.Time
		}
		return time.Time{}
	}
	for _, id := range slices.SortedFunc(maps.Keys(l.dirty), func(a, b job.ID) int { return stored(a).Compare(stored(b)) }) {
		h := l.book.byID[id]
		m := l.open[id]
		if m == nil || m.of != h {
			m = &memory{of: h}
		}
		m.keep = false
		m.wake = time.Time{}
		l.open[id] = m
		switch {
		case h == nil:
			l.withdrawUnknown(l.cfg.Results.Of(results.Job{ID: id}), 0, m, now)
		case h.unread == nil:
			steering{l, l.progress(ctx, h, l.world, now, m.offered), m}.steer()
		}
		l.wake = earlier(l.wake, m.wake)
		if !m.keep {
			delete(l.open, id)
		}
	}
	clear(l.dirty)
	if !l.flush() {
		return now.Add(storeRetry)
	}
	return time.Now().Add(minRest + restFactor*time.Since(now))
}

// flush stores the notes, and keeps them if it cannot. No job moves on meanwhile.
func (l *leader) flush() bool {
	if len(l.notes) == 0 {
		return true
	}
	for _, n := range l.notes {
		l.dirty[n.Job] = true
	}
	if l.cfg.Results.Note(l.notes) != nil { // Store.Err tells people
		return false
	}
	l.notes = nil
	return true
}
