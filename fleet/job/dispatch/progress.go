package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/fleet/job/rollout"
	"warren/mesh/identity"
)

// This file computes how far a job has come, from the signed job, the machines and the stored
// results. A job either lists its targets, or has a scope that selects them by tag, site or
// customer. A lasting job never finishes by itself. A self-timed job is handed over once, as run 0,
// and machines start its runs by their own clocks. A remediation runs when an alert fires. A
// result's finding is set if the leader has concluded the state, rather than the machine.

// lateAfter is how long the roll-out of a recurring job's run may be idle. After that, machines
// that do not have the run yet miss it, and wait for the next run.
const lateAfter = 15 * time.Minute

// progress is the state of one stored job on all its targets at one moment.
type progress struct {
	*storedJob
	mesh *meshView
	now  time.Time
	// resultsByNode has the results of every version, even from machines that are not targets.
	resultsByNode map[identity.NodeID][]*results.Entry
	targets       []target  // in the order of the roll-out
	run           uint64    // the number of the current run
	due           time.Time // when it may start
	early         bool      // the job's first run is not due yet
	late          bool      // the current run is missed; see lateAfter
	stopped       bool      // failures have stopped the roll-out
	author        job.Technician
	// signatureErr is why machines would refuse the job's signatures.
	signatureErr error
	match        match // the result of the search for targets
	// lostEnd is true if a machine has proved that this version was cancelled or replaced.
	lostEnd bool
}

// Values for the parameter wanted of newTarget.
const (
	asWanted   = true
	asUnwanted = false
)

// target is one machine of a job.
type target struct {
	*machine
	runs    []*results.Entry // the results of this version, newest first
	current *results.Entry   // the current run's result, or nil
	// wanted is false for a machine that is not a member or no longer matches.
	wanted bool
	// crisisUntil is the end of a declared crisis that holds the job back here, in Unix
	// milliseconds, or 0.
	crisisUntil int64
}

// computeProgress returns the progress of a job. offered has the devices without an agent whose
// runs were submitted but have no result yet; only the leader knows them, and others pass nil.
func (d *Dispatcher) computeProgress(ctx context.Context, j *storedJob, mesh *meshView, now time.Time, offered map[string]*jobv1.Polled) *progress {
	p := &progress{storedJob: j, mesh: mesh, now: now, resultsByNode: d.cfg.Results.Of(results.Job{ID: j.ID})}
	p.author, p.signatureErr = mesh.members.Author(j.Header)
	end := j.lostEndKey()
	p.lostEnd = !j.cancelled && findEntry(p.resultsByNode[end.Node], end) != nil
	p.findCurrentRun()

	scope := j.GetScope()
	if p.usesSearch() && p.inForce() {
		p.match = d.matchScope(ctx, j, mesh, now)
	}

	// Collect the listed targets, or the devices or machines in the scope.
	p.targets = make([]target, 0, len(j.targets))
	for _, id := range j.targets {
		m := p.findMachine(id)
		p.targets = append(p.targets, p.newTarget(m, m.runsJobs && !j.hasLeftCustomer(m)))
	}
	if scope.GetAgentless() {
		p.addDevices(offered)
	}
	// A machine is a target of a scope if it matches now or has accepted the job. Once the job is
	// no longer in force nothing matches, and the machines with results remain.
	for i := 0; scope != nil && !scope.GetAgentless() && i < len(mesh.order); i++ {
		m := mesh.order[i]
		isInScope := p.inForce() && m.In(scope)
		t := p.newTarget(m, isInScope && (scope.GetFilter() == "" || p.match.nodes[m.ID]))
		isFormerTarget := !p.inForce() && len(t.runs) > 0
		if t.wanted || t.hasAccepted() || isFormerTarget {
			p.targets = append(p.targets, t)
		}
	}
	p.holdBackForCrises()

	// Find out whether the roll-out of the current run has stopped, or been idle for too long.
	running := false
	idleSince := p.due
	for _, t := range p.targets {
		if e := t.current; e != nil {
			p.stopped = p.stopped || e.Finding == jobv1.Finding_FINDING_STOPPED
			running = running || !job.Over(e.State)
			idleSince = laterOf(idleSince, time.UnixMilli(e.Time).Add(time.Duration(j.GetTerms().GetRollout().GetPauseSeconds())*time.Second))
		}
	}

	canBeMissed := j.needsSubmitPerRun() && !j.waitsForOffline() && !p.early
	p.late = canBeMissed && !running && now.Sub(idleSince) > lateAfter
	return p
}

// findMachine returns the machine with an ID, or the device without an agent that is or was a
// target under that ID.
func (p *progress) findMachine(id identity.NodeID) *machine {
	if runs := p.resultsByNode[id]; p.polled[id] == nil && len(runs) > 0 {
		return p.mesh.targetByID(id, runs[0].Polled)
	}
	return p.mesh.targetByID(id, p.polled[id])
}

