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

// maxConcurrentProbes limits how many polls probeOffline runs at a time.
const maxConcurrentProbes = 8

// Rebuilding the duties goes through all sources, so each rebuild is followed by a pause that grows
// with their number. A burst of changes then causes only a few rebuilds.
const rebuildPausePerSource, maxRebuildPause = 2 * time.Millisecond, 2 * time.Second

// duties are the sources that this machine may poll according to its own trust log. A value is
// immutable.
type duties struct {
	byName, byID map[string]*entry
	profiles     []*agentlessv1.Profile
	// missingSecrets are the names of the sources whose secret this machine lacks.
	missingSecrets []string
	// peers are the other pollers of these sources.
	peers []identity.NodeID

	// The inputs from which the duties were built: the store's change counter, the trust log, and
	// whether the poller program was broken.
	storeChanges  uint64
	log           *trust.Log
	programBroken bool
}

func isPollerOf(s *agentlessv1.Source, id identity.NodeID, log *trust.Log) bool {
	return slices.ContainsFunc(records.Pollers(s, log), func(d trust.Device) bool { return d.ID == id })
}

// toTask turns the source into a task for the poller program, with the unsealed secret in place of
// the sealed copies. If holdsLease is set, the program polls the source on schedule.
func (e *entry) toTask(holdsLease bool) *agentlessv1.Task {
	s := e.Source.Source
	if s.GetSecret() != nil {
		s = proto.CloneOf(s)
		s.Secret = nil
	}
	return &agentlessv1.Task{Source: s, Secret: e.secret, Held: holdsLease}
}

// mainLoop decides which of the stored sources this machine polls, and gives those to the poller
// program. Pollers that share a source agree on who holds its lease, and only the holder polls it.
// One goroutine runs the loop.
type mainLoop struct {
	*Poller
	// followers runs Poller.followController for each controller. heartbeats runs
	// Poller.sendHeartbeats for each other poller.
	followers, heartbeats memberWorkers
	// probes runs the polls that probeOffline has started.
	probes errgroup.Group
	// pendingProbes has the names of the sources that wait for a free slot in probes.
	pendingProbes []string
	// held has the names of the sources whose lease this machine holds.
	held map[string]bool
	// hasUnassignedSource is set while the store has a source that this machine's trust log does
	// not let it poll. The source is kept because that log may be out of date.
	hasUnassignedSource bool
	// lastUnknownReport maps the name of each source that cannot be polled to the time when it was
	// last reported as unknown.
	lastUnknownReport map[string]time.Time
	// nextRebuild is the earliest time at which a change of the store rebuilds the duties.
	nextRebuild time.Time
}

// run calls reconcile whenever the loop is woken, until ctx ends. A machine without sources sets no
// timer, and sleeps until a controller asks it to fetch some.
func (l *mainLoop) run(ctx context.Context) {
	l.probes.SetLimit(maxConcurrentProbes)
	defer func() {
		l.followers.runOnly(ctx, nil)
		l.heartbeats.runOnly(ctx, nil)
		_ = l.probes.Wait()
	}()

	for {
		due := l.reconcile(ctx)
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-timerAt(due):
		case done := <-l.reconcileRequests:
			l.nextRebuild = time.Time{}
			l.reconcile(ctx)
			close(done)
		}
	}
}

// reconcile brings the duties, the leases, the program's work and the connections to other machines
// up to date. It returns when it has to be called again, or the zero time if no timer is needed.
func (l *mainLoop) reconcile(ctx context.Context) time.Time {
	// Restored returns the time of the last restore from a backup. applyRestore reports whether
	// that restore is new to the store.
	restored := l.store.applyRestore(l.machine.Restored())
	if restored {
		// The followers restart below, and tell the controllers again what the store holds.
		l.followers.runOnly(ctx, nil)
	}

	// Rebuild the duties if one of their inputs has changed.
	programErr := cmp.Or(l.Image.Missing(), l.runner.brokenErr())
	previous := l.duties.Load()
	d := previous
	log := l.machine.Trust()
	rebuildDue := l.store.changedSince(d.storeChanges) && !time.Now().Before(l.nextRebuild)
	if rebuildDue || d.log != log || d.programBroken != (programErr != nil) {
		d = l.rebuildDuties(previous, log, programErr != nil)
		l.nextRebuild = time.Now().Add(min(time.Duration(len(d.byName))*rebuildPausePerSource, maxRebuildPause))
		l.duties.Store(d)
		l.saveNeeded.Raise()
		if !slices.Equal(d.peers, previous.peers) {
			if err := l.replan(); err != nil {
				l.log.Warn("the other pollers were not added to the plan", "err", err)
			}
		}
	}

	// Advance the leases. The program has to stop polling a source before the other pollers hear
	// that its lease is free.
	now := time.Now()
	decision := l.leases.advanceAll(now)
	// The store has changes that the duties lack. Come back as soon as a rebuild is allowed.
	if l.store.changedSince(d.storeChanges) {
		if now.Before(l.nextRebuild) {
			decision.wakeAt(l.nextRebuild, now)
		} else {
			l.wakeLoop()
		}
	}

	if d != previous || !maps.Equal(decision.held, l.held) {
		l.held = decision.held
		l.runner.setWork(ctx, d.programWork(decision.held))
	}
	l.leases.publishChanges()
	l.heartbeats.runOnly(ctx, d.peers)

	l.reportUnknown(ctx, d, programErr, &decision, now)
	l.probeOffline(ctx, d, decision.toProbe)

	// Follow the controllers while there are sources, and for a while after a nudge.
	var controllers []identity.NodeID
	switch nudgedUntil := l.nudgedUntil.Load(); {
	case len(d.byName) > 0:
		controllers = d.log.Controllers()
	case nudgedUntil != nil && now.Before(*nudgedUntil):
		controllers = d.log.Controllers()
		decision.wakeAt(*nudgedUntil, now)
	}
	// A document was refused under an older trust log than the current one.
	if refusingLog := l.refusedWithLog.Load(); refusingLog != nil && refusingLog != d.log {
		cleared := l.refusedWithLog.CompareAndSwap(refusingLog, nil)
		if cleared {
			// Fetch again, since the newer log may know the author of the refused document.
			l.followers.runOnly(ctx, nil)
		}
	}
	l.followers.runOnly(ctx, controllers)

	// A new trust log matters only to a machine that follows controllers or keeps an unassigned
	// source. If the log has changed during this call, reconcile again.
	l.watchesTrustLog.Store(len(controllers) > 0 || l.hasUnassignedSource)
	if l.watchesTrustLog.Load() && l.machine.Trust() != d.log {
		l.wakeLoop()
	}
	return decision.nextWake
}

