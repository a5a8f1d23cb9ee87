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

const (
	// catchUp is how long a new leader waits for the other controllers' results before
	// it moves a staged job on, and for the first surveys before it hands out an earlier leader's job.
	catchUp = 2 * time.Second
	// patience is how long a machine may be unheard of or out of reach before it counts
	// as offline, and how long a new leader waits before it finds any machine silent.
	patience = time.Minute
	// grace is added to a run's timeout, and to the time at which it is due.
	grace = 2 * time.Minute
	// goneAfter is how long a machine may be offline in the middle of a run, as for a
	// reboot.
	goneAfter = 15 * time.Minute
	// A refusal is tried again after firstRetry, and four times later each time.
	firstRetry, lastRetry = 2 * time.Second, 6 * time.Hour
)

// steering is the leader's look at one job.
type steering struct {
	l *leader
	*progress
	mem *memory
}

func (s steering) steer() {
	s.spreadCancellation()
	unknownFrom := s.GetVersion() + 1
	if s.lostEnd {
		unknownFrom = 0
	}
	s.l.withdrawUnknown(s.all, unknownFrom, s.mem, s.now)

	for _, t := range s.targets {
		for _, e := range t.runs {
			if t.runsJobs && !job.Over(e.State) {
				s.watch(t, e)
			}
		}
	}
	if !s.inForce() {
		return
	}
	s.mem.keep = s.mem.keep || job.Lasting(s.Manifest) || s.unsigned != nil
	if s.searches() {
		s.mem.await(s.match.until)
		if s.match.nodes == nil {
			return
		}
	}
	for _, t := range s.targets {
		s.mem.keep = s.mem.keep || !t.runsJobs && t.entry == nil // it may have joined this moment
		s.mem.keep = s.mem.keep || t.awaitsCrisis()
		// A machine that has the job without its approval is handed it anew, and in a crisis afterwards.
		if e := t.entry; e != nil && e.State == jobv1.State_STATE_SCHEDULED && t.runsJobs && (!t.wanted || t.heldUntil != 0 || s.approved && e.Time < s.since.UnixMilli()) {
			s.l.tell(&call{verb: withdraw, Key: t.entry.Key, of: s.held, seen: t.entry}, t.machine, s.mem, s.now)
		}
	}
	s.withdrawEarlier()
	switch {
	case s.unsigned != nil:
	case s.remediates():
		s.remediate()
	case (s.Staged() || s.since.Before(s.l.since)) && s.now.Before(s.l.since.Add(catchUp)):
		s.mem.await(s.l.since.Add(catchUp))
	default:
		s.roll()
	}
}

// withdrawEarlier withdraws earlier versions from the machines that this one is not for.
func (s steering) withdrawEarlier() {
	if s.GetVersion() == 1 {
		return
	}
	replaced := map[identity.NodeID]bool{}
	for _, t := range s.targets {
		replaced[t.ID] = t.wanted || t.took()
	}
	for node, runs := range s.all {
		i := slices.IndexFunc(runs, func(e *results.Entry) bool {
			return e.Version < s.GetVersion() && (e.State == jobv1.State_STATE_SCHEDULED || e.Asleep)
		})
		if m := s.machine(node); i >= 0 && m.runsJobs && !replaced[node] {
			s.l.tell(&call{verb: withdraw, Key: runs[i].Key, of: s.held, seen: runs[i]}, m, s.mem, s.now)
		}
	}
}

// tell makes a call that ends a job on a machine, unless that has been done.
func (l *leader) tell(c *call, m *machine, mem *memory, now time.Time) {
	switch until := mem.told[m.ID]; {
	case now.Before(until) && until.Sub(now) <= refusedAgain:
		mem.await(until)
	case now.Before(until) && c.verb == cancel && c.seen == nil: // it has confirmed, and no result says otherwise
	case l.reachable(m, mem, now):
		c.polled = m.polled
		l.enqueue(c, mem)
	}
}