// usesSearch reports whether the job's targets are found by a search.
func (p *progress) usesSearch() bool {
	return p.GetScope().GetFilter() != "" || p.GetScope().GetAgentless()
}

func (p *progress) inForce() bool { return !p.cancelled && !p.lostEnd && !p.Expired(p.now) }

// findCurrentRun sets run, due and early from the job's schedule.
func (p *progress) findCurrentRun() {
	if !p.needsSubmitPerRun() {
		p.due = p.Schedule.Start(0, p.effectiveSince.In(p.zone))
		return
	}

	end := p.now
	if p.Expired(end) {
		end = time.UnixMilli(p.GetExpires())
	}
	if p.cancelled && p.doc.Cancellation.Time.Before(end) {
		end = p.doc.Cancellation.Time
	}

	p.run = p.Schedule.Latest(job.Minute(p.effectiveSince.In(p.zone)), job.Minute(end.In(p.zone)))
	p.early = p.run == 0
	if !p.early {
		p.due = p.Schedule.Start(p.run, job.When(p.run, p.zone))
	}
}

// nextDue returns when the job is due next, or zero if it is not due again or waits for an alert.
func (p *progress) nextDue() time.Time {
	switch {
	case !p.inForce() || p.isRemediation(): // never due
	case p.Schedule.Recurs():
		if run := p.Schedule.Next(job.Minute(p.now.In(p.zone))); run != 0 {
			return p.Schedule.Start(run, p.now.In(p.zone))
		}
	case p.due.After(p.now):
		return p.due
	}
	return time.Time{}
}

func (p *progress) newTarget(m *machine, wanted bool) target {
	// A result that is much older than the job belongs to a forgotten job with the same ID.
	oldest := earlierOf(p.doc.Job.Time, p.now).Add(-7 * 24 * time.Hour).UnixMilli()
	isUnrelated := func(e *results.Entry) bool { return e.Version != p.GetVersion() || e.Time < oldest }

	t := target{machine: m, runs: p.resultsByNode[m.ID], wanted: wanted}
	if slices.ContainsFunc(t.runs, isUnrelated) {
		t.runs = slices.DeleteFunc(slices.Clone(t.runs), isUnrelated)
	}
	if i := slices.IndexFunc(t.runs, func(e *results.Entry) bool { return e.Run == p.run }); i >= 0 {
		t.current = t.runs[i]
	}
	return t
}

// hasAccepted reports whether the machine has the job, or has run it.
func (t target) hasAccepted() bool {
	if t.current == nil {
		return len(t.runs) > 0
	}
	return t.current.State <= jobv1.State_STATE_FAILED // scheduled, running, done or failed
}

func (p *progress) resultKey(t target, run uint64) results.Key {
	return results.Key{Job: p.ID, Node: t.ID, Run: run, Version: p.GetVersion()}
}

// rolloutState converts the target to an input of rollout.Decide.
func (t target) rolloutState() rollout.Machine {
	// A target that a crisis holds back is queued and offline, so the roll-out waits for it. An
	// unfinished result counts only while its machine still runs jobs. A target that the job no
	// longer applies to counts as denied.
	switch {
	case t.isHeldByCrisis():
		return rollout.Machine{State: jobv1.State_STATE_QUEUED, Tier: t.tier}
	case t.current != nil && (t.runsJobs || job.Over(t.current.State)):
		return rollout.Machine{State: t.current.State, Online: t.online, Asleep: t.current.Asleep, Ended: time.UnixMilli(t.current.Time), Tier: t.tier}
	case !t.wanted:
		return rollout.Machine{State: jobv1.State_STATE_DENIED}
	}
	return rollout.Machine{State: jobv1.State_STATE_QUEUED, Online: t.online, Tier: t.tier}
}

// row is a target as it is shown to users: a stored result, or a state with its reason.
type row struct {
	*machine
	entry  *results.Entry
	state  jobv1.State
	reason string
}

