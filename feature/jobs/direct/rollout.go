package direct

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/rollout"
	"warren/node/fault"
)

// offlineWait is how long the machines that are believed to be offline have to answer. They all
// share this one period.
const offlineWait = 500 * time.Millisecond

// run rolls the job out, and returns when the job is over or the node stops. It calls save before
// it sends the first event, and again before the last.
func (j *Job) run(ctx context.Context, save func(j *Job, finished bool)) {
	defer j.markOver()
	save(j, false)
	j.sendEvent(ctx, &jobv1.RunEvent{Job: j.Summary()})

	var allowed, believedOffline []*machine
	for _, m := range j.machines {
		if m.Refusal != nil {
			j.setResult(ctx, m, newResult(jobv1.State_STATE_DENIED, m.Refusal))
			continue
		}
		allowed = append(allowed, m)
		if m.Offline {
			believedOffline = append(believedOffline, m)
		}
	}

	var workers sync.WaitGroup
	workers.Go(func() { j.probeOffline(ctx, believedOffline) })
	j.rollOut(ctx, allowed, &workers)
	workers.Wait()

	save(j, ctx.Err() == nil)
	j.sendEvent(ctx, &jobv1.RunEvent{Job: j.Summary()})
}

// markOver closes the events, drops the request, estimates the job's size in memory, and closes
// Done.
func (j *Job) markOver() {
	const overhead = 500 // bytes for each result
	if j.req.Events != nil {
		close(j.req.Events)
	}

	j.req, j.size = Request{}, proto.Size(j.Work)
	for _, r := range slices.Concat(j.fixedResults, j.replaced) {
		j.size += overhead + proto.Size(r)
	}
	for _, m := range j.machines {
		j.size += overhead + proto.Size(m.result) + int(min(m.stdout.Size()+m.stderr.Size(), uint64(3*m.stdout.Limit)))
	}
	close(j.over)
}

func newResult(state jobv1.State, reason *fault.Error) *jobv1.Result {
	return &jobv1.Result{State: state, Reason: reason.Message, Hint: reason.Hint}
}

// probeOffline tries to connect to machines that are believed to be offline, while the roll-out
// starts the others. A machine that answers joins the roll-out, and the rest get a final result.
func (j *Job) probeOffline(ctx context.Context, machines []*machine) {
	probeCtx, cancel := context.WithTimeout(ctx, offlineWait)
	defer cancel()

	var probes sync.WaitGroup
	defer probes.Wait()
	slots := make(chan struct{}, maxStreams)
	for _, m := range machines {
		slots <- struct{}{}
		probes.Go(func() {
			defer func() { <-slots }()
			_, done, err := j.req.connectTo(probeCtx, m.Target)
			if err != nil {
				j.setResult(ctx, m, unreachedResult(m, err))
				return
			}

			done()
			j.mu.Lock()
			m.Offline = false
			j.mu.Unlock()
			j.wakeRollout()
		})
	}
}

// rollOut starts the machines as rollout.Decide allows, and returns when none is queued or running.
func (j *Job) rollOut(ctx context.Context, machines []*machine, workers *sync.WaitGroup) {
	cancelled := j.cancelled
	for {
		states, decision, stageChanged := j.decideRollout(machines)
		if stageChanged {
			j.sendEvent(ctx, &jobv1.RunEvent{Job: j.Summary()})
		}

		// Settle the machines that will not start any more, and count the others.
		unfinished := 0
		running := 0
		for i, s := range states {
			// A queued machine that is believed to be offline is left to probeOffline. Stopped is
			// the reason why the roll-out has stopped, if it has.
			switch isWaiting := s.State == jobv1.State_STATE_QUEUED && s.Online; {
			case isWaiting && isClosed(j.cancelled):
				j.setResult(ctx, machines[i], &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: notStartedReason})
			case isWaiting && decision.Stopped != "":
				j.setResult(ctx, machines[i], &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: decision.Stopped})
			case s.State == jobv1.State_STATE_RUNNING:
				unfinished++
				running++
			case !job.Over(s.State):
				unfinished++
			}
		}
		if unfinished == 0 {
			return
		}

		if !isClosed(j.cancelled) {
			for _, i := range decision.Start[:min(len(decision.Start), maxStreams-running)] {
				machines[i].started = true
				workers.Go(func() { j.runOnMachine(ctx, machines[i]) })
			}
		}

		// Wake is the end of a pause between two rings, and is zero if there is no pause.
		var pauseEnds <-chan time.Time
		if !decision.Wake.IsZero() {
			pauseEnds = time.After(time.Until(decision.Wake))
		}
		select {
		case <-ctx.Done():
			return
		case <-cancelled:
			// A closed channel is always ready, so stop watching it.
			cancelled = nil
		case <-j.changed:
		case <-pauseEnds:
		}
	}
}

// decideRollout asks rollout.Decide which machines start next, and remembers the decision.
// stageChanged is true if a ring or a pause between rings begins.
func (j *Job) decideRollout(machines []*machine) (states []rollout.Machine, d rollout.Decision, stageChanged bool) {
	j.mu.Lock()
	defer j.mu.Unlock()

	states = make([]rollout.Machine, len(machines))
	for i, m := range machines {
		states[i] = rollout.Machine{State: m.result.GetState(), Online: !m.Offline, Ended: m.ended, Node: m.Node, Poller: job.PollerOf(m.Polled)}
		if m.started && !job.Over(m.result.GetState()) {
			states[i].State = jobv1.State_STATE_RUNNING
		}
	}

	d = rollout.Decide(j.Manifest.GetTerms().GetRollout(), states, time.Now())
	stageChanged = d.Rings > 1 && (d.Ring != j.decision.Ring || !d.Wake.IsZero() && j.decision.Wake.IsZero())
	j.decision = d
	return states, d, stageChanged
}
