package dispatch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/fleet/job/rollout"
	"warren/mesh/identity"
)

// This file has the leading controller's decisions about one job. A self-timed job is handed to
// each machine once, as run 0, and the machine starts its runs by its own clock. A staged job is
// rolled out run by run, in rings of machines. A remediation runs when an alert fires. A user
// cancels a job for good, whereas the leader withdraws it from a machine and may hand it out again.
// A finding marks a result as the leader's own conclusion, rather than the machine's report.

const (
	// catchUp is how long a new leader waits for the other controllers' results before it advances
	// a staged job, and for machines to list their jobs before it hands out an earlier leader's
	// job.
	catchUp = 2 * time.Second
	// offlineTimeout is how long a machine may be silent or unreachable before it counts as
	// offline. A new leader also waits this long before it declares any run overdue.
	offlineTimeout = time.Minute
	// grace is added to a run's timeout, and to the time at which it is due.
	grace = 2 * time.Minute
	// goneAfter is how long a machine may be offline in the middle of a run, as for a
	// reboot.
	goneAfter = 15 * time.Minute
	// A refused job is offered again after firstRetry. The delay quadruples each time, up to
	// maxRetry.
	firstRetry, maxRetry = 2 * time.Second, 6 * time.Hour
)

// jobPass is one evaluation of one job by the leader. It compares the job's progress with the
// desired state, and queues the necessary calls to machines and notes for the results store.
type jobPass struct {
	leader *leader
	*progress
	mem *jobMemory
}

// advanceJob ends the versions that must not run, checks for overdue runs, and starts the next
// runs.
func (p jobPass) advanceJob() {
	p.spreadCancellation()

	// After a restore, machines may have later versions than the controllers. If this version is
	// proved to have ended too, all versions are withdrawn.
	unknownFrom := p.GetVersion() + 1
	if p.lostEnd {
		unknownFrom = 0
	}
	p.leader.withdrawUnknown(p.resultsByNode, unknownFrom, p.mem, p.now)

	for _, t := range p.targets {
		for _, e := range t.runs {
			if t.runsJobs && !job.Over(e.State) {
				p.checkOverdue(t, e)
			}
		}
	}
	if !p.inForce() {
		return
	}

	// Keep the job open, so that it is evaluated again when the machines change, if it never
	// finishes or if its signatures are not accepted yet.
	p.mem.keepOpen = p.mem.keepOpen || job.Lasting(p.Manifest) || p.signatureErr != nil
	if p.usesSearch() {
		p.mem.wakeBy(p.match.until)
		if p.match.nodes == nil { // no search for its targets has succeeded yet
			return
		}
	}

	// Stay open for targets that may get the job later, and withdraw it from those that must not
	// have it.
	for _, t := range p.targets {
		mayHaveJustJoined := !t.runsJobs && t.current == nil
		p.mem.keepOpen = p.mem.keepOpen || mayHaveJustJoined
		p.mem.keepOpen = p.mem.keepOpen || t.isHeldByCrisis()
		if p.shouldWithdraw(t) {
			p.leader.endJobOn(&call{kind: withdraw, Key: t.current.Key, stored: p.storedJob, priorResult: t.current}, t.machine, p.mem, p.now)
		}
	}
	p.withdrawEarlier()

	switch {
	case p.signatureErr != nil:
		return // machines would refuse the job, as when it awaits approval
	case p.isRemediation():
		p.startRemediations()
	// Hand nothing out in the first moments of a term, if the job is staged or older than the term;
	// see catchUp.
	case (p.Staged() || p.effectiveSince.Before(p.leader.termStart)) && p.now.Before(p.leader.termStart.Add(catchUp)):
		p.mem.wakeBy(p.leader.termStart.Add(catchUp))
	default:
		p.advanceRollout()
	}
}

// shouldWithdraw reports whether a machine has to give up a run that it has scheduled. If it got
// the job before the approval, it is then handed the job again. If it is in a crisis, it gets the
// job again afterwards.
func (p jobPass) shouldWithdraw(t target) bool {
	e := t.current
	if e == nil || e.State != jobv1.State_STATE_SCHEDULED || !t.runsJobs {
		return false
	}

	lacksApproval := p.approved && e.Time < p.effectiveSince.UnixMilli()
	return !t.wanted || t.crisisUntil != 0 || lacksApproval
}

