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
	// rosterPollInterval is how often the leader looks for a new roster (the list of machines).
	rosterPollInterval = time.Second
	// After a pass over the dirty jobs, the leader pauses for minPause plus pauseFactor times the
	// duration of the pass.
	minPause, pauseFactor = 10 * time.Millisecond, 3
	// Any change of the machines makes the leader re-evaluate every open job, and in a large mesh
	// they change constantly. So it waits meshPauseFactor times the duration of that work, but at
	// most maxMeshPause, before it lists the machines again.
	meshPauseFactor, maxMeshPause = 50, 5 * time.Second
	// storeRetry is the pause after notes could not be stored.
	storeRetry = 5 * time.Second
)

// leader is the state of one term as Raft leader, in which this controller hands out jobs. Only the
// goroutine of Lead uses it.
type leader struct {
	*Dispatcher
	termStart time.Time
	jobSet    *jobSet
	mesh      *meshView
	// meshReadAt is when mesh was last brought up to date, and meshChanged whether it had changed.
	meshReadAt  time.Time
	meshChanged bool
	// meshPassCost is how long the last pass after such a change took.
	meshPassCost time.Duration
	// refreshed is the wall-clock time of the last call of markDirtyJobs.
	refreshed time.Time

	// open has the jobs that may still need action, and dirty the jobs to re-evaluate now.
	open  map[job.ID]*jobMemory
	dirty map[job.ID]bool
	// wake is the earliest wake time of the open jobs, or zero.
	wake  time.Time
	notes []results.Note // states of runs that still have to be written to the results store
	calls
	// firing has the firing alerts by rule name.
	firing map[string][]*fleetv1.Alert
	// hasRemediations is true if any job is triggered by alerts.
	hasRemediations bool
}

// jobMemory is what the leader remembers of a job to avoid repeating calls. Losing it only costs
// some extra calls.
type jobMemory struct {
	stored *storedJob
	// wake is when to re-evaluate the job. If it is zero, only a change does that.
	wake time.Time
	// keepOpen keeps the job in leader.open after this pass.
	keepOpen bool
	// stopped is true if the current run must not start on any further machine.
	stopped bool
	// withdrawFrom is when the versions that controllers do not have may be withdrawn.
	withdrawFrom time.Time
	// noResendUntil is the time until which a cancellation or withdrawal is not repeated.
	noResendUntil map[identity.NodeID]time.Time
	// refusals counts how many times in a row each machine has not accepted the job.
	refusals map[identity.NodeID]int
	// queried has the overdue results whose machines were asked once more for their state.
	queried map[*results.Entry]bool
	// renewed is when each machine was last offered again a job that it runs by its own clock.
	renewed map[identity.NodeID]time.Time
	// unconfirmedSince is when a run was submitted without a response, so that the machine may or
	// may not have it.
	unconfirmedSince map[results.Key]time.Time
	// offered has the devices without an agent whose poller (the machine that acts for them) may
	// have accepted a run, although there is no result yet. No other poller gets them meanwhile.
	offered map[string]*jobv1.Polled
	// remedied maps an alert's ID to the start of the last firing for which a run was handed out.
	remedied map[string]int64
}