// buildRow returns the row of a target. For a remediation, it returns false if no alert has started
// a run on that machine.
func (p *progress) buildRow(t target) (row, bool) {
	// Choose the result to show: the current run's, or the newest if the machine runs the job
	// repeatedly.
	e := t.current
	isUnfinished := e != nil && !job.Over(e.State)
	isWaiting := e == nil || e.State == jobv1.State_STATE_SCHEDULED
	confirmsCancellation := p.cancelled && e != nil && e.State == jobv1.State_STATE_CANCELLED
	switch {
	case len(t.runs) == 0 && p.isRemediation():
		return row{}, false
	case len(t.runs) == 0: // there is no result to choose
	case p.cancelled && isUnfinished && job.Over(t.runs[0].State): // the machine may still start another run
	case p.isRemediation(), p.SelfTimed() && (isWaiting || confirmsCancellation):
		e = t.runs[0]
	}

	// Derive the row from that result. The first case that fits wins, and a row is skipped unless
	// its case sets another state.
	r := row{machine: t.machine, state: jobv1.State_STATE_SKIPPED}
	isWithdrawn := e != nil && e.Finding == jobv1.Finding_FINDING_WITHDRAWN
	hasNotRun := e == nil || e.State == jobv1.State_STATE_SCHEDULED || isWithdrawn
	isRunning := e != nil && e.State == jobv1.State_STATE_RUNNING
	canFinish := t.runsJobs && (isRunning || !p.Expired(p.now))
	switch {
	case p.hasLeftCustomer(t.machine) && hasNotRun:
		r.reason = job.ErrLeftCustomer.Error()
	case t.isHeldByCrisis():
		r.state = jobv1.State_STATE_QUEUED
		r.reason = job.HeldBack
	case isWithdrawn && t.wanted && p.inForce():
		r.state = jobv1.State_STATE_QUEUED
	case e != nil && (job.Over(e.State) || canFinish):
		r.entry = e
		r.state = e.State
		if p.cancelled && !job.Over(e.State) && !isInDoubt(e) {
			r.reason = "it has not confirmed the cancellation yet"
		} else if p.outranCancellation(e) {
			r.reason = "it ran to its end although the job was cancelled"
		}
	case !t.runsJobs:
		r.reason = "it is no longer a member that runs jobs"
	case p.cancelled:
		r.state = jobv1.State_STATE_CANCELLED
		r.reason = "the job was cancelled before its turn"
	case p.lostEnd:
		r.reason = "the job was stopped before its turn"
	case p.Expired(p.now):
		r.reason = "the job expired before its turn"
	case !t.wanted:
		r.reason = "it no longer matches"
	case p.late:
		r.reason = "it missed this run"
	default:
		r.state = jobv1.State_STATE_QUEUED
		if t.offline && t.polled != nil {
			r.reason = "its poller is offline"
		} else if t.offline {
			r.reason = "it is offline"
		}
	}
	return r, true
}

// withKeyRefusal shows a waiting run as denied if the keys on its machine will keep it from starting.
// The job goes on waiting, so that a grant that names the machine can still allow the run.
func (p *progress) withKeyRefusal(r row) row {
	members := p.mesh.members
	isWaiting := r.state == jobv1.State_STATE_QUEUED || r.state == jobv1.State_STATE_SCHEDULED
	if !isWaiting || !p.inForce() || r.polled != nil {
		return r
	}

	reason := members.KeyRefusal(p.author.Name, r.ID, p.GetUser())
	// A machine that already has the job, and whose version of warren ignores the keys, will run it
	// all the same.
	if reason != "" && (r.entry == nil || !members.IgnoresKeys(r.ID)) {
		r.state = jobv1.State_STATE_DENIED
		r.reason = reason
	}
	return r
}

// targetMachines returns the machines and devices that are the job's targets, kept ones included.
func (p *progress) targetMachines() []*machine {
	machines := make([]*machine, 0, len(p.targets)+len(p.kept))
	for _, t := range p.targets {
		machines = append(machines, t.machine)
	}
	for id, target := range p.kept {
		machines = append(machines, p.mesh.targetByID(id, target.Polled))
	}
	return machines
}

// buildStatus returns the fields of a job that are not in its manifest, such as state and counts,
// and the rows of its targets.
func (p *progress) buildStatus() (*jobv1.Job, []row) {
	status := &jobv1.Job{Summary: p.summary, Counts: map[string]uint32{}, Targets: uint32(len(p.targets))}
	var rows []row
	states := make([]rollout.Machine, len(p.targets))
	counts := map[jobv1.State]int{}
	offline := 0
	asleep := 0

	// Build and count the rows. The status counts the states that are shown, and counts has the
	// states without key refusals, from which the job's own state is derived.
	for i, t := range p.targets {
		states[i] = t.rolloutState()
		if r, ok := p.buildRow(t); ok {
			shown := p.withKeyRefusal(r)
			rows = append(rows, shown)
			status.Counts[job.Word(shown.state)]++
			counts[r.state]++
			if !job.Over(r.state) && t.offline {
				offline++
			}
			if states[i].Asleep {
				asleep++
			}
		}
	}

	decision := rollout.Decide(p.GetTerms().GetRollout(), states, p.now)
	status.Ring = uint32(decision.Ring)
	status.Rings = uint32(decision.Rings)
	if p.stopped && decision.Stopped == "" {
		decision.Stopped = stoppedEarlier
	}

	status.State, status.Reason = p.overallState(counts, offline, decision)
	// A job whose only running commands wait for sleeping devices is shown as waiting.
	allRunsSleep := asleep > 0 && asleep == counts[jobv1.State_STATE_RUNNING]
	isRolloutIdle := len(decision.Start) == 0 && decision.Stopped == ""
	if status.GetState() == jobv1.JobState_JOB_STATE_RUNNING && allRunsSleep && isRolloutIdle {
		status.State = jobv1.JobState_JOB_STATE_WAITING
		status.Reason = fmt.Sprintf("%d of its devices cannot take the command now, as when they sleep", asleep)
	}
	p.explainCrisis(status, counts[jobv1.State_STATE_RUNNING] > 0)
	rows = append(rows, p.addKept(status)...)

	next := p.nextDue()
	if p.inForce() && !decision.Wake.IsZero() {
		next = decision.Wake
	}
	if !next.IsZero() && !Ended(status.GetState()) {
		status.Next = next.UnixMilli()
	}
	return status, rows
}