// withdrawEarlier withdraws earlier versions from machines that are not targets of this version.
func (p jobPass) withdrawEarlier() {
	if p.GetVersion() == 1 {
		return
	}

	getsThisVersion := map[identity.NodeID]bool{}
	for _, t := range p.targets {
		getsThisVersion[t.ID] = t.wanted || t.hasAccepted()
	}

	for node, runs := range p.resultsByNode {
		i := slices.IndexFunc(runs, func(e *results.Entry) bool {
			return e.Version < p.GetVersion() && (e.State == jobv1.State_STATE_SCHEDULED || e.Asleep)
		})
		if m := p.findMachine(node); i >= 0 && m.runsJobs && !getsThisVersion[node] {
			p.leader.endJobOn(&call{kind: withdraw, Key: runs[i].Key, stored: p.storedJob, priorResult: runs[i]}, m, p.mem, p.now)
		}
	}
}

// endJobOn queues a cancellation or withdrawal for a machine, unless it need not be repeated yet.
func (l *leader) endJobOn(c *call, m *machine, mem *jobMemory, now time.Time) {
	switch until := mem.noResendUntil[m.ID]; {
	case now.Before(until) && until.Sub(now) <= refusalRetry:
		mem.wakeBy(until) // too soon to repeat
	case now.Before(until) && c.kind == cancel && c.priorResult == nil: // the machine has confirmed, and no result contradicts it
	case l.canCallNow(m, mem, now):
		c.polled = m.polled
		l.enqueueCall(c, mem)
	}
}

// spreadCancellation sends the cancellation to each machine that may still have a cancelled
// version.
func (p jobPass) spreadCancellation() {
	if p.cancellation == nil {
		return
	}
	p.noteUnanswered()

	// A machine may hold a cancelled version if its run is unfinished, or if the leader has only
	// concluded the run's end from the machine's silence.
	holds := func(e *results.Entry) bool {
		return e.Version <= p.cancelledUpTo && (!job.Over(e.State) || e.Finding == jobv1.Finding_FINDING_SILENT)
	}
	// Between two runs, a machine would still accept the next run from any controller.
	betweenRuns := p.cancelled && (p.isRemediation() || p.needsSubmitPerRun())
	// A user who cancels a job a second time distrusts the results.
	repeated := p.cancelled && p.doc.Cancellation.Revision > 1
	cancelEverywhere := betweenRuns || repeated
	for node, runs := range p.resultsByNode {
		t := p.newTarget(p.findMachine(node), asUnwanted)
		p.settleDoubts(t.machine, runs)
		if cancelEverywhere || slices.ContainsFunc(runs, holds) || p.keepsCancelled(t) {
			p.cancelOn(t)
		}
	}

	if !p.cancelled || !p.SelfTimed() {
		return
	}
	// Only the leader records the hand-over of a self-timed job, and it may have died before doing
	// so. Also, a machine that refuses the job now may have accepted it earlier.
	others := p.targets
	if scope := p.GetScope(); scope != nil {
		others = nil
		for _, m := range p.mesh.order {
			if m.In(scope) {
				others = append(others, p.newTarget(m, asUnwanted))
			}
		}
	}
	for _, t := range others {
		if t.current == nil || t.current.State == jobv1.State_STATE_DENIED {
			p.cancelOn(t)
		}
	}
}

// keepsCancelled reports whether the results show that a machine still has a cancelled self-timed
// job, or has it again.
func (p jobPass) keepsCancelled(t target) bool {
	if !p.cancelled || !p.SelfTimed() || t.current == nil {
		return false
	}
	return !job.Over(t.current.State) || ranAfter(t.runs[0], t.current)
}

func (p jobPass) cancelOn(t target) {
	if job.InDeviceSet(t.polled) { // one call cancels the job for all devices of the poller
		t = target{machine: p.mesh.machineByID(job.PollerOf(t.polled))}
	}

	c := &call{kind: cancel, Key: p.resultKey(t, 0), stored: p.storedJob}
	if p.keepsCancelled(t) {
		c.priorResult = t.current // the machine does not report the end of this entry itself
	}
	if t.runsJobs {
		p.leader.endJobOn(c, t.machine, p.mem, p.now)
	}
}

