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
	// missingSecrets are the names of the sources whose secret this machine lacks.
	missingSecrets []string
	// peers are the other pollers.
	peers []identity.NodeID

	// The duties were derived from this count of the store's changes, this trust log, and whether
	// the program is broken.
	storeChanges  uint64
	log           *trust.Log
	programBroken bool
}

func isPollerOf(s *agentlessv1.Source, id identity.NodeID, log *trust.Log) bool {
	return slices.ContainsFunc(records.Pollers(s, log), func(d trust.Device) bool { return d.ID == id })
}

// task turns the source into a task for the poller program, with the unsealed secret in place of
// the sealed copies. held tells that this machine has the lease, and is to poll on schedule.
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
	// followers run Poller.follow for each controller, and heartbeats Poller.sendHeartbeats for
	// each other poller.
	followers, heartbeats perMember
	// tries are the polls of tryOffline that are under way.
	tries errgroup.Group
	// toTry are the names of the sources that wait for room in tries.
	toTry []string
	// held has the names of the sources whose lease this machine holds.
	held map[string]bool
	// keepsForeignSource is set while this machine keeps a source that it is no poller of by its
	// trust log, which may be behind.
	keepsForeignSource bool
	// reportedUnknown is when each source that cannot be polled was last reported.
	reportedUnknown map[string]time.Time
	// nextReview is when changes of the store are looked at again.
	nextReview time.Time
}

// run returns when ctx ends. Without sources it waits for a nudge, and for nothing else.
func (l *loop) run(ctx context.Context) {
	l.tries.SetLimit(triesAtOnce)
	defer func() {
		l.followers.runOnly(ctx, nil)
		l.heartbeats.runOnly(ctx, nil)
		_ = l.tries.Wait()
	}()
	for {
		due := l.step(ctx)
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-timerAt(due):
		case done := <-l.stepRequests:
			l.nextReview = time.Time{}
			l.step(ctx)
			close(done)
		}
	}
}

// step brings the duties, the leases, the program's work and the connections to other machines up
// to date. It returns when it has to be called again; the zero time is never.
func (l *loop) step(ctx context.Context) time.Time {
	restored := l.store.applyRestore(l.machine.Restored())
	if restored {
		l.followers.runOnly(ctx, nil) // they start again below, and list the documents again
	}
	broken := cmp.Or(l.Image.Missing(), l.runner.broken())
	before := l.duties.Load()
	d := before
	log := l.machine.Trust()
	reviewDue := l.store.changedSince(d.storeChanges) && !time.Now().Before(l.nextReview)
	if reviewDue || d.log != log || d.programBroken != (broken != nil) {
		d = l.review(before, log, broken != nil)
		l.nextReview = time.Now().Add(min(time.Duration(len(d.byName))*reviewPause, maxReviewPause))
		l.duties.Store(d)
		l.unsaved.Raise()
		if !slices.Equal(d.peers, before.peers) {
			if err := l.replan(); err != nil {
				l.log.Warn("the other pollers were not added to the plan", "err", err)
			}
		}
	}
	now := time.Now()
	settled := l.leases.settle(now)
	if l.store.changedSince(d.storeChanges) {
		if now.Before(l.nextReview) {
			settled.wakeAt(l.nextReview, now)
		} else {
			l.wakeLoop()
		}
	}
	if d != before || !maps.Equal(settled.held, l.held) {
		l.held = settled.held
		l.runner.apply(ctx, d.work(settled.held))
	}
	l.leases.publish()
	l.heartbeats.runOnly(ctx, d.peers)
	l.reportUnknown(ctx, d, broken, &settled, now)
	l.tryOffline(ctx, d, settled.try)

	var controllers []identity.NodeID
	switch nudgedUntil := l.nudgedUntil.Load(); {
	case len(d.byName) > 0:
		controllers = d.log.Controllers()
	case nudgedUntil != nil && now.Before(*nudgedUntil):
		controllers = d.log.Controllers()
		settled.wakeAt(*nudgedUntil, now)
	}
	if old := l.refusedWithLog.Load(); old != nil && old != d.log {
		cleared := l.refusedWithLog.CompareAndSwap(old, nil)
		if cleared {
			l.followers.runOnly(ctx, nil) // fetch again, since the newer log may know the refused author
		}
	}
	l.followers.runOnly(ctx, controllers)
	l.watchesTrustLog.Store(len(controllers) > 0 || l.keepsForeignSource)
	if l.watchesTrustLog.Load() && l.machine.Trust() != d.log {
		l.wakeLoop()
	}
	return settled.due
}