// spreadCancellation tells each machine that may still have a cancelled version.
func (s steering) spreadCancellation() {
	if s.cancellation == nil {
		return
	}
	holds := func(e *results.Entry) bool {
		return e.Version <= s.cancelledUpTo && (!job.Over(e.State) || e.Finding == jobv1.Finding_FINDING_SILENT)
	}
	// Between two runs, a machine would still take the next from any controller.
	betweenRuns := s.cancelled && (s.remediates() || s.numbered())
	// Whoever cancels a job again doubts what the results say.
	repeated := s.cancelled && s.doc.Cancellation.Revision > 1
	for node, runs := range s.all {
		t := s.target(s.machine(node), false)
		if betweenRuns || repeated || slices.ContainsFunc(runs, holds) || s.keepsCancelled(t) {
			s.cancelOn(t)
		}
	}
	if !s.cancelled || !s.SelfTimed() {
		return
	}
	// Only the leader notes that it has handed such a job over, and it may have died first.
	// A machine that refuses it now may have taken it before.
	others := s.targets
	if scope := s.GetScope(); scope != nil {
		others = nil
		for _, m := range s.world.order {
			if m.In(scope) {
				others = append(others, s.target(m, false))
			}
		}
	}
	for _, t := range others {
		if t.entry == nil || t.entry.State == jobv1.State_STATE_DENIED {
			s.cancelOn(t)
		}
	}
}

// keepsCancelled tells whether the results show that a machine still has a cancelled self-timed
// job, or has it again.
func (s steering) keepsCancelled(t target) bool {
	return s.cancelled && s.SelfTimed() && t.entry != nil && (!job.Over(t.entry.State) || ranAfter(t.runs[0], t.entry))
}

func (s steering) cancelOn(t target) {
	if job.InDeviceSet(t.polled) { // one call ends all that a poller has of the job
		t = target{machine: s.world.machine(job.PollerOf(t.polled))}
	}
	c := &call{verb: cancel, Key: s.key(t, 0), of: s.held}
	if s.keepsCancelled(t) {
		c.seen = t.entry // whose end the machine does not report
	}
	if t.runsJobs {
		s.l.tell(c, t.machine, s.mem, s.now)
	}
}

// watch finds a machine silent that has taken a run and does not report in time. If it
// can, it asks first.
func (s steering) watch(t target, e *results.Entry) {
	handedOut := e == t.entry && s.inForce() && s.unsigned == nil && t.wanted && !s.remediates() && (t.heldUntil == 0 || e.State == jobv1.State_STATE_RUNNING)
	ask := func() bool {
		if !handedOut || s.mem.asked[e] || !s.l.reachable(t.machine, s.mem, s.now) {
			return false
		}
		s.l.enqueue(&call{verb: submit, Key: e.Key, of: s.held, seen: e, polled: t.polled, again: true}, s.mem)
		return true
	}
	reported := time.UnixMilli(e.Time)
	running := e.State == jobv1.State_STATE_RUNNING
	switch {
	case running:
	case !handedOut:
		return
	case s.SelfTimed():
		s.renew(t)
		return
	}
	deadline := later(reported, time.UnixMilli(e.Due)).Add(grace)
	why := "it did not report the end of the run within its timeout"
	if running {
		deadline = reported.Add(s.Longest(s.undoAfter) + time.Duration(s.GetTerms().GetRetrySeconds())*time.Second + grace)
		if gone := later(reported, t.since).Add(goneAfter); t.offline && gone.Before(deadline) {
			deadline, why = gone, fmt.Sprintf("%s went offline during the run and was not back within %d minutes", t.who(), goneAfter/time.Minute)
		}
	}
	switch deadline = later(deadline, s.l.since.Add(patience)); {
	case s.now.Before(deadline):
		s.mem.await(deadline)
	case s.l.pending[pair{s.ID, t.ID}] || ask():
		s.mem.keep = true
	case running:
		s.l.note(e.Key, e, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
			State: jobv1.State_STATE_FAILED, Attempt: e.Attempt, Alert: e.Alert, Reason: why, Hint: t.hint(), Polled: t.polled,
		})
	case s.waits() && !s.Staged():
		s.mem.keep = true
	default:
		s.l.note(e.Key, e, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
			State: jobv1.State_STATE_OFFLINE, Reason: "it has the job, but was offline when that was due", Hint: t.hint(), Polled: t.polled,
		})
	}
}

