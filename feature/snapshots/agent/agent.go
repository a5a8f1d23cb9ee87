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
	"warren/fleet/job"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	attemptsFile = "attempts"
	// lookEvery is how often the wall clock is read. A timer would not count the time asleep.
	lookEvery = 10 * time.Second
)

// Agent is one machine's.
type Agent struct {
	member *member.Member
	// turn is held during a backup.
	turn chan struct{}
	// left are the folders of restores that a crash has ended.
	left []string

	mu sync.Mutex
	// attempts are by plan. Each is replaced and never changed.
	attempts map[string]*snapshotv1.Attempt
	// running names the plan whose backup has the turn.
	running string
}

// New reads the last attempts.
func New(m *member.Member) *Agent {
	var kept snapshotv1.Report
	m.Load(attemptsFile, &kept)
	a := &Agent{member: m, turn: make(chan struct{}, 1), attempts: map[string]*snapshotv1.Attempt{}}
	maps.Copy(a.attempts, kept.GetAttempts())
	a.left = a.leftStages()
	return a
}

// Fill adds the attempts to a report.
func (a *Agent) Fill(r *snapshotv1.Report) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r.Attempts = map[string]*snapshotv1.Attempt{}
	for plan, last := range a.attempts {
		r.Attempts[plan] = &snapshotv1.Attempt{Time: last.GetTime(), Error: last.GetError()}
	}
}

func (a *Agent) all() map[string]*snapshotv1.Attempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.attempts)
}

// note changes the attempt of a plan, and saves them all. It needs the turn.
func (a *Agent) note(plan string, change func(*snapshotv1.Attempt)) {
	all, next := a.all(), &snapshotv1.Attempt{}
	proto.Merge(next, all[plan])
	change(next)
	all[plan] = next
	maps.DeleteFunc(all, func(name string, old *snapshotv1.Attempt) bool {
		_, held := a.member.Set().Plan(name)
		return !held && old.GetOwed() == ""
	})
	a.member.Save(attemptsFile, &snapshotv1.Report{Attempts: all})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts = all
}

// takeTurn waits until no other backup runs. If it has to wait, it tells progress for which plan.
func (a *Agent) takeTurn(ctx context.Context, plan string, progress func(*snapshotv1.Progress)) (done func(), _ error) {
	a.mu.Lock()
	other := a.running
	a.mu.Unlock()
	if other != "" {
		progress(&snapshotv1.Progress{Reason: "waiting until the running backup of plan " + other + " has ended"})
	}
	select {
	case a.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	a.setRunning(plan)
	return func() {
		a.setRunning("")
		<-a.turn
	}, nil
}

func (a *Agent) setRunning(plan string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running = plan
}

func noProgress(*snapshotv1.Progress) {}

// Run follows the schedules until ctx ends.
func (a *Agent) Run(ctx context.Context) error {
	for _, stage := range a.left {
		a.removeStage(stage)
	}
	if done, err := a.takeTurn(ctx, "", noProgress); err == nil {
		for plan := range a.all() {
			if err := a.settle(ctx, plan); err != nil {
				a.member.Log.Warn("the command after an interrupted backup failed", "err", err)
			}
		}
		done()
	}
	// A plan whose store was out of reach is tried again, after longer and longer pauses.
	type pause struct {
		retry.Backoff
		until time.Time
	}
	pauses := map[string]*pause{}
	for ctx.Err() == nil {
		changed, self := a.member.Watch(), a.member.Self()
		var again <-chan time.Time
		if len(a.member.Set().Plans) > 0 {
			again = time.After(lookEvery)
		}
		for _, p := range a.member.Set().Plans {
			name, now := p.GetName(), time.Now().Round(0)
			if pauses[name] == nil {
				pauses[name] = &pause{Backoff: retry.Backoff{First: 30 * time.Second, Max: 30 * time.Minute}}
			}
			if wait := pauses[name]; p.Selects(self) && !now.Before(wait.until) && due(p, a.all()[name], self.NotBefore, now) {
				if _, err := a.take(ctx, name, noProgress); err != nil {
					a.member.Log.Warn("a backup failed", "err", err)
					wait.until = time.Now().Round(0).Add(retry.Jitter(wait.Next()))
				} else {
					wait.Reset()
				}
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
	return nil
}

// due tells whether the schedule has come since the last attempt that counts. For a new plan it
// looks back to when the plan was signed, or when the machine joined.
func due(p signed.Plan, last *snapshotv1.Attempt, joined, now time.Time) bool {
	schedule, zone, err := signed.Schedule(p.Plan, time.Local)
	if err != nil {
		return true // so that the attempt says what is wrong
	}
	minute := job.Minute(now.In(zone))
	done := last.GetMinute()
	if done >= minute {
		// Where summer time has ended or the zone has changed, the wall clock shows the same minutes
		// again. The attempt is then dated by today's offset: a backup too many is better than a gap.
		_, offset := now.In(zone).Zone()
		ended := time.UnixMilli(last.GetTime()).In(time.FixedZone("", offset))
		done = min(done, job.Minute(ended))
	}
	if done == 0 || done > minute { // the machine's clock was ahead then
		done = max(job.Minute(p.Version.Time.In(zone)), job.Minute(joined.In(zone)))
	}
	return schedule.Latest(done, minute) != 0
}

// take makes a backup when it is its turn, and tells the controllers how that went.
func (a *Agent) take(ctx context.Context, name string, progress func(*snapshotv1.Progress)) (*snapshotv1.Run, error) {
	done, err := a.takeTurn(ctx, name, progress)
	if err != nil {
		return nil, err
	}
	defer done()
	p, held := a.member.Set().Plan(name)
	if self := a.member.Self(); !held || !p.Selects(self) {
		return nil, fault.New(fault.Unavailable, "%s has not received plan %.70q", self.Name, name).Try("again when it has reached a controller")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() { cancel(a.awaitRemoval(ctx, name)) })
	began := time.Now()
	var run *snapshotv1.Run
	_, zone, err := signed.Schedule(p.Plan, time.Local)
	if err == nil {
		run, err = a.backup(ctx, p, progress)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	a.note(name, func(t *snapshotv1.Attempt) {
		t.Time, t.Error = time.Now().UnixMilli(), member.Reason(err)
		if zone != nil && (err == nil || fault.KindOf(err) != fault.Unavailable) {
			t.Minute = job.Minute(began.In(zone))
		}
	})
	a.member.Publish(ctx)
	return run, err
}

// awaitRemoval returns when a plan no longer covers this machine, or with nil when ctx ends.
func (a *Agent) awaitRemoval(ctx context.Context, name string) error {
	for {
		changed := a.member.Watch()
		p, held := a.member.Set().Plan(name)
		if !held || !p.Selects(a.member.Self()) {
			return fault.New(fault.Conflict, "the backup was stopped, because plan %q no longer covers the machine", name).Try("warren snapshots plans")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