// setInMap stores a value in *m, and creates the map if it is nil.
func setInMap[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// wakeBy keeps the job open, and has it re-evaluated no later than t.
func (m *jobMemory) wakeBy(t time.Time) {
	m.keepOpen = true
	m.wake = earlierOf(m.wake, t)
}

// isDue reports whether a wake time has come. The zero time means never.
func isDue(wake, now time.Time) bool { return !wake.IsZero() && !now.Before(wake) }

// earlierOf returns the earlier of two times. The zero time means never.
func earlierOf(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// Lead hands jobs out until ctx ends. Call it while this controller is the leader, once
// Config.Jobs has everything that earlier leaders committed.
func (d *Dispatcher) Lead(ctx context.Context) {
	var wait sync.WaitGroup
	defer wait.Wait()

	l := &leader{Dispatcher: d, termStart: time.Now(), jobSet: &jobSet{}, open: map[job.ID]*jobMemory{}, dirty: map[job.ID]bool{}, calls: newCalls()}
	alerts := make(chan []*fleetv1.Alert)
	alertsWanted := make(chan struct{}, 1)
	wait.Go(func() { d.pollAlerts(ctx, alertsWanted, alerts) })
	wait.Go(func() { d.surveyMachines(ctx) })

	tick := time.NewTicker(rosterPollInterval)
	defer tick.Stop()
	var resultSequence uint64
	for nextPass := l.termStart; ; {
		// Unless the leader is pausing, re-evaluate the jobs that any change affects.
		jobsChanged := d.cfg.Changed()
		var resultsChanged <-chan struct{}
		if now := time.Now(); !now.Before(nextPass) {
			var jobsWithNewResults []job.ID
			jobsWithNewResults, resultSequence, resultsChanged = d.cfg.Results.Touched(resultSequence)
			for _, id := range jobsWithNewResults {
				l.dirty[id] = true
			}
			l.markDirtyJobs(now)
			if len(l.dirty) > 0 {
				nextPass = l.advanceDirtyJobs(ctx, now)
			}
			if l.meshChanged {
				l.meshPassCost = time.Since(now)
			}
		}

		l.startCalls(ctx, &wait)
		if l.hasRemediations && len(alertsWanted) == 0 {
			alertsWanted <- struct{}{}
		}

		// During a pause, ignore changes and wake at its end. resultsChanged is nil if the pass
		// above was skipped for a pause.
		wake := l.wake
		if time.Now().Before(nextPass) || resultsChanged == nil {
			wake = nextPass
			jobsChanged = nil
			resultsChanged = nil
		}
		var timer <-chan time.Time
		if !wake.IsZero() {
			timer = time.After(time.Until(wake))
		}

		select {
		case <-ctx.Done():
			return
		case batch := <-l.responses:
			l.finishBatch(batch, time.Now())
		case all := <-alerts:
			l.updateFiring(all)
		case <-jobsChanged:
		case <-resultsChanged:
		case <-timer:
		case <-tick.C:
		}
	}
}

// markDirtyJobs updates the snapshots of jobs and machines. It marks as dirty the jobs that the
// changes affect, and the jobs whose wake time has come.
func (l *leader) markDirtyJobs(now time.Time) {
	jobs := l.currentJobs()
	mesh := l.mesh
	if now.Before(l.refreshed) { // the clock was set back, so jobs may be due sooner or in force again
		l.jobSet = &jobSet{}
	}
	// Round(0) drops the monotonic reading, so that the comparison above uses the wall clock.
	l.refreshed = now.Round(0)

	// Listing the machines is expensive, and they may change many times a second.
	idle := len(l.open)+len(l.dirty) == 0
	isMeshStale := now.Sub(l.meshReadAt) >= min(max(rosterPollInterval/2, meshPauseFactor*l.meshPassCost), maxMeshPause)
	if jobs != l.jobSet || (!idle && isMeshStale) {
		mesh = l.currentMesh()
		l.meshReadAt = now
	}

	// Mark the jobs that were added, changed or removed.
	if jobs != l.jobSet {
		for id, j := range jobs.byID {
			if l.jobSet.byID[id] != j {
				l.dirty[id] = true
			}
		}
		for id := range l.jobSet.byID {
			if jobs.byID[id] == nil {
				l.dirty[id] = true
			}
		}
		l.hasRemediations = slices.ContainsFunc(jobs.newestFirst, func(j *storedJob) bool { return j.isRemediation() && !j.cancelled && !j.Expired(now) })
	}

	// Mark the open jobs that are due, or all of them if the machines have changed.
	l.meshChanged = mesh != nil && !l.mesh.isCurrent(mesh.members, mesh.roster)
	if l.meshChanged || isDue(l.wake, now) {
		l.wake = time.Time{}
		for id, m := range l.open {
			if l.meshChanged || isDue(m.wake, now) {
				l.dirty[id] = true
			} else {
				l.wake = earlierOf(l.wake, m.wake)
			}
		}
	}

	l.jobSet = jobs
	l.mesh = mesh
}

// advanceDirtyJobs makes one pass over the dirty jobs, oldest first. It returns the earliest time
// for the next pass.
func (l *leader) advanceDirtyJobs(ctx context.Context, now time.Time) time.Time {
	if !l.flushNotes() {
		return now.Add(storeRetry)
	}

	storedAt := func(id job.ID) time.Time {
		if j := l.jobSet.byID[id]; j != nil {
			return j.doc.Job.Time
		}
		return time.Time{}
	}
	for _, id := range slices.SortedFunc(maps.Keys(l.dirty), func(a, b job.ID) int { return storedAt(a).Compare(storedAt(b)) }) {
		j := l.jobSet.byID[id]
		mem := l.open[id]
		if mem == nil || mem.stored != j {
			mem = &jobMemory{stored: j}
		}
		mem.keepOpen = false
		mem.wake = time.Time{}
		l.open[id] = mem

		switch {
		case j == nil:
			delete(l.unanswered, id)
			const fromVersion = 0 // the controllers have no version of this job
			resultsByNode := l.cfg.Results.Of(results.Job{ID: id})
			l.withdrawUnknown(resultsByNode, fromVersion, mem, now)
		case j.decodeErr == nil:
			jobPass{l, l.computeProgress(ctx, j, l.mesh, now, mem.offered), mem}.advanceJob()
		}

		l.wake = earlierOf(l.wake, mem.wake)
		if !mem.keepOpen {
			delete(l.open, id)
		}
	}

	clear(l.dirty)
	if !l.flushNotes() {
		return now.Add(storeRetry)
	}
	return time.Now().Add(minPause + pauseFactor*time.Since(now))
}

// flushNotes writes the notes to the results store. If that fails, it keeps them and returns false,
// and no job advances until they are stored.
func (l *leader) flushNotes() bool {
	if len(l.notes) == 0 {
		return true
	}

	for _, n := range l.notes {
		l.dirty[n.Job] = true
	}
	if l.cfg.Results.Note(l.notes) != nil { // Store.Err reports the error to users
		return false
	}
	l.notes = nil
	return true
}
