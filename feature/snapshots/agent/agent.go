package agent

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/feature/snapshots/staging"
	"warren/fleet/job"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	// attemptsFile is the state file with the last attempt of each plan.
	attemptsFile = "attempts"
	// scheduleCheckInterval is how often the wall clock is compared with the schedules. The agent
	// polls because a timer set for the next run would stand still while the machine sleeps.
	scheduleCheckInterval = 10 * time.Second
)

// Agent runs the backups and restores of one machine.
type Agent struct {
	member *member.Member
	// backupSlot is a semaphore that is held during a backup, so that only one backup runs at a
	// time.
	backupSlot chan struct{}
	// journal records the staging folders of restores.
	journal staging.Journal
	// abandonedStages are the staging folders of restores that a crash has interrupted. Run removes
	// them.
	abandonedStages []string

	// mu guards the following fields.
	mu sync.Mutex
	// attempts maps a plan's name to its last attempt. The values are immutable; updateAttempt
	// replaces them.
	attempts map[string]*snapshotv1.Attempt
	// runningPlan is the name of the plan whose backup holds backupSlot, or "".
	runningPlan string
}

// New loads the last attempts from the state folder. It starts nothing.
func New(m *member.Member) *Agent {
	var saved snapshotv1.Report
	m.Load(attemptsFile, &saved)

	a := &Agent{member: m, backupSlot: make(chan struct{}, 1), attempts: map[string]*snapshotv1.Attempt{}}
	maps.Copy(a.attempts, saved.GetAttempts())
	a.journal = staging.Journal(m.StatePath(stagesFolder))
	a.abandonedStages = a.journal.Entries()
	return a
}

// FillReport adds the time and the error of each plan's last attempt to a report.
func (a *Agent) FillReport(r *snapshotv1.Report) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r.Attempts = map[string]*snapshotv1.Attempt{}
	for plan, last := range a.attempts {
		r.Attempts[plan] = &snapshotv1.Attempt{Time: last.GetTime(), Error: last.GetError()}
	}
}

func (a *Agent) cloneAttempts() map[string]*snapshotv1.Attempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.attempts)
}

// updateAttempt applies change to a copy of a plan's last attempt, and saves all attempts. It drops
// the attempts of plans that this machine no longer has, unless their after-command has yet to run
// (Attempt.Owed). The caller must hold backupSlot.
func (a *Agent) updateAttempt(plan string, change func(*snapshotv1.Attempt)) {
	attempts := a.cloneAttempts()
	updated := &snapshotv1.Attempt{}
	proto.Merge(updated, attempts[plan])
	change(updated)
	attempts[plan] = updated

	maps.DeleteFunc(attempts, func(name string, attempt *snapshotv1.Attempt) bool {
		_, planExists := a.member.Documents().Plan(name)
		return !planExists && attempt.GetOwed() == ""
	})

	a.member.Save(attemptsFile, &snapshotv1.Report{Attempts: attempts})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts = attempts
}

