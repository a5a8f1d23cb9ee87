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
	// Asleep is set while the run has started, but its command cannot be sent to the device.
	Asleep bool
	// Ended is when the machine's run finished, by the clock of Decide's caller.
	Ended time.Time
	Tier  Tier
	// Poller is the machine that acts on a device without an agent. If the poller is also the Node
	// of another target, that target waits for the device's run, since it might go down first.
	Node, Poller identity.NodeID
}

// Tier is how much of the mesh depends on a machine.
type Tier int

// The tiers, in the order in which they start if the roll-out puts infrastructure last.
const (
	Device Tier = iota
	Gateway
	Controller
)

// sleeperAllowance limits how many sleeping runs give their places in the roll-out to other runs.
// The limit rises to the number of successful runs once that is larger. Without a limit, all runs
// would be handed out while a broker is unreachable, and start at once when it returns.
const sleeperAllowance = 10

// Decision is the next step of a roll-out.
type Decision struct {
	// Start are indexes of machines to hand the run to. The caller counts them as
	// running from then on.
	Start []int
	// Stopped says why no further machine starts. Machines that are still queued are skipped.
	Stopped string
	// Ring is the current ring, counted from 1; during a pause, the ring before it. Rings is the
	// number of rings.
	Ring, Rings int
	// Wake is when the current pause ends, or zero if there is no pause.
	Wake time.Time
}

// Decide returns which machines start now. machines must be in the order of the roll-out, and r
// may be nil. Call it again when a machine's state or presence changes, and at Decision.Wake.
func Decide(r *jobv1.Rollout, machines []Machine, now time.Time) Decision {
	t := tallyOf(machines)
	ends := ringEnds(r, len(machines))
	ring, isRingFull := slices.BinarySearch(ends, t.started)
	d := Decision{Ring: ring + 1, Rings: len(ends)}

	// Other machines stand in for sleeping canaries until enough runs have succeeded.
	canary := job.Of(r.GetCanary(), len(machines))
	inCanaryPhase := t.done < canary && t.started <= canary+max(sleeperAllowance, t.done)
	usesStandIns := inCanaryPhase && canary < len(machines)
	if usesStandIns {
		d.Ring = 1
		isRingFull = t.started-t.excused >= canary
	}

	if t.queued+t.skipped > 0 {
		d.Stopped = t.stopReason(r, len(machines), inCanaryPhase)
	}
	awaitsRing := isRingFull && t.running > 0
	if d.Stopped != "" || t.queued == 0 || awaitsRing {
		return d
	}

	canariesJustPassed := canary > 0 && t.done == canary && t.started-t.excused == canary
	if isRingFull || canariesJustPassed {
		if end := t.ended.Add(time.Duration(r.GetPauseSeconds()) * time.Second); r.GetPauseSeconds() > 0 && now.Before(end) {
			d.Wake = end
			if !isRingFull {
				d.Ring = 1
			}
			return d
		}
	}

	if isRingFull {
		d.Ring++
	}
	freeSlots := ends[d.Ring-1] - t.started
	if usesStandIns {
		freeSlots += t.excused
	}
	if r.GetParallel() > 0 {
		freeSlots = min(freeSlots, int(r.GetParallel())-t.running)
	}

	lowestTier := Controller
	busyPollers := map[identity.NodeID]bool{}
	for _, m := range machines {
		if m.isReady() {
			lowestTier = min(lowestTier, m.Tier)
		}
		if !m.Poller.IsZero() && !job.Over(m.State) {
			busyPollers[m.Poller] = true
		}
	}

	tiered := r.GetInfrastructureLast()
	if tiered && lowestTier > Device {
		freeSlots = min(freeSlots, 1-t.running)
	}

	for i, m := range machines {
		hasTurn := !tiered || m.Tier == lowestTier
		mayStart := m.isReady() && !busyPollers[m.Node] && hasTurn
		if len(d.Start) < freeSlots && mayStart {
			d.Start = append(d.Start, i)
		}
	}
	return d
}

func (m Machine) isReady() bool { return m.Online && m.State <= jobv1.State_STATE_QUEUED }

// ringEnds returns, for each ring, how many machines have started by its end. The numbers rise,
// and the last is targets.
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

// tally counts the machines of a roll-out by state.
type tally struct {
	queued, skipped int
	// started is the sum of the other four counts. excused runs are asleep and have given up their
	// places, so they do not count as running.
	started, running, excused, done, failed int
	ended                                   time.Time // when the latest run ended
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
	t.excused = min(asleep, max(sleeperAllowance, t.done))
	t.running -= t.excused
	return t
}

// stopReason returns why the failures stop the roll-out, or "" if it may continue.
func (t tally) stopReason(r *jobv1.Rollout, targets int, inCanaryPhase bool) string {
	switch limit := job.Of(r.GetStopAt(), targets); {
	case t.failed > 0 && inCanaryPhase:
		return "the job failed on a canary"
	case limit == 1 && t.failed > 0:
		return "the job stops at its first failure"
	case limit > 0 && t.failed >= limit:
		return fmt.Sprintf("the job has reached its limit of %d failures", limit)
	}
	return ""
}