// rebuildDuties derives the duties from the stored documents, and passes them to the leases. If the
// trust log no longer lets this machine poll a source that it had as a duty, and the source itself
// is unchanged, the source is dropped from the store.
func (l *mainLoop) rebuildDuties(previous *duties, log *trust.Log, programBroken bool) *duties {
	documents, changes := l.store.activeDocuments()
	d := &duties{byName: map[string]*entry{}, byID: map[string]*entry{}, storeChanges: changes, log: log, programBroken: programBroken}
	candidacies := map[string]candidacy{}
	l.hasUnassignedSource = false

	for _, e := range documents {
		// An entry without a source is an SNMP profile.
		if e.Source.Source == nil {
			d.profiles = append(d.profiles, &agentlessv1.Profile{Name: e.Version.Name, Text: e.Version.Body})
			continue
		}

		c := candidacy{position: e.position(), able: e.problem == nil && !programBroken}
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
		// The source is unchanged and was a duty, so the trust log has taken it away from this
		// machine.
		case previous.byName[name] == e:
			l.store.dropSource(e)
			l.wakeLoop()
		default:
			l.hasUnassignedSource = true
		}
	}

	slices.SortFunc(d.profiles, func(a, b *agentlessv1.Profile) int { return strings.Compare(a.GetName(), b.GetName()) })
	d.peers = l.leases.setSources(candidacies, time.Now())
	return d
}

// programWork returns the input for the poller program: a task for each source that this machine
// can poll. held has the names of the sources whose lease this machine holds.
func (d *duties) programWork(held map[string]bool) *agentlessv1.Work {
	work := &agentlessv1.Work{Profiles: d.profiles}
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		if e := d.byName[name]; e.problem == nil {
			work.Tasks = append(work.Tasks, e.toTask(held[name]))
		}
	}
	return work
}

// reportUnknown reports the state unknown, once in each interval, for each source whose lease this
// machine holds although it cannot poll the source. That happens only if no other poller can poll
// the source either. It adds the time of the next report to decision.
func (l *mainLoop) reportUnknown(ctx context.Context, d *duties, programErr error, decision *leaseDecision, now time.Time) {
	var polls []*agentlessv1.Poll
	var programProblem *fault.Error
	if programErr != nil {
		programProblem = programFault(programErr)
	}

	lastReport := map[string]time.Time{}
	for name := range decision.held {
		e := d.byName[name]
		problem := cmp.Or(e.problem, programProblem)
		if problem == nil {
			continue
		}

		interval := min(max(source.Interval(e.Source.Source), time.Second), source.RepeatInterval)
		lastReport[name] = l.lastUnknownReport[name]
		if now.Sub(lastReport[name]) >= interval {
			lastReport[name] = now
			polls = append(polls, l.unknownPoll(e, problem))
		}
		decision.wakeAt(lastReport[name].Add(interval), now)
	}

	l.lastUnknownReport = lastReport
	if len(polls) > 0 {
		l.reporter.queuePolls(ctx, polls)
	}
}

// unknownPoll returns the poll that says why this machine cannot poll a source.
func (p *Poller) unknownPoll(e *entry, problem *fault.Error) *agentlessv1.Poll {
	reason := p.machine.Name() + " cannot poll it: " + problem.Message
	if problem.Hint != "" {
		reason += "; try: " + problem.Hint
	}
	return &agentlessv1.Poll{Device: e.Device(), State: agentlessv1.PollState_POLL_STATE_UNKNOWN, Reason: reason}
}

// probeOffline polls each of the named sources once. Their lease holders find their devices
// offline, so this machine takes over a source whose device it can reach. Sources beyond
// maxConcurrentProbes wait for a later call.
func (l *mainLoop) probeOffline(ctx context.Context, d *duties, names []string) {
	for _, name := range names {
		if !slices.Contains(l.pendingProbes, name) {
			l.pendingProbes = append(l.pendingProbes, name)
		}
	}

	var waiting []string
	for _, name := range l.pendingProbes {
		e := d.byName[name]
		if e == nil || e.problem != nil {
			continue
		}

		started := l.probes.TryGo(func() error {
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
	l.pendingProbes = waiting
}
