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

// lateAfter is how long a run of a recurring job may be left lying before the machines
// that do not have it yet wait for the next.
const lateAfter = 15 * time.Minute

// progress is how far one job is at one moment.
type progress struct {
	*held
	world *world
	now   time.Time
	// all has the results of every version, also of machines that are no targets.
	all     map[identity.NodeID][]*results.Entry
	targets []target // in the order of the roll-out
	// run is the one to hand out, and due when it may start. early says that a job's
	// first run has not come yet, and late that this one is missed.
	run         uint64
	due         time.Time
	early, late bool
	stopped     bool
	author      job.Technician
	// unsigned is why machines would refuse the job's signatures.
	unsigned error
	match    match
	// lostEnd tells that a machine has proved this version to be cancelled or replaced.
	lostEnd bool
}

// target is one machine of a job.
type target struct {
	*machine
	// runs are of this version, newest first; entry is the one of the run to hand out.
	runs  []*results.Entry
	entry *results.Entry
	// wanted is false for a machine that is no member or no longer matches.
	wanted bool
	// heldUntil is the end of the crisis that keeps the job from it, in Unix milliseconds; 0 for none.
	heldUntil int64
}

// progress works out how far a job is. Only the leader has offered, which is memory.offered.
func (d *Dispatcher) progress(ctx context.Context, h *held, w *world, now time.Time, offered map[string]*jobv1.Polled) *progress {
	p := &progress{held: h, world: w, now: now, all: d.cfg.Results.Of(results.Job{ID: h.ID})}
	p.author, p.unsigned = w.members.Author(h.Header)
	end := h.lostEndKey()
	p.lostEnd = !h.cancelled && findEntry(p.all[end.Node], end) != nil
	p.findRun()
	scope := h.GetScope()
	if p.searches() && p.inForce() {
		p.match = d.matching(ctx, h, w, now)
	}
	p.targets = make([]target, 0, len(h.targets))
	for _, id := range h.targets {
		m := p.machine(id)
		p.targets = append(p.targets, p.target(m, m.runsJobs && !h.hasLeft(m)))
	}
	if scope.GetAgentless() {
		p.addDevices(offered)
	}
	for i := 0; scope != nil && !scope.GetAgentless() && i < len(w.order); i++ {
		m := w.order[i]
		t := p.target(m, p.inForce() && m.In(scope) && (scope.GetFilter() == "" || p.match.nodes[m.ID]))
		if t.wanted || t.took() || !p.inForce() && len(t.runs) > 0 {
			p.targets = append(p.targets, t)
		}
	}
	p.holdBack()
	running := false
	idleSince := p.due
	for _, t := range p.targets {
		if e := t.entry; e != nil {
			p.stopped = p.stopped || e.Finding == jobv1.Finding_FINDING_STOPPED
			running = running || !job.Over(e.State)
			idleSince = later(idleSince, time.UnixMilli(e.Time).Add(time.Duration(h.GetTerms().GetRollout().GetPauseSeconds())*time.Second))
		}
	}
	p.late = h.numbered() && !h.waits() && !p.early && !running && now.Sub(idleSince) > lateAfter
	return p
}

// machine also knows the devices without an agent that are or were targets.
func (p *progress) machine(id identity.NodeID) *machine {
	if runs := p.all[id]; p.polled[id] == nil && len(runs) > 0 {
		return p.world.target(id, runs[0].Polled)
	}
	return p.world.target(id, p.polled[id])
}

// searches tells whether the job's targets follow from a search.
func (p *progress) searches() bool {
	return p.GetScope().GetFilter() != "" || p.GetScope().GetAgentless()
}

func (p *progress) inForce() bool { return !p.cancelled && !p.lostEnd && !p.Expired(p.now) }

func (p *progress) findRun() {
	if !p.numbered() {
		p.due = p.Schedule.Start(0, p.since.In(p.zone))
		return
	}
	end := p.now
	if p.Expired(end) {
		end = time.UnixMilli(p.GetExpires())
	}
	if p.cancelled && p.doc.Cancellation.Time.Before(end) {
		end = p.doc.Cancellation.Time
	}
	p.run = p.Schedule.Latest(job.Minute(p.since.In(p.zone)), job.Minute(end.In(p.zone)))
	if p.early = p.run == 0; !p.early {
		p.due = p.Schedule.Start(p.run, job.When(p.run, p.zone))
	}
}

// next is when the job is due next; zero where it is not, or only an alert tells.
func (p *progress) next() time.Time {
	switch {
	case !p.inForce() || p.remediates():
	case p.Schedule.Recurs():
		if run := p.Schedule.Next(job.Minute(p.now.In(p.zone))); run != 0 {
			return p.Schedule.Start(run, p.now.In(p.zone))
		}
	case p.due.After(p.now):
		return p.due
	}
	return time.Time{}
}