// review derives the duties from the stored documents and passes them to the leases. It drops a
// source from the store if the trust log has ended this machine's duty for that revision.
func (l *loop) review(before *duties, log *trust.Log, broken bool) *duties {
	documents, changes := l.store.documents()
	d := &duties{byName: map[string]*entry{}, byID: map[string]*entry{}, storeChanges: changes, log: log, programBroken: broken}
	candidacies := map[string]candidacy{}
	l.keepsForeignSource = false
	for _, e := range documents {
		if e.Source.Source == nil {
			d.profiles = append(d.profiles, &agentlessv1.Profile{Name: e.Version.Name, Text: e.Version.Body})
			continue
		}
		c := candidacy{position: e.position(), able: e.problem == nil && !broken}
		for _, poller := range records.Pollers(e.Source.Source, log) {
			c.pollers = append(c.pollers, poller.ID)
		}
		switch name := e.GetName(); {
		case slices.Contains(c.pollers, l.machine.ID):
			d.byName[name] = e
			d.byID[e.GetId()] = e
			candidacies[name] = c
			if e.lacksSecret {
				d.missingSecrets = append(d.missingSecrets, name)
			}
		case before.byName[name] == e:
			l.store.drop(e)
			l.wakeLoop()
		default:
			l.keepsForeignSource = true
		}
	}
	slices.SortFunc(d.profiles, func(a, b *agentlessv1.Profile) int { return strings.Compare(a.GetName(), b.GetName()) })
	d.peers = l.leases.apply(candidacies, time.Now())
	return d
}

// work returns what the poller program is to do: a task for each source that this machine can poll.
// held has the names of the sources whose lease it holds.
func (d *duties) work(held map[string]bool) *agentlessv1.Work {
	work := &agentlessv1.Work{Profiles: d.profiles}
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		if e := d.byName[name]; e.problem == nil {
			work.Tasks = append(work.Tasks, e.task(held[name]))
		}
	}
	return work
}

// reportUnknown reports as unknown, once in each interval, the sources whose lease this machine
// holds although it cannot poll them. It holds such a lease only if no other poller can poll the
// source either.
func (l *loop) reportUnknown(ctx context.Context, d *duties, broken error, settled *settlement, now time.Time) {
	var polls []*agentlessv1.Poll
	var programProblem *fault.Error
	if broken != nil {
		programProblem = programFault(broken)
	}
	reportedUnknown := map[string]time.Time{}
	for name := range settled.held {
		e := d.byName[name]
		why := cmp.Or(e.problem, programProblem)
		if why == nil {
			continue
		}
		every := min(max(source.Every(e.Source.Source), time.Second), source.RepeatEvery)
		reportedUnknown[name] = l.reportedUnknown[name]
		if now.Sub(reportedUnknown[name]) >= every {
			reportedUnknown[name] = now
			polls = append(polls, l.unknownPoll(e, why))
		}
		settled.wakeAt(reportedUnknown[name].Add(every), now)
	}
	l.reportedUnknown = reportedUnknown
	if len(polls) > 0 {
		l.reporter.add(ctx, polls)
	}
}

// unknownPoll returns the poll that says why this machine cannot poll a source.
func (p *Poller) unknownPoll(e *entry, why *fault.Error) *agentlessv1.Poll {
	reason := p.machine.Name() + " cannot poll it: " + why.Message
	if why.Hint != "" {
		reason += "; try: " + why.Hint
	}
	return &agentlessv1.Poll{Device: e.Device(), State: agentlessv1.PollState_POLL_STATE_UNKNOWN, Reason: reason}
}

// tryOffline polls once each source that another poller finds offline, so that this machine takes
// over if it alone reaches the device. Sources for which there is no room now wait for a later
// step.
func (l *loop) tryOffline(ctx context.Context, d *duties, names []string) {
	for _, name := range names {
		if !slices.Contains(l.toTry, name) {
			l.toTry = append(l.toTry, name)
		}
	}
	var waiting []string
	for _, name := range l.toTry {
		e := d.byName[name]
		if e == nil || e.problem != nil {
			continue
		}
		started := l.tries.TryGo(func() error {
			defer l.wakeLoop()
			if poll, _ := l.pollOnce(ctx, e); poll.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
				l.leases.recordReached(name)
			}
			return nil
		})
		if !started {
			waiting = append(waiting, name)
		}
	}
	l.toTry = waiting
}
