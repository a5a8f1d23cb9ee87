package rollout

import (
	"fmt"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// A job is rolled out in rings: groups of machines of a given size, each of which has to finish
// before the next starts. The first ring can be the canaries, among which any failure stops the
// job. A run on a sleeping device, such as a battery sensor, could hold its ring up for a long
// time, so it is excused: it no longer counts as running.

// Machine is one target of a run.
type Machine struct {
	State  jobv1.State
	Online bool
	// Asleep is set while the run has started, but its command cannot be sent to the device.
	Asleep bool
	// Ended is when the machine's run finished, by the clock of Decide's caller.
	Ended time.Time
	Tier  Tier
	Node  identity.NodeID
	// Poller is the machine that acts on a device without an agent. If the poller is also the Node
	// of another target, that target waits for the device's run, since it might go down first.
	Poller identity.NodeID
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
	counts := tallyOf(machines)
	ends := ringEnds(r, len(machines))
	// The current ring is the first that has room for all machines that have started. It is full if
	// exactly that many have started.
	ring, isRingFull := slices.BinarySearch(ends, counts.started)
	decision := Decision{Ring: ring + 1, Rings: len(ends)}

	// The canary phase lasts until as many runs have succeeded as there are canaries. Until then,
	// other machines stand in for sleeping canaries. If more machines have started than canaries
	// and stand-ins can account for, the phase is already over.
	canaryCount := job.Of(r.GetCanary(), len(machines)) // from a count or a percentage
	inCanaryPhase := counts.done < canaryCount && counts.started <= canaryCount+max(sleeperAllowance, counts.done)
	usesStandIns := inCanaryPhase && canaryCount < len(machines)
	if usesStandIns {
		decision.Ring = 1
		isRingFull = counts.started-counts.excused >= canaryCount
	}

	// Failures stop a roll-out only if some machines have not started: they are still queued, or
	// have already been skipped.
	if counts.queued+counts.skipped > 0 {
		decision.Stopped = counts.stopReason(r, len(machines), inCanaryPhase)
	}
	awaitsRing := isRingFull && counts.running > 0
	if decision.Stopped != "" || counts.queued == 0 || awaitsRing {
		return decision
	}

	// Pause after a ring, counted from the end of its last run. Stand-ins raise the number of
	// started machines beyond the first ring, so the end of the canary phase is tested separately.
	canariesJustPassed := canaryCount > 0 && counts.done == canaryCount && counts.started-counts.excused == canaryCount
	if isRingFull || canariesJustPassed {
		if end := counts.ended.Add(time.Duration(r.GetPauseSeconds()) * time.Second); r.GetPauseSeconds() > 0 && now.Before(end) {
			decision.Wake = end
			if !isRingFull {
				decision.Ring = 1
			}
			return decision
		}
	}

	// Work out how many machines may start now.
	if isRingFull {
		decision.Ring++
	}
	freeSlots := ends[decision.Ring-1] - counts.started
	if usesStandIns {
		freeSlots += counts.excused
	}
	if r.GetParallel() > 0 {
		freeSlots = min(freeSlots, int(r.GetParallel())-counts.running)
	}

	// Choose the machines. A poller waits until the runs on its devices are over. If infrastructure
	// goes last, only the lowest tier with a ready machine starts, and gateways and controllers
	// start one at a time.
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

	isInfrastructureLast := r.GetInfrastructureLast()
	if isInfrastructureLast && lowestTier > Device {
		freeSlots = min(freeSlots, 1-counts.running)
	}

	for i, m := range machines {
		hasTurn := !isInfrastructureLast || m.Tier == lowestTier
		mayStart := m.isReady() && !busyPollers[m.Node] && hasTurn
		if len(decision.Start) < freeSlots && mayStart {
			decision.Start = append(decision.Start, i)
		}
	}
	return decision
}

// isReady reports whether the machine is online and has not been handed the run yet.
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
		case jobv1.State_STATE_OFFLINE, jobv1.State_STATE_DENIED, jobv1.State_STATE_CANCELLED: // these take no place in a ring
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