func (p *progress) target(m *machine, wanted bool) target {
	// A result that is much older than the job is of a forgotten one with its ID.
	oldest := earlier(p.doc.Job.Time, p.now).Add(-7 * 24 * time.Hour).UnixMilli()
	other := func(e *results.Entry) bool { return e.Version != p.GetVersion() || e.Time < oldest }
	t := target{machine: m, runs: p.all[m.ID], wanted: wanted}
	if slices.ContainsFunc(t.runs, other) {
		t.runs = slices.DeleteFunc(slices.Clone(t.runs), other)
	}
	if i := slices.IndexFunc(t.runs, func(e *results.Entry) bool { return e.Run == p.run }); i >= 0 {
		t.entry = t.runs[i]
	}
	return t
}

// took tells whether the machine has the job, or has run it.
func (t target) took() bool {
	if t.entry == nil {
		return len(t.runs) > 0
	}
	return t.entry.State <= jobv1.State_STATE_FAILED
}

func (p *progress) key(t target, run uint64) results.Key {
	return results.Key{Job: p.ID, Node: t.ID, Run: run, Version: p.GetVersion()}
}

// turn is a target as the roll-out sees it.
func (t target) turn() rollout.Machine {
	switch {
	case t.awaitsCrisis():
		return rollout.Machine{State: jobv1.State_STATE_QUEUED, Tier: t.tier}
	case t.entry != nil && (t.runsJobs || job.Over(t.entry.State)):
		return rollout.Machine{State: t.entry.State, Online: t.online, Asleep: t.entry.Asleep, Ended: time.UnixMilli(t.entry.Time), Tier: t.tier}
	case !t.wanted:
		return rollout.Machine{State: jobv1.State_STATE_DENIED}
	}
	return rollout.Machine{State: jobv1.State_STATE_QUEUED, Online: t.online, Tier: t.tier}
}

// row is a target as people see it: a stored result, or a state with its reason.
type row struct {
	*machine
	entry  *results.Entry
	state  jobv1.State
	reason string
}