// checkOverdue records a run as failed or offline if its machine has accepted it but does not
// report in time. If possible, it first asks the machine for the run's state.
func (p jobPass) checkOverdue(t target, e *results.Entry) {
	// Submitting a run again starts nothing, and returns its state.
	isJobOffered := p.inForce() && p.signatureErr == nil && !p.isRemediation()
	isTargetEligible := t.wanted && (t.crisisUntil == 0 || e.State == jobv1.State_STATE_RUNNING)
	canResubmit := e == t.current && isJobOffered && isTargetEligible
	queryState := func() bool {
		if !canResubmit || p.mem.queried[e] || !p.leader.canCallNow(t.machine, p.mem, p.now) {
			return false
		}
		p.leader.enqueueCall(&call{kind: submit, Key: e.Key, stored: p.storedJob, priorResult: e, polled: t.polled, isStatusQuery: true}, p.mem)
		return true
	}

	reported := time.UnixMilli(e.Time)
	running := e.State == jobv1.State_STATE_RUNNING
	// A run that has not started is watched only while it can be submitted again. A self-timed
	// job's hand-over stays scheduled, so it has no deadline.
	if !running && !canResubmit {
		return
	}
	if !running && p.SelfTimed() {
		p.offerAgain(t)
		return
	}

	// A scheduled run has to start by the deadline, and a running one has to end by it.
	deadline := laterOf(reported, time.UnixMilli(e.Due)).Add(grace)
	reason := "it did not report the end of the run within its timeout"
	if running {
		deadline = reported.Add(p.Longest(p.undoAfter) + time.Duration(p.GetTerms().GetRetrySeconds())*time.Second + grace)
		if gone := laterOf(reported, t.stateSince).Add(goneAfter); t.offline && gone.Before(deadline) {
			deadline = gone
			reason = fmt.Sprintf("%s went offline during the run and was not back within %d minutes", t.reasonSubject(), goneAfter/time.Minute)
		}
	}
	deadline = laterOf(deadline, p.leader.termStart.Add(offlineTimeout))

	// Once the deadline has passed, first wait for a call that is under way, or ask for the run's
	// state. If that does not help, a running run has failed. A scheduled run counts as missed,
	// unless the job waits for offline machines and has no stages that this would hold up.
	switch {
	case p.now.Before(deadline):
		p.mem.wakeBy(deadline)
	case p.leader.pending[jobOnNode{p.ID, t.ID}] || queryState():
		p.mem.keepOpen = true
	case running:
		p.leader.addNote(e.Key, e, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
			State: jobv1.State_STATE_FAILED, Attempt: e.Attempt, Alert: e.Alert, Reason: reason, Hint: t.silenceHint(), Polled: t.polled,
		})
	case p.waitsForOffline() && !p.Staged():
		p.mem.keepOpen = true
	default:
		p.leader.addNote(e.Key, e, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
			State: jobv1.State_STATE_OFFLINE, Reason: "it has the job, but was offline when that was due", Hint: t.silenceHint(), Polled: t.polled,
		})
	}
}

// offerAgain offers a self-timed job to a machine that should already have it, once in each term
// and whenever the machine has been offline. Nothing else would show that the machine has lost the
// job.
func (p jobPass) offerAgain(t target) {
	lastKnownToHave := laterOf(time.UnixMilli(t.current.Time), p.mem.renewed[t.ID])
	if lastKnownToHave.Before(laterOf(p.leader.termStart, t.stateSince)) && p.mayRun(t.ID) && p.leader.canCallNow(t.machine, p.mem, p.now) {
		p.leader.enqueueCall(&call{kind: submit, Key: t.current.Key, stored: p.storedJob, priorResult: t.current, isRenewal: true}, p.mem)
	}
}

