package polling

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/trust"
	"warren/fleet/source"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/records"
)

// triesAtOnce bounds the polls of devices that another poller finds offline.
const triesAtOnce = 8

// A review goes through all sources, so a burst of changes is taken in a few steps: each review
// is followed by reviewPause for each source, up to maxReviewPause.
const reviewPause, maxReviewPause = 2 * time.Millisecond, 2 * time.Second

// duties are the sources that this machine is a poller of, by its own trust log. They are immutable.
type duties struct {
	byName, byID map[string]*entry
	profiles     []*agentlessv1.Profile
	lackSecrets  []string
	// peers are the other pollers.
	peers []identity.NodeID

	// They were derived from this count of the store's changes, this trust log, and whether
	// the program is broken.
	changes uint64
	log     *trust.Log
	broken  bool
}

func admits(s *agentlessv1.Source, id identity.NodeID, log *trust.Log) bool {
	return slices.ContainsFunc(records.Pollers(s, log), func(d trust.Device) bool { return d.ID == id })
}

// task is a source for the program.
func (e *entry) task(held bool) *agentlessv1.Task {
	s := e.Source.Source
	if s.GetSecret() != nil {
		s = proto.CloneOf(s)
		s.Secret = nil
	}
	return &agentlessv1.Task{Source: s, Secret: e.secret, Held: held}
}

// loop turns documents and leases into the program's work. One goroutine runs it.
type loop struct {
	*Poller
	followers, beats perMember
	tries            errgroup.Group
	// toTry waits for room in tries.
	toTry []string
	held  map[string]bool
	// parked is set while this machine keeps a source that it is no poller of by its trust log,
	// which may be behind.
	parked bool
	// reportedUnknown is when each source that cannot be polled was last reported.
	reportedUnknown map[string]time.Time
	// nextReview is when changes of the store are looked at again.
	nextReview time.Time
}

// run returns when ctx ends. Without sources it waits for a nudge, and for nothing else.
func (l *loop) run(ctx context.Context) {
	l.tries.SetLimit(triesAtOnce)
	defer func() {
		l.followers.keep(ctx, nil)
		l.beats.keep(ctx, nil)
		_ = l.tries.Wait()
	}()
	for {
		due := l.step(ctx)
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-at(due):
		case done := <-l.asked:
			l.nextReview = time.Time{}
			l.step(ctx)
			close(done)
		}
	}
}

// step gives the time at which it has to be called again; zero is never.
func (l *loop) step(ctx context.Context) time.Time {
	if l.store.restore(l.machine.Restored()) {
		l.followers.keep(ctx, nil)
	}
	broken, before := l.runner.broken(), l.current.Load()
	d := before
	if log := l.machine.Trust(); d.log != log || l.store.changed(d.changes) && !time.Now().Before(l.nextReview) || d.broken != (broken != nil) {
		d = l.review(before, log, broken != nil)
		l.nextReview = time.Now().Add(min(time.Duration(len(d.byName))*reviewPause, maxReviewPause))
		l.current.Store(d)
		l.unsaved.Raise()
		if !slices.Equal(d.peers, before.peers) {
			if err := l.replan(); err != nil {
				l.log.Warn("the other pollers were not added to the plan", "err", err)
			}
		}
	}
	now := time.Now()
	s := l.leases.settle(now)
	if l.store.changed(d.changes) && !s.until(l.nextReview, now) {
		l.wakeLoop()
	}
	if d != before || !maps.Equal(s.held, l.held) {
		l.held = s.held
		l.runner.apply(ctx, d.work(s.held))
	}
	l.leases.publish()
	l.beats.keep(ctx, d.peers)
	l.reportUnknown(ctx, d, broken, &s, now)
	l.try(ctx, d, s.try)

	var controllers []identity.NodeID
	if nudged := l.nudgedUntil.Load(); len(d.byName) > 0 || nudged != nil && s.until(*nudged, now) {
		controllers = d.log.Controllers()
	}
	if old := l.refusedBy.Load(); old != nil && old != d.log && l.refusedBy.CompareAndSwap(old, nil) {
		l.followers.keep(ctx, nil) // the newer log may know the author
	}
	l.followers.keep(ctx, controllers)
	l.watching.Store(len(controllers) > 0 || l.parked)
	if l.watching.Load() && l.machine.Trust() != d.log {
		l.wakeLoop()
	}
	return s.due
}