// row is false for a machine on which no alert has started a remediation.
func (p *progress) row(t target) (row, bool) {
	e := t.entry
	switch {
	case len(t.runs) == 0 && p.remediates():
		return row{}, false
	case len(t.runs) == 0:
	case p.cancelled && e != nil && !job.Over(e.State) && job.Over(t.runs[0].State): // it may start another
	case p.remediates(), p.SelfTimed() && (e == nil || e.State == jobv1.State_STATE_SCHEDULED || p.cancelled && e.State == jobv1.State_STATE_CANCELLED):
		e = t.runs[0]
	}
	r := row{machine: t.machine, state: jobv1.State_STATE_SKIPPED}
	switch {
	case p.hasLeft(t.machine) && (e == nil || e.State == jobv1.State_STATE_SCHEDULED || e.Finding == jobv1.Finding_FINDING_WITHDRAWN):
		r.reason = job.ErrLeftCustomer.Error()
	case t.awaitsCrisis():
		r.state = jobv1.State_STATE_QUEUED
		r.reason = job.HeldBack
	case e != nil && e.Finding == jobv1.Finding_FINDING_WITHDRAWN && t.wanted && p.inForce():
		r.state = jobv1.State_STATE_QUEUED
	case e != nil && (job.Over(e.State) || t.runsJobs && (e.State == jobv1.State_STATE_RUNNING || !p.Expired(p.now))):
		r.entry = e
		r.state = e.State
		if p.cancelled && !job.Over(e.State) {
			r.reason = "it has not confirmed the cancellation yet"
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

// machines returns the machines and devices that are the job's targets.
func (p *progress) machines() []*machine {
	machines := make([]*machine, len(p.targets))
	for i, t := range p.targets {
		machines[i] = t.machine
	}
	return machines
}

// status gives what the manifest does not say of a job, and its rows.
func (p *progress) status() (*jobv1.Job, []row) {
	out := &jobv1.Job{Summary: p.summary, Counts: map[string]uint32{}, Targets: uint32(len(p.targets))}
	var rows []row
	turns := make([]rollout.Machine, len(p.targets))
	counts := map[jobv1.State]int{}
	offline := 0
	asleep := 0
	for i, t := range p.targets {
		turns[i] = t.turn()
		if r, ok := p.row(t); ok {
			rows = append(rows, r)
			counts[r.state]++
			if !job.Over(r.state) && t.offline {
				offline++
			}
			if turns[i].Asleep {
				asleep++
			}
		}
	}
	for state, n := range counts {
		out.Counts[job.Word(state)] = uint32(n)
	}
	d := rollout.Decide(p.GetTerms().GetRollout(), turns, p.now)
	out.Ring = uint32(d.Ring)
	out.Rings = uint32(d.Rings)
	if p.stopped && d.Stopped == "" {
		d.Stopped = stoppedEarlier
	}
	out.State, out.Reason = p.state(counts, offline, d)
	if out.GetState() == jobv1.JobState_JOB_STATE_RUNNING && asleep > 0 && asleep == counts[jobv1.State_STATE_RUNNING] && len(d.Start) == 0 && d.Stopped == "" {
		out.State = jobv1.JobState_JOB_STATE_WAITING
		out.Reason = fmt.Sprintf("%d of its devices cannot take the command now, as when they sleep", asleep)
	}
	p.explainCrisis(out, counts[jobv1.State_STATE_RUNNING] > 0)
	next := p.next()
	if p.inForce() && !d.Wake.IsZero() {
		next = d.Wake
	}
	if !next.IsZero() && !Ended(out.GetState()) {
		out.Next = next.UnixMilli()
	}
	return out, rows
}

// stoppedEarlier is for a roll-out whose failures have turned out well since.
const stoppedEarlier = "the job was stopped by machines that did not report in time"

// Ended tells whether a job in that state starts nothing any more.
func Ended(s jobv1.JobState) bool { return s >= jobv1.JobState_JOB_STATE_DONE }

// Orphaned is the reason of a job that has stopped only because its author is gone.
const Orphaned = "its author is no longer a technician"

func (p *progress) state(counts map[jobv1.State]int, offline int, d rollout.Decision) (jobv1.JobState, string) {
	lasting := job.Lasting(p.Manifest)
	running := counts[jobv1.State_STATE_RUNNING]
	open := running + counts[jobv1.State_STATE_SCHEDULED] + counts[jobv1.State_STATE_QUEUED]
	endedOn := p.countEndedOn()
	switch {
	case !lasting && counts[jobv1.State_STATE_DONE] == len(p.targets):
		return jobv1.JobState_JOB_STATE_DONE, ""
	case p.cancelled:
		return jobv1.JobState_JOB_STATE_CANCELLED, p.doc.Cancellation.Author + " cancelled it"
	case running > 0:
		return jobv1.JobState_JOB_STATE_RUNNING, d.Stopped
	case p.lostEnd, endedOn > 0 && endedOn == len(p.targets) && p.SelfTimed() && p.GetScope() == nil:
		return jobv1.JobState_JOB_STATE_STOPPED, LostEnd
	case d.Stopped != "" && !p.numbered():
		return jobv1.JobState_JOB_STATE_STOPPED, d.Stopped
	case p.Expired(p.now) && (lasting || counts[jobv1.State_STATE_SKIPPED] > 0):
		return jobv1.JobState_JOB_STATE_EXPIRED, ""
	case !lasting && open == 0:
		return jobv1.JobState_JOB_STATE_FAILED, ""
	case errors.Is(p.unsigned, job.ErrNeedsSecond):
		return jobv1.JobState_JOB_STATE_NEEDS_APPROVAL, p.unsigned.Error()
	case p.unsigned != nil:
		return jobv1.JobState_JOB_STATE_STOPPED, Orphaned
	case !d.Wake.IsZero():
		return jobv1.JobState_JOB_STATE_WAITING, "it pauses between two rings"
	case p.match.err != nil:
		return jobv1.JobState_JOB_STATE_ACTIVE, "its search cannot be evaluated: " + p.match.err.Error()
	case lasting && endedOn > 0:
		return jobv1.JobState_JOB_STATE_ACTIVE, "some of its machines say that " + LostEnd
	case lasting && d.Stopped != "":
		return jobv1.JobState_JOB_STATE_ACTIVE, "its last run was stopped: " + d.Stopped
	case lasting:
		return jobv1.JobState_JOB_STATE_ACTIVE, ""
	case p.due.After(p.now) || counts[jobv1.State_STATE_SCHEDULED] > 0 && offline < open:
		return jobv1.JobState_JOB_STATE_WAITING, "its time has not come"
	case offline == open && len(p.polled) == len(p.targets):
		return jobv1.JobState_JOB_STATE_WAITING, fmt.Sprintf("the poller of %d of its devices is offline", offline)
	case offline == 1 && open == 1:
		return jobv1.JobState_JOB_STATE_WAITING, "1 machine is offline"
	case offline == open:
		return jobv1.JobState_JOB_STATE_WAITING, fmt.Sprintf("%d machines are offline", offline)
	case p.world.roster.GetLeader() == "":
		return jobv1.JobState_JOB_STATE_WAITING, "no controller leads at the moment"
	}
	return jobv1.JobState_JOB_STATE_RUNNING, ""
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