// stoppedEarlier is the reason of a stopped roll-out whose failed runs have since reported success.
const stoppedEarlier = "the job was stopped by machines that did not report in time"

// Ended reports whether a job in state s starts no more runs.
func Ended(s jobv1.JobState) bool { return s >= jobv1.JobState_JOB_STATE_DONE }

// Orphaned is the reason of a job that has stopped only because its author is gone.
const Orphaned = "its author is no longer a technician"

// overallState derives the job's state, and the reason for it, from the counts of its rows. offline
// is the number of unfinished rows whose machines are offline. The first case that fits wins.
func (p *progress) overallState(counts map[jobv1.State]int, offline int, decision rollout.Decision) (jobv1.JobState, string) {
	lasting := job.Lasting(p.Manifest)
	running := counts[jobv1.State_STATE_RUNNING]
	unfinished := running + counts[jobv1.State_STATE_SCHEDULED] + counts[jobv1.State_STATE_QUEUED]
	endedOn := p.countEndedOn()
	hasEndedOnAll := endedOn > 0 && endedOn == len(p.targets)
	awaitsSchedule := counts[jobv1.State_STATE_SCHEDULED] > 0 && offline < unfinished

	switch {
	case p.cancelled:
		return jobv1.JobState_JOB_STATE_CANCELLED, p.cancellationReason()
	case !lasting && counts[jobv1.State_STATE_DONE] == len(p.targets):
		return jobv1.JobState_JOB_STATE_DONE, ""
	case running > 0:
		return jobv1.JobState_JOB_STATE_RUNNING, decision.Stopped
	case p.lostEnd, hasEndedOnAll && p.SelfTimed() && p.GetScope() == nil:
		return jobv1.JobState_JOB_STATE_STOPPED, LostEnd
	case decision.Stopped != "" && !p.needsSubmitPerRun():
		return jobv1.JobState_JOB_STATE_STOPPED, decision.Stopped
	case p.Expired(p.now) && (lasting || counts[jobv1.State_STATE_SKIPPED] > 0):
		return jobv1.JobState_JOB_STATE_EXPIRED, ""
	case !lasting && unfinished == 0:
		return jobv1.JobState_JOB_STATE_FAILED, ""
	case errors.Is(p.signatureErr, job.ErrNeedsSecond):
		return jobv1.JobState_JOB_STATE_NEEDS_APPROVAL, p.signatureErr.Error()
	case p.signatureErr != nil:
		return jobv1.JobState_JOB_STATE_STOPPED, Orphaned
	case !decision.Wake.IsZero():
		return jobv1.JobState_JOB_STATE_WAITING, "it pauses between two rings"
	case p.match.err != nil:
		return jobv1.JobState_JOB_STATE_ACTIVE, "its search cannot be evaluated: " + p.match.err.Error()
	case lasting && endedOn > 0:
		return jobv1.JobState_JOB_STATE_ACTIVE, "some of its machines say that " + LostEnd
	case lasting && decision.Stopped != "":
		return jobv1.JobState_JOB_STATE_ACTIVE, "its last run was stopped: " + decision.Stopped
	case lasting:
		return jobv1.JobState_JOB_STATE_ACTIVE, ""
	case p.due.After(p.now) || awaitsSchedule:
		return jobv1.JobState_JOB_STATE_WAITING, "its time has not come"
	case offline == unfinished && len(p.polled) == len(p.targets):
		return jobv1.JobState_JOB_STATE_WAITING, fmt.Sprintf("the poller of %d of its devices is offline", offline)
	case offline == 1 && unfinished == 1:
		return jobv1.JobState_JOB_STATE_WAITING, "1 machine is offline"
	case offline == unfinished:
		return jobv1.JobState_JOB_STATE_WAITING, fmt.Sprintf("%d machines are offline", offline)
	case p.mesh.roster.GetLeader() == "":
		return jobv1.JobState_JOB_STATE_WAITING, "no controller leads at the moment"
	}
	return jobv1.JobState_JOB_STATE_RUNNING, ""
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