// review finds the duties among the documents, and tells the leases.
func (l *loop) review(before *duties, log *trust.Log, broken bool) *duties {
	held, changes := l.store.held()
	d := &duties{byName: map[string]*entry{}, byID: map[string]*entry{}, changes: changes, log: log, broken: broken}
	candidacies := map[string]candidacy{}
	l.parked = false
	for _, e := range held {
		if e.Source.Source == nil {
			d.profiles = append(d.profiles, &agentlessv1.Profile{Name: e.Version.Name, Text: e.Version.Body})
			continue
		}
		c := candidacy{position: e.position(), able: e.flaw == nil && !broken}
		for _, poller := range records.Pollers(e.Source.Source, log) {
			c.pollers = append(c.pollers, poller.ID)
		}
		switch name := e.GetName(); {
		case slices.Contains(c.pollers, l.machine.ID):
			d.byName[name] = e
			d.byID[e.GetId()] = e
			candidacies[name] = c
			if e.lacksSecret {
				d.lackSecrets = append(d.lackSecrets, name)
			}
		case before.byName[name] == e:
			l.store.drop(e)
			l.wakeLoop()
		default:
			l.parked = true
		}
	}
	slices.SortFunc(d.profiles, func(a, b *agentlessv1.Profile) int { return strings.Compare(a.GetName(), b.GetName()) })
	d.peers = l.leases.apply(candidacies, time.Now())
	return d
}

func (d *duties) work(held map[string]bool) *agentlessv1.Work {
	work := &agentlessv1.Work{Profiles: d.profiles}
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		if e := d.byName[name]; e.flaw == nil {
			work.Tasks = append(work.Tasks, e.task(held[name]))
		}
	}
	return work
}

// reportUnknown reports as unknown what this machine holds and cannot poll. It holds such a source
// only where no other poller can poll it either.
func (l *loop) reportUnknown(ctx context.Context, d *duties, broken error, s *settlement, now time.Time) {
	var polls []*agentlessv1.Poll
	var ofProgram *fault.Error
	if broken != nil {
		ofProgram = programFault(broken)
	}
	reportedUnknown := map[string]time.Time{}
	for name := range s.held {
		e := d.byName[name]
		why := cmp.Or(e.flaw, ofProgram)
		if why == nil {
			continue
		}
		every := min(max(source.Every(e.Source.Source), time.Second), source.RepeatEvery)
		if reportedUnknown[name] = l.reportedUnknown[name]; now.Sub(reportedUnknown[name]) >= every {
			reportedUnknown[name] = now
			polls = append(polls, l.unknown(e, why))
		}
		s.until(reportedUnknown[name].Add(every), now)
	}
	l.reportedUnknown = reportedUnknown
	if len(polls) > 0 {
		l.reporter.add(ctx, polls)
	}
}

// unknown is the poll of a source that this machine cannot poll.
func (p *Poller) unknown(e *entry, why *fault.Error) *agentlessv1.Poll {
	reason := p.machine.Name() + " cannot poll it: " + why.Message
	if why.Hint != "" {
		reason += "; try: " + why.Hint
	}
	return &agentlessv1.Poll{Device: e.Device(), State: agentlessv1.PollState_POLL_STATE_UNKNOWN, Reason: reason}
}

// try polls once what another poller finds offline, so that this one takes over if only it
// reaches the device.
func (l *loop) try(ctx context.Context, d *duties, names []string) {
	for _, name := range names {
		if !slices.Contains(l.toTry, name) {
			l.toTry = append(l.toTry, name)
		}
	}
	l.toTry = slices.DeleteFunc(l.toTry, func(name string) bool {
		e := d.byName[name]
		return e == nil || e.flaw != nil || l.tries.TryGo(func() error {
			defer l.wakeLoop()
			if poll, _ := l.test(ctx, e); poll.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
				l.leases.reached(name)
			}
			return nil
		})
	})
}