// advanceRollout hands the current run to the machines whose turn it is.
func (p jobPass) advanceRollout() {
	if p.needsSubmitPerRun() {
		if next := p.Schedule.Next(job.Minute(p.now.In(p.zone))); next != 0 {
			p.mem.wakeBy(laterOf(job.When(next, p.zone), p.now.Add(rosterPollInterval))) // job.When can be in the past when clocks go back
		}
	}

	p.mem.stopped = false
	if p.early || p.late { // the first run is not due yet, or the current run was missed
		return
	}

	states := make([]rollout.Machine, len(p.targets))
	for i, t := range p.targets {
		states[i] = p.leaderRolloutState(t)
		states[i].Node = t.ID
		states[i].Poller = job.PollerOf(t.polled)
	}
	decision := rollout.Decide(p.GetTerms().GetRollout(), states, p.now)

	p.mem.stopped = p.stopped || decision.Stopped != ""
	// After a stop, the machines that are still queued are recorded as skipped.
	if p.mem.stopped {
		for i, t := range p.targets {
			if states[i].State == jobv1.State_STATE_QUEUED && t.current == nil {
				p.noteFinding(t, jobv1.Finding_FINDING_STOPPED, &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: cmp.Or(decision.Stopped, stoppedEarlier)})
			}
		}
		p.withdrawSleepingRuns()
		return
	}

	for _, i := range decision.Start {
		states[i].State = jobv1.State_STATE_RUNNING
		p.startRun(p.targets[i], &call{Key: p.resultKey(p.targets[i], p.run), priorResult: p.targets[i].current})
	}
	if !decision.Wake.IsZero() {
		p.mem.wakeBy(decision.Wake)
	}

	// Offline machines are given up only after all other machines have had their turn.
	if p.waitsForOffline() || slices.ContainsFunc(states, func(m rollout.Machine) bool { return m.State == jobv1.State_STATE_QUEUED && m.Online }) {
		return
	}
	for i, t := range p.targets {
		if states[i].State != jobv1.State_STATE_QUEUED || t.current != nil || t.crisisUntil != 0 {
			continue
		}
		if at := laterOf(p.due, p.offlineFrom(t)); p.now.Before(at) {
			p.mem.wakeBy(at)
		} else {
			p.noteFinding(t, jobv1.Finding_FINDING_OFFLINE, &jobv1.Result{
				State: jobv1.State_STATE_OFFLINE, Reason: t.reasonSubject() + " was offline when the job was due", Hint: "warren job again " + p.ID.Short() + " --failed",
			})
		}
	}
}

// offlineFrom returns the time from which a machine that cannot be called counts as offline.
func (p jobPass) offlineFrom(t target) time.Time {
	switch q := p.leader.queues[queueKeyOf(t.ID, t.polled)]; {
	case t.offline:
		return p.now
	case t.online && q != nil:
		return q.failingSince.Add(offlineTimeout)
	}
	return laterOf(p.leader.termStart, p.effectiveSince).Add(offlineTimeout)
}

// noteFinding records the leader's own conclusion about the current run on a target.
func (p jobPass) noteFinding(t target, finding jobv1.Finding, r *jobv1.Result) {
	r.Polled = t.polled
	p.leader.addNote(p.resultKey(t, p.run), t.current, finding, r)
}

// reasonSubject returns the words by which a reason refers to the machine that runs the target's
// jobs.
func (t target) reasonSubject() string {
	if t.polled != nil {
		return "its poller"
	}
	return "it"
}

// silenceHint returns the command that shows why the target or its poller does not report.
func (t target) silenceHint() string {
	if t.polled != nil {
		return "warren sources"
	}
	return "warren ping " + t.name
}

// mayRun reports whether the policy lets the job's author run it on a target. It is always true for
// a device without an agent, whose poller decides.
func (p *progress) mayRun(node identity.NodeID) bool {
	return p.polled[node] != nil || p.GetScope().GetAgentless() || p.mesh.members.MayRun(p.author.Name, node, p.GetUser())
}

