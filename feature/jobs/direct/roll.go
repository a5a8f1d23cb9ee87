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

// offlineWait is how long the machines that are believed offline have to answer, all
// together.
const offlineWait = 500 * time.Millisecond

// run returns when the job is over, or the node stops. It calls save before it tells of the job's
// start and of its end.
func (j *Job) run(ctx context.Context, save func(j *Job, finished bool)) {
	defer j.finish()
	save(j, false)
	j.emit(ctx, &jobv1.RunEvent{Job: j.Summary()})
	var signed, doubtful []*machine
	for _, m := range j.machines {
		if m.Refusal != nil {
			j.set(ctx, m, outcome(jobv1.State_STATE_DENIED, m.Refusal))
			continue
		}
		signed = append(signed, m)
		if m.Offline {
			doubtful = append(doubtful, m)
		}
	}
	var workers sync.WaitGroup
	workers.Go(func() { j.probe(ctx, doubtful) })
	j.roll(ctx, signed, &workers)
	workers.Wait()
	save(j, ctx.Err() == nil)
	j.emit(ctx, &jobv1.RunEvent{Job: j.Summary()})
}

func (j *Job) finish() {
	const overhead = 500 // of one machine
	if j.req.Events != nil {
		close(j.req.Events)
	}
	j.req, j.size = Request{}, proto.Size(j.Work)
	for _, r := range slices.Concat(j.settled, j.replaced) {
		j.size += overhead + proto.Size(r)
	}
	for _, m := range j.machines {
		j.size += overhead + proto.Size(m.result) + int(min(m.stdout.Size()+m.stderr.Size(), uint64(3*m.stdout.Limit)))
	}
	close(j.over)
}

func outcome(state jobv1.State, why *fault.Error) *jobv1.Result {
	return &jobv1.Result{State: state, Reason: why.Message, Hint: why.Hint}
}

// probe finds out which machines are back, without holding up the others.
func (j *Job) probe(ctx context.Context, machines []*machine) {
	brief, cancel := context.WithTimeout(ctx, offlineWait)
	defer cancel()
	var probes sync.WaitGroup
	defer probes.Wait()
	slots := make(chan struct{}, maxStreams)
	for _, m := range machines {
		slots <- struct{}{}
		probes.Go(func() {
			defer func() { <-slots }()
			_, done, err := j.req.connect(brief, m.Target)
			if err != nil {
				j.set(ctx, m, unreached(m, err))
				return
			}
			done()
			j.mu.Lock()
			m.Offline = false
			j.mu.Unlock()
			j.wake()
		})
	}
}

// roll starts machines until none is queued.
func (j *Job) roll(ctx context.Context, machines []*machine, workers *sync.WaitGroup) {
	cancelled := j.cancelled
	for {
		states, d, news := j.decide(machines)
		if news {
			j.emit(ctx, &jobv1.RunEvent{Job: j.Summary()})
		}
		open := 0
		running := 0
		for i, s := range states {
			switch waits := s.State == jobv1.State_STATE_QUEUED && s.Online; {
			case waits && closed(j.cancelled):
				j.set(ctx, machines[i], &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: notStarted})
			case waits && d.Stopped != "":
				j.set(ctx, machines[i], &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: d.Stopped})
			case s.State == jobv1.State_STATE_RUNNING:
				open++
				running++
			case !job.Over(s.State):
				open++
			}
		}
		if open == 0 {
			return
		}
		if !closed(j.cancelled) {
			for _, i := range d.Start[:min(len(d.Start), maxStreams-running)] {
				machines[i].taken = true
				workers.Go(func() { j.deliver(ctx, machines[i]) })
			}
		}
		var pauseEnds <-chan time.Time
		if !d.Wake.IsZero() {
			pauseEnds = time.After(time.Until(d.Wake))
		}
		select {
		case <-ctx.Done():
			return
		case <-cancelled:
			cancelled = nil
		case <-j.changed:
		case <-pauseEnds:
		}
	}
}

// decide also reports whether a ring or a pause begins.
func (j *Job) decide(machines []*machine) (states []rollout.Machine, d rollout.Decision, news bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	states = make([]rollout.Machine, len(machines))
	for i, m := range machines {
		states[i] = rollout.Machine{State: m.result.GetState(), Online: !m.Offline, Ended: m.ended, Node: m.Node, Poller: job.PollerOf(m.Polled)}
		if m.taken && !job.Over(m.result.GetState()) {
			states[i].State = jobv1.State_STATE_RUNNING
		}
	}
	d = rollout.Decide(j.Manifest.GetTerms().GetRollout(), states, time.Now())
	news = d.Rings > 1 && (d.Ring != j.decision.Ring || !d.Wake.IsZero() && j.decision.Wake.IsZero())
	j.decision = d
	return states, d, news
}