// renew offers a self-timed job to a machine that should have it, once in each term and
// whenever the machine has been away. Nothing else shows that it has lost the job.
func (s steering) renew(t target) {
	known := later(time.UnixMilli(t.entry.Time), s.mem.renewed[t.ID])
	if known.Before(later(s.l.since, t.since)) && s.mayRun(t.ID) && s.l.reachable(t.machine, s.mem, s.now) {
		s.l.enqueue(&call{verb: submit, Key: t.entry.Key, of: s.held, seen: t.entry, renews: true}, s.mem)
	}
}

// roll hands the run to the machines whose turn it is.
func (s steering) roll() {
	if s.numbered() {
		if next := s.Schedule.Next(job.Minute(s.now.In(s.zone))); next != 0 {
			s.mem.await(later(job.When(next, s.zone), s.now.Add(lookEvery))) // When is early where clocks go back
		}
	}
	s.mem.stopped = false
	if s.early || s.late {
		return
	}
	turns := make([]rollout.Machine, len(s.targets))
	for i, t := range s.targets {
		turns[i] = s.turnOf(t)
		turns[i].Node, turns[i].Poller = t.ID, job.PollerOf(t.polled)
	}
	d := rollout.Decide(s.GetTerms().GetRollout(), turns, s.now)
	if s.mem.stopped = s.stopped || d.Stopped != ""; s.mem.stopped {
		for i, t := range s.targets {
			if turns[i].State == jobv1.State_STATE_QUEUED && t.entry == nil {
				s.find(t, jobv1.Finding_FINDING_STOPPED, &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: cmp.Or(d.Stopped, stoppedEarlier)})
			}
		}
		s.withdrawSleepers()
		return
	}
	for _, i := range d.Start {
		turns[i].State = jobv1.State_STATE_RUNNING
		s.start(s.targets[i], &call{Key: s.key(s.targets[i], s.run), seen: s.targets[i].entry})
	}
	if !d.Wake.IsZero() {
		s.mem.await(d.Wake)
	}
	// Machines that are offline have until all others have had their turn.
	if s.waits() || slices.ContainsFunc(turns, func(m rollout.Machine) bool { return m.State == jobv1.State_STATE_QUEUED && m.Online }) {
		return
	}
	for i, t := range s.targets {
		if turns[i].State != jobv1.State_STATE_QUEUED || t.entry != nil || t.heldUntil != 0 {
			continue
		}
		if at := later(s.due, s.absentFrom(t)); s.now.Before(at) {
			s.mem.await(at)
		} else {
			s.find(t, jobv1.Finding_FINDING_OFFLINE, &jobv1.Result{
				State: jobv1.State_STATE_OFFLINE, Reason: t.who() + " was offline when the job was due", Hint: "warren job again " + s.ID.Short() + " --failed",
			})
		}
	}
}

// absentFrom is when a machine that cannot be called counts as offline.
func (s steering) absentFrom(t target) time.Time {
	switch ln := s.l.lines[lineOf(t.ID, t.polled)]; {
	case t.offline:
		return s.now
	case t.online && ln != nil:
		return ln.failing.Add(patience)
	}
	return later(s.l.since, s.since).Add(patience)
}

func (s steering) find(t target, finding jobv1.Finding, r *jobv1.Result) {
	r.Polled = t.polled
	s.l.note(s.key(t, s.run), t.entry, finding, r)
}