// acquireBackupSlot waits until no other backup runs, and holds backupSlot for plan until release
// is called. If it has to wait, it reports through progress which plan is running.
func (a *Agent) acquireBackupSlot(ctx context.Context, plan string, progress func(*snapshotv1.Progress)) (release func(), _ error) {
	a.mu.Lock()
	otherPlan := a.runningPlan
	a.mu.Unlock()
	if otherPlan != "" {
		progress(&snapshotv1.Progress{Reason: "waiting until the running backup of plan " + otherPlan + " has ended"})
	}

	select {
	case a.backupSlot <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	a.setRunning(plan)
	return func() {
		a.setRunning("")
		<-a.backupSlot
	}, nil
}

func (a *Agent) setRunning(plan string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.runningPlan = plan
}

func noProgress(*snapshotv1.Progress) {}

// Run cleans up after a crash, and then follows the plans' schedules until ctx ends.
func (a *Agent) Run(ctx context.Context) error {
	err := a.member.Host.Machine.WithHostFiles(func() error {
		a.cleanUpAfterCrash(ctx)
		return nil
	})
	if err != nil {
		a.member.Log.Warn("interrupted backups and restores were not cleaned up", "err", err)
	}

	retries := map[string]*planRetry{}
	for ctx.Err() == nil {
		changed := a.member.Watch()
		var nextCheck <-chan time.Time
		if len(a.member.Documents().Plans) > 0 {
			nextCheck = time.After(scheduleCheckInterval)
		}
		a.runDuePlans(ctx, retries)

		select {
		case <-ctx.Done():
		case <-changed:
		case <-nextCheck:
		}
	}
	return nil
}

// cleanUpAfterCrash removes the staging folders of interrupted restores, and runs the
// after-commands of interrupted backups.
func (a *Agent) cleanUpAfterCrash(ctx context.Context) {
	for _, stage := range a.abandonedStages {
		if err := a.journal.Remove(stage); err != nil {
			a.member.Log.Warn("the folder of a restore was not removed", "err", err)
		}
	}

	release, err := a.acquireBackupSlot(ctx, "", noProgress)
	if err != nil {
		return
	}
	defer release()

	for plan := range a.cloneAttempts() {
		if err := a.runOwedAfterCommand(ctx, plan); err != nil {
			a.member.Log.Warn("the command after an interrupted backup failed", "err", err)
		}
	}
}

// planRetry delays the next attempt of a plan whose backup has failed. A plan whose store was
// unreachable stays due, and is retried with exponential back-off.
type planRetry struct {
	backoff   retry.Backoff
	notBefore time.Time
}

// runDuePlans makes the backups that are due, one after the other. retries maps a plan's name to
// its back-off.
func (a *Agent) runDuePlans(ctx context.Context, retries map[string]*planRetry) {
	self := a.member.Self()
	for _, plan := range a.member.Documents().Plans {
		name := plan.GetName()
		if retries[name] == nil {
			retries[name] = &planRetry{backoff: retry.Backoff{First: 30 * time.Second, Max: 30 * time.Minute}}
		}
		retryState := retries[name]
		now := wallClock()
		// self.NotBefore is when this machine joined the mesh.
		if !plan.Selects(self) || now.Before(retryState.notBefore) || !isDue(plan, a.cloneAttempts()[name], self.NotBefore, now) {
			continue
		}

		if _, err := a.runPlan(ctx, name, false, noProgress); err != nil {
			a.member.Log.Warn("a backup failed", "err", err)
			retryState.notBefore = wallClock().Add(retry.Jitter(retryState.backoff.Next()))
		} else {
			retryState.backoff.Reset()
		}
	}
}

// wallClock returns the time without its monotonic reading, which stands still while a machine sleeps.
func wallClock() time.Time { return time.Now().Round(0) }

// isDue reports whether a scheduled run of the plan has come up since the last attempt, whose
// Minute says how far the schedule has been fulfilled. Without such an attempt, isDue looks back to
// when the plan was signed or the machine joined, whichever is later.
func isDue(plan signed.Plan, last *snapshotv1.Attempt, joined, now time.Time) bool {
	schedule, zone, err := signed.Schedule(plan.Plan, time.Local)
	if err != nil {
		return true // the attempt will fail, and report the invalid schedule
	}

	nowMinute := job.Minute(now.In(zone))
	doneMinute := last.GetMinute()
	if doneMinute >= nowMinute {
		// When summer time ends or the zone changes, the wall clock repeats some minutes. Date the
		// last attempt by the current offset, since an extra backup is better than a gap.
		_, offset := now.In(zone).Zone()
		ended := time.UnixMilli(last.GetTime()).In(time.FixedZone("", offset))
		doneMinute = min(doneMinute, job.Minute(ended))
	}
	// Either no attempt counts yet, or the clock was ahead at the last attempt.
	if doneMinute == 0 || doneMinute > nowMinute {
		doneMinute = max(job.Minute(plan.Version.Time.In(zone)), job.Minute(joined.In(zone)))
	}

	const minutesInDay = 24 * 60
	if doneMinute > nowMinute+minutesInDay { // the admin's clock or this machine's is or was wrong
		return true
	}
	// Latest returns the last scheduled minute between the two, or 0 if there is none.
	return schedule.Latest(doneMinute, nowMinute) != 0
}

// runPlan waits for backupSlot, makes one backup by the named plan, records the attempt, and
// reports it to the controllers. It stops the backup if the plan ceases to cover this machine.
// forgetMounts first clears the list of disks that the backup expects to be mounted.
func (a *Agent) runPlan(ctx context.Context, name string, forgetMounts bool, progress func(*snapshotv1.Progress)) (*snapshotv1.Run, error) {
	release, err := a.acquireBackupSlot(ctx, name, progress)
	if err != nil {
		return nil, err
	}
	defer release()

	plan, planExists := a.member.Documents().Plan(name)
	if self := a.member.Self(); !planExists || !plan.Selects(self) {
		return nil, fault.New(fault.Unavailable, "%s has not received plan %.70q", self.Name, name).Try("again when it has reached a controller").
			Says(fault.PlanNotReceived, self.Name)
	}
	if forgetMounts {
		a.updateAttempt(name, func(attempt *snapshotv1.Attempt) { attempt.Mounts = nil })
	}

	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() { cancel(a.awaitPlanRemoval(ctx, name)) })

	began := time.Now()
	var run *snapshotv1.Run
	_, zone, err := signed.Schedule(plan.Plan, time.Local)
	if err == nil {
		run, err = a.makeBackup(ctx, plan, progress)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	a.updateAttempt(name, func(attempt *snapshotv1.Attempt) {
		attempt.Time = time.Now().UnixMilli()
		attempt.Error = member.ErrorText(err)
		// The plan stays due if the store or restic was unavailable. After any other failure, it
		// waits for its next scheduled run.
		staysDue := err != nil && fault.KindOf(err) == fault.Unavailable
		// Mark the schedule as fulfilled up to the start of this backup. zone is nil if the
		// schedule is invalid.
		if zone != nil && !staysDue {
			attempt.Minute = job.Minute(began.In(zone))
		}
	})
	a.member.SyncNow(ctx)
	return run, err
}

// awaitPlanRemoval returns an error as soon as the named plan no longer covers this machine. It
// returns nil when ctx ends.
func (a *Agent) awaitPlanRemoval(ctx context.Context, name string) error {
	for {
		changed := a.member.Watch()
		plan, planExists := a.member.Documents().Plan(name)
		if !planExists || !plan.Selects(a.member.Self()) {
			return fault.New(fault.Conflict, "the backup was stopped, because plan %q no longer covers the machine", name).Try("warren snapshots plans")
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