// startRun queues the submission of a run. If the policy forbids the run, it records the denial
// itself, which saves a call and a refusal in the audit log.
func (p jobPass) startRun(t target, c *call) {
	c.kind = submit
	c.stored = p.storedJob
	c.polled = t.polled
	if p.mayRun(t.ID) {
		p.leader.enqueueCall(c, p.mem)
		return
	}

	reason := p.mesh.members.KeyRefusal(p.author.Name, t.ID, p.GetUser())
	if reason == "" {
		reason = fmt.Sprintf("the policy does not let %s run jobs there as %s", p.author.Name, p.GetUser())
	}
	p.leader.addNote(c.Key, c.priorResult, jobv1.Finding_FINDING_REFUSED, &jobv1.Result{
		State: jobv1.State_STATE_DENIED, Alert: c.alert, Hint: "warren policy show", Reason: reason,
	})
}

// leaderRolloutState is target.rolloutState, adjusted for the retries and unconfirmed calls that
// only the leader knows of. It also repeats an unconfirmed submission, or gives it up.
func (p jobPass) leaderRolloutState(t target) rollout.Machine {
	state := t.rolloutState()
	key := p.resultKey(t, p.run)
	if p.shouldRetry(t) {
		state.State = jobv1.State_STATE_QUEUED
	}
	if state.State != jobv1.State_STATE_QUEUED {
		return state
	}

	p.mem.keepOpen = true
	state.Online = p.leader.canCallNow(t.machine, p.mem, p.now)
	since, isUnconfirmed := p.mem.unconfirmedSince[key]
	switch {
	case p.leader.pending[jobOnNode{p.ID, t.ID}]: // a call is under way, so wait for its response
	case !isUnconfirmed:
		state.Online = state.Online && t.crisisUntil == 0
		return state
	case p.now.Sub(since) >= goneAfter:
		delete(p.mem.unconfirmedSince, key)
		delete(p.mem.offered, t.textID)
		p.noteFinding(t, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
			State: jobv1.State_STATE_FAILED, Reason: "it was handed the job and has not been heard from since", Hint: t.silenceHint(),
		})
	case state.Online:
		p.leader.enqueueCall(&call{kind: submit, Key: key, stored: p.storedJob, priorResult: t.current, polled: t.polled}, p.mem)
	default:
		p.mem.wakeBy(since.Add(goneAfter))
	}

	// The machine may have the run, so it keeps its place in the ring.
	return rollout.Machine{State: jobv1.State_STATE_RUNNING}
}

// shouldRetry reports whether a machine that did not accept the run is offered it again now.
func (p jobPass) shouldRetry(t target) bool {
	e := t.current
	if e == nil || !t.wanted || t.crisisUntil != 0 {
		return false
	}
	// Only results that an earlier release has stored have FINDING_OLDER.
	wasAccepted := e.State <= jobv1.State_STATE_FAILED && e.Finding != jobv1.Finding_FINDING_OLDER
	if wasAccepted {
		return false
	}

	refusedAt := time.UnixMilli(e.Time)
	denied := e.State == jobv1.State_STATE_DENIED
	// The delay is firstRetry, quadrupled (shifted by two bits) for each refusal after the first.
	retryAt := refusedAt.Add(min(firstRetry<<(2*min(max(p.mem.refusals[t.ID]-1, 0), 8)), maxRetry))
	switch {
	case denied && !p.mayRun(t.ID):
		return false
	case e.Finding == jobv1.Finding_FINDING_WITHDRAWN, e.Finding == jobv1.Finding_FINDING_LOST,
		p.isAlwaysOffered() && (denied || e.Finding == jobv1.Finding_FINDING_OLDER):
		// These runs are offered again and again, with back-off.
		if t.online && t.stateSince.After(refusedAt) { // it may have been upgraded or fixed
			retryAt = p.now
		}
	case !denied || refusedAt.Before(t.stateSince) || laterOf(retryAt, p.now).Sub(laterOf(p.effectiveSince, t.stateSince)) > offlineTimeout:
		// A machine may lack the latest policy if the job is new, or if the machine has just come
		// online. So a denial is retried only within offlineTimeout of the later of those two
		// times, and only if it is not older than the machine's last change of presence. Any other
		// refusal is final.
		return false
	}

	if p.now.Before(retryAt) {
		p.mem.wakeBy(retryAt)
	}
	return !p.now.Before(retryAt)
}
