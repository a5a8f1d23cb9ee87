package rollout

import (
	"fmt"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// Machine is one target of a run.
type Machine struct {
	State  jobv1.State
	Online bool
	// Asleep is set while it runs, but its command cannot go out.
	Asleep bool
	// Ended is when its run was over, by the clock of whoever decides.
	Ended time.Time
	Tier  Tier
	// Poller is the machine that acts on a device without an agent. If that is the Node of
	// another target, it starts only when the device's run is over, or it might go down first.
	Node, Poller identity.NodeID
}

// Tier is how much of the mesh depends on a machine.
type Tier int

// The tiers, in the order in which they start where infrastructure goes last.
const (
	Device Tier = iota
	Gateway
	Controller
)

// A run that is asleep gives its place in the roll-out to another. At most sleepers runs do so,
// or as many as are done if those are more. Otherwise all runs would be handed out while a
// broker is away, and start at once when it returns.
const sleepers = 10

// Decision is what to do now.
type Decision struct {
	// Start are indexes of machines to hand the run to. The caller counts them as
	// running from then on.
	Start []int
	// Stopped says why no further machine starts. Those still queued are skipped.
	Stopped string
	// Ring is the one at work, or the one before a pause, from 1 on.
	Ring, Rings int
	// Wake is the end of a pause, and zero outside of one.
	Wake time.Time
}

// Decide takes the machines in the order of the roll-out. r may be nil. Ask again
// when a machine's state or presence changes, and at Wake.
func Decide(r *jobv1.Rollout, machines []Machine, now time.Time) Decision {
	t := tallyOf(machines)
	ends := ringEnds(r, len(machines))
	ring, full := slices.BinarySearch(ends, t.started)
	d := Decision{Ring: ring + 1, Rings: len(ends)}
	// Others stand in for canaries that sleep, until enough are done.
	canary := job.Of(r.GetCanary(), len(machines))
	trying := t.done < canary && t.started <= canary+max(sleepers, t.done)
	standIns := trying && canary < len(machines)
	if standIns {
		d.Ring = 1
		full = t.started-t.excused >= canary
	}
	if t.queued+t.skipped > 0 {
		d.Stopped = t.stopped(r, len(machines), trying)
	}
	if d.Stopped != "" || t.queued == 0 || full && t.running > 0 {
		return d
	}
	if full || canary > 0 && t.done == canary && t.started-t.excused == canary {
		if end := t.ended.Add(time.Duration(r.GetPauseSeconds()) * time.Second); r.GetPauseSeconds() > 0 && now.Before(end) {
			d.Wake = end
			if !full {
				d.Ring = 1
			}
			return d
		}
	}
	if full {
		d.Ring++
	}
	room := ends[d.Ring-1] - t.started
	if standIns {
		room += t.excused
	}
	if r.GetParallel() > 0 {
		room = min(room, int(r.GetParallel())-t.running)
	}
	lowest := Controller
	needed := map[identity.NodeID]bool{}
	for _, m := range machines {
		if m.ready() {
			lowest = min(lowest, m.Tier)
		}
		if !m.Poller.IsZero() && !job.Over(m.State) {
			needed[m.Poller] = true
		}
	}
	tiered := r.GetInfrastructureLast()
	if tiered && lowest > Device {
		room = min(room, 1-t.running)
	}
	for i, m := range machines {
		if len(d.Start) < room && m.ready() && !needed[m.Node] && (!tiered || m.Tier == lowest) {
			d.Start = append(d.Start, i)
		}
	}
	return d
}

func (m Machine) ready() bool { return m.Online && m.State <= jobv1.State_STATE_QUEUED }

// ringEnds are how many machines have started at the end of each ring. They rise,
// and the last is all of them.
func ringEnds(r *jobv1.Rollout, targets int) (ends []int) {
	last := 0
	for _, amount := range append([]*jobv1.Amount{r.GetCanary()}, r.GetRings()...) {
		if end := job.Of(amount, targets); end > last && end < targets {
			ends = append(ends, end)
			last = end
		}
	}
	return append(ends, targets)
}

type tally struct {
	queued, skipped int
	// started includes those below. excused are asleep and have given up their places, so
	// they do not count as running.
	started, running, excused, done, failed int
	ended                                   time.Time // the latest
}

func tallyOf(machines []Machine) (t tally) {
	asleep := 0
	for _, m := range machines {
		switch m.State {
		case jobv1.State_STATE_UNSPECIFIED, jobv1.State_STATE_QUEUED:
			t.queued++
		case jobv1.State_STATE_SKIPPED:
			t.skipped++
		case jobv1.State_STATE_SCHEDULED, jobv1.State_STATE_RUNNING:
			t.started++
			t.running++
			if m.Asleep {
				asleep++
			}
		case jobv1.State_STATE_FAILED:
			t.failed++
			fallthrough
		case jobv1.State_STATE_DONE:
			t.started++
			if m.Ended.After(t.ended) {
				t.ended = m.Ended
			}
		case jobv1.State_STATE_OFFLINE, jobv1.State_STATE_DENIED, jobv1.State_STATE_CANCELLED:
		}
	}
	t.done = t.started - t.running - t.failed
	t.excused = min(asleep, max(sleepers, t.done))
	t.running -= t.excused
	return t
}

func (t tally) stopped(r *jobv1.Rollout, targets int, trying bool) string {
	switch limit := job.Of(r.GetStopAt(), targets); {
	case t.failed > 0 && trying:
		return "the job failed on a canary"
	case limit == 1 && t.failed > 0:
		return "the job stops at its first failure"
	case limit > 0 && t.failed >= limit:
		return fmt.Sprintf("the job has reached its limit of %d failures", limit)
	}
	return ""
}