// who is what a reason calls the machine that takes the target's runs.
func (t target) who() string {
	if t.polled != nil {
		return "its poller"
	}
	return "it"
}

// hint is how to find out why that machine is silent.
func (t target) hint() string {
	if t.polled != nil {
		return "warren sources"
	}
	return "warren ping " + t.name
}

// mayRun leaves the decision about a device without an agent to its poller.
func (p *progress) mayRun(node identity.NodeID) bool {
	return p.polled[node] != nil || p.GetScope().GetAgentless() || p.world.members.MayRun(p.author.Name, node, p.GetUser())
}

// start spares a machine the call, and the audit log a refusal, where the policy forbids it.
func (s steering) start(t target, c *call) {
	c.verb = submit
	c.of = s.held
	c.polled = t.polled
	if s.mayRun(t.ID) {
		s.l.enqueue(c, s.mem)
		return
	}
	s.l.note(c.Key, c.seen, jobv1.Finding_FINDING_REFUSED, &jobv1.Result{
		State: jobv1.State_STATE_DENIED, Alert: c.alert, Hint: "warren policy show",
		Reason: fmt.Sprintf("the policy does not let %s run jobs there as %s", s.author.Name, s.GetUser()),
	})
}

// turnOf adds to a target's turn what only the leader knows.
func (s steering) turnOf(t target) rollout.Machine {
	turn := t.turn()
	key := s.key(t, s.run)
	if s.retries(t) {
		turn.State = jobv1.State_STATE_QUEUED
	}
	if turn.State != jobv1.State_STATE_QUEUED {
		return turn
	}
	s.mem.keep = true
	turn.Online = s.l.reachable(t.machine, s.mem, s.now)
	since, doubted := s.mem.doubt[key]
	switch {
	case s.l.pending[pair{s.ID, t.ID}]:
	case !doubted:
		turn.Online = turn.Online && t.heldUntil == 0
		return turn
	case s.now.Sub(since) >= goneAfter:
		delete(s.mem.doubt, key)
		delete(s.mem.offered, t.hex)
		s.find(t, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
			State: jobv1.State_STATE_FAILED, Reason: "it was handed the job and has not been heard from since", Hint: t.hint(),
		})
	case turn.Online:
		s.l.enqueue(&call{verb: submit, Key: key, of: s.held, seen: t.entry, polled: t.polled}, s.mem)
	default:
		s.mem.await(since.Add(goneAfter))
	}
	// It may have the run, and so keeps its place in the ring.
	return rollout.Machine{State: jobv1.State_STATE_RUNNING}
}

// retries tells whether a machine that did not take the run is offered it again now.
func (s steering) retries(t target) bool {
	e := t.entry
	if e == nil || !t.wanted || t.heldUntil != 0 || e.State <= jobv1.State_STATE_FAILED && e.Finding != jobv1.Finding_FINDING_OLDER {
		return false
	}
	refused := time.UnixMilli(e.Time)
	denied := e.State == jobv1.State_STATE_DENIED
	at := refused.Add(min(firstRetry<<(2*min(max(s.mem.tries[t.ID]-1, 0), 8)), lastRetry))
	switch {
	case denied && !s.mayRun(t.ID):
		return false
	case e.Finding == jobv1.Finding_FINDING_WITHDRAWN, e.Finding == jobv1.Finding_FINDING_LOST,
		s.standsBy() && (denied || e.Finding == jobv1.Finding_FINDING_OLDER):
		if t.online && t.since.After(refused) { // it may have been upgraded or mended
			at = s.now
		}
	case !denied || refused.Before(t.since) || later(at, s.now).Sub(later(s.since, t.since)) > patience:
		// A machine may refuse what is new, or while it is new itself, for lack of the
		// latest policy. Any other refusal stands.
		return false
	}
	if s.now.Before(at) {
		s.mem.await(at)
	}
	return !s.now.Before(at)
}
