package runner

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// This file decides whether this machine accepts a run of a signed job, and records it in the
// ledger, the machine's durable record of jobs. No run may start twice, so the ledger's entry for a
// job has its newest version and its lowest unused run number (Next). A self-timed job is submitted
// once, and the machine starts its runs by its own clock; each run of a staged job is submitted
// separately. A refusal is a Result that says why a run does not start.

const (
	// maxHeld limits the jobs that wait or run at a time.
	maxHeld = 256
	// maxWaiting limits the unfinished runs of one job.
	maxWaiting = 16
	// deviceSetRateFactor multiplies the hourly limit of new jobs for device sets (sensors and
	// virtual machines). They are counted separately, so that they do not block the machine's own
	// jobs.
	deviceSetRateFactor = 10
	// earliestZone is how many minutes a wall clock can be behind UTC.
	earliestZone = 12 * 60
)

// offer is a submitted run that has not been admitted yet. Its field Polled is set if the run is
// not for this machine itself, but for a device without an agent that this machine polls.
type offer struct {
	job.Accepted
	req  *jobv1.SubmitRequest
	from identity.NodeID
	hash []byte // of the manifest, without its signatures
}

func (o offer) runKey() runKey { return runKey{o.GetVersion(), o.req.GetRun()} }

// checkOffer makes all checks of a submitted run that do not need the ledger. refusal is nil if the
// run passes.
func (r *Runner) checkOffer(plan job.Plan, from identity.NodeID, req *jobv1.SubmitRequest) (o offer, refusal *jobv1.Result) {
	hash := sha256.Sum256(req.GetAssignment().GetManifest().GetPayload())
	o = offer{req: req, from: from, hash: hash[:]}

	var err error
	if o.Accepted, err = plan.Accept(req.GetAssignment()); err != nil {
		return o, refusalResult(err)
	}
	// This machine's own restrictions and user accounts matter only if the job runs on this
	// machine, and not on a polled device.
	if r.cfg.Permit != nil && o.Polled == nil {
		if err := r.cfg.Permit(o.Work); err != nil {
			return o, refusalResult(err)
		}
	}
	if _, err := r.cfg.User(o.GetUser()); err != nil && o.Polled == nil {
		return o, refusalResult(err)
	}

	if action := o.Work.GetAction(); action != nil {
		if _, err := findAction(r.cfg.Actions(), action); err != nil {
			return o, newOutcome(failed, "upgrade warren on "+r.cfg.Name(), "%v", err)
		}
	}

	zone, err := o.Schedule.Zone(time.UTC)
	if err != nil {
		return o, r.notStartedResult(err)
	}
	if !o.hasValidRunNumber(zone) {
		return o, newOutcome(denied, "upgrade the controllers, and check their clocks and the author's", "the job has no run with the number %d", req.GetRun())
	}
	if o.Schedule.Recurs() && isFarAhead(req.GetRun(), r.now()) {
		return o, numberedTooEarly(r.now())
	}
	return o, nil
}

// hasValidRunNumber reports whether the signed job has a run with the offered number. A run that an
// alert triggers is numbered by the alert's start, and a run of a staged recurring job by its
// scheduled minute, which must not precede the job. Any other job is submitted as run 0.
func (o offer) hasValidRunNumber(zone *time.Location) bool {
	run := o.req.GetRun()
	switch {
	case o.GetTerms().GetTrigger() != nil:
		return run != 0 && run < math.MaxUint64
	case o.Schedule.Recurs() && o.Staged():
		first := job.Minute(time.UnixMilli(o.GetCreated()).In(zone))
		if o.GetTerms().GetSchedule().GetZone() == "" {
			// The job follows each machine's local time, which can be behind UTC.
			first -= min(first, earliestZone)
		}
		return run != 0 && run >= first && o.Schedule.Next(run-1) == run
	}
	return run == 0
}

// findKnownRun returns the offered run if the ledger already has it. r.mu must be held.
func (r *Runner) findKnownRun(o offer) (*entry, *jobv1.LedgerRun) {
	e := r.ledger.entries[o.ID.On(o.Polled)]
	if e == nil || (o.GetVersion() == e.GetVersion() && !bytes.Equal(e.GetHash(), o.hash)) {
		return nil, nil
	}
	return e, e.findRun(o.runKey())
}

// admitOffer adds a new run to the ledger, and returns its entry. If there is no run to follow,
// because the offer is refused or the job is self-timed, it returns the response instead. r.mu must
// be held.
func (r *Runner) admitOffer(o offer, now time.Time) (*entry, *jobv1.Result) {
	r.ledger.pruneFinished(now, r.cfg.Plan().Signed)
	id := o.ID.On(o.Polled) // each polled device has its own entry, under a derived ID
	e, wasInLedger := r.ledger.entries[id]
	if !wasInLedger {
		e = &entry{LedgerJob: &jobv1.LedgerJob{Id: id[:]}}
	}
	if o.Polled != nil {
		e.Of = o.ID[:] // the job to which that entry belongs
	}

	// If the clock was set back, run numbers that seem used up have to be accepted again.
	if o.Schedule.Recurs() && o.Staged() && bytes.Equal(e.GetHash(), o.hash) {
		e.rewindTo(o.req.GetRun(), now)
	}
	if refusal := r.ledgerRefusal(e, o, now); refusal != nil {
		return nil, refusal
	}
	// The machine already has this version of the self-timed job, so it only reports the job's
	// state.
	if o.SelfTimed() && e.GetAssignment() != nil && o.GetVersion() == e.GetVersion() {
		return nil, e.selfTimedState(now)
	}

	// Change the entry, and restore it if the change cannot be written.
	before := proto.CloneOf(e.LedgerJob)
	r.ledger.entries[id] = e
	e.acceptVersion(o, now)
	if !o.SelfTimed() {
		r.queueRun(e, o, now)
	}

	if err := r.ledger.writeEntry(e, withSync); err != nil {
		e.LedgerJob = before
		e.decodeHeader()
		if !wasInLedger {
			delete(r.ledger.entries, id)
		}
		return nil, r.unrecordedResult(err)
	}

	if o.GetVersion() != before.GetVersion() {
		e.check.reset()
		r.publishChecks()
	}
	r.notifyWaiters()
	if o.SelfTimed() {
		return nil, e.selfTimedState(now)
	}
	return e, nil
}

// ledgerRefusal checks an offer against cancellations, earlier versions and runs, and the machine's
// limits. It returns the refusal, or nil if the offer can be admitted.
func (r *Runner) ledgerRefusal(e *entry, o offer, now time.Time) *jobv1.Result {
	bounds := r.ledger.bounds
	isNewVersion := o.GetVersion() > e.GetVersion()
	// A cancellation covers the versions up to its own, and counts only if an admin or the job's
	// author has signed it.
	cancels := func(c *jobv1.LedgerCancellation) bool {
		coversOffer := bytes.Equal(c.GetId(), o.GetId()) && o.GetVersion() <= c.GetVersion()
		return coversOffer && (c.GetAdmin() || bytes.Equal(c.GetSigner(), o.GetAuthor()))
	}
	siblings := r.ledger.entriesOfJob(o.ID)

	// Jobs that were removed from the ledger, or lost, leave only time bounds behind. An offer
	// within these bounds may be a replay.
	mayBePruned := o.GetExpires() != 0 && o.GetExpires() <= bounds.GetPrunedExpires() && o.GetCreated() <= bounds.GetPrunedCreated()
	mayBeForgotten := bounds.GetForgotten() != 0 && o.GetCreated() <= bounds.GetForgotten()

	switch {
	case slices.ContainsFunc(siblings, func(s *entry) bool { return o.GetVersion() <= s.GetCancelled() }) || slices.ContainsFunc(bounds.GetCancellations(), cancels):
		return cancelledResult()
	case o.GetVersion() < e.GetVersion():
		return newOutcome(skipped, "", "the machine has version %d of the job", e.GetVersion())
	case !isNewVersion && !bytes.Equal(e.GetHash(), o.hash):
		return newOutcome(denied, "create a new job", "another job with this id and version was accepted before")
	case r.hasExpired(o.Header, now):
		return expiredResult()
	case isNewVersion && mayBePruned:
		return expiredResult()
	// Records of the job may have been lost, so the machine cannot tell whether the run is a
	// repeat.
	case isNewVersion && mayBeForgotten, !isNewVersion && e.GetInDoubt():
		return lostRecordResult()
	case !isNewVersion && !o.SelfTimed() && o.req.GetRun() < e.GetNext():
		return newOutcome(skipped, "", "the machine is past this run of the job")
	}
	return r.limitRefusal(e, o, siblings, now)
}

// limitRefusal returns a refusal if the machine has too many new jobs, unfinished jobs or waiting
// runs, and otherwise nil. siblings are all entries of the offered job. A job counts once, however
// many devices this machine acts on for it.
func (r *Runner) limitRefusal(e *entry, o offer, siblings []*entry, now time.Time) *jobv1.Result {
	isForDeviceSets := e.GetMany()
	recent := map[job.ID]int{} // how many versions of each job were accepted in the last hour
	heldJobs := map[job.ID]bool{}
	acceptedInLastHour := 0
	unfinishedRuns := 0
	// A version is not new if the machine has already accepted it for another device.
	isNew := o.GetVersion() > e.GetVersion() && !slices.ContainsFunc(siblings, func(s *entry) bool { return bytes.Equal(s.GetHash(), o.hash) })
	// Count the versions that were accepted in the last hour, and the other jobs that still have
	// work. Jobs for device sets and all other jobs are counted separately. If a job has several
	// entries, only the highest of their counts is added.
	for _, other := range r.ledger.entries {
		if other.GetMany() != isForDeviceSets {
			continue
		}
		id := other.jobID()
		n := 0
		for _, at := range other.GetAccepted() {
			if withinHour(at, now) {
				n++
			}
		}
		if n > recent[id] {
			acceptedInLastHour = acceptedInLastHour + n - recent[id]
			recent[id] = n
		}
		hasDeviceSetWork := len(other.GetBooks()) > 0
		if id != o.ID && (other.GetAssignment() != nil || hasDeviceSetWork) {
			heldJobs[id] = true
		}
	}

	for _, run := range e.GetRuns() {
		if !isOver(run) {
			unfinishedRuns++
		}
	}

	perHour := r.cfg.PerHour
	if isForDeviceSets {
		perHour *= deviceSetRateFactor
	}
	switch {
	case isNew && acceptedInLastHour >= perHour:
		return newOutcome(denied, "again later, or raise jobs-per-hour in warren.yaml on "+r.cfg.Name()+" (warren up --jobs-per-hour N)",
			"the machine has reached its limit of %d new jobs an hour", perHour)
	case len(heldJobs) >= maxHeld:
		return newOutcome(denied, "warren job cancel, for jobs that are no longer needed", "the machine already holds %d jobs", len(heldJobs))
	case unfinishedRuns >= maxWaiting:
		return newOutcome(denied, "again when they have ended", "%d runs of this job are waiting on the machine", unfinishedRuns)
	}
	return nil
}

// acceptVersion makes the offer the job's current version.
func (e *entry) acceptVersion(o offer, now time.Time) {
	if o.GetVersion() > e.GetVersion() {
		e.dropScheduled(newOutcome(skipped, "", "replaced by version %d of the job", o.GetVersion()), now)
		e.setAssignment(nil)
		e.Version = o.GetVersion()
		e.Hash = o.hash
		e.Author = o.GetAuthor()
		e.Created = o.GetCreated()
		e.Expires = o.GetExpires()
		e.Next = 0
		e.Triggered = nil
		e.Checked = nil
		e.InDoubt = false
		// Keep the proof that earlier versions have ended, in case the controllers lose it. They do
		// not store a direct job, which comes straight from its author's node.
		if o.GetVersion() > 1 && !o.GetDirect() {
			e.EndedBy = o.req.GetAssignment().GetManifest()
		}
		e.Accepted = append(slices.DeleteFunc(e.Accepted, func(at int64) bool { return !withinHour(at, now) }), now.UnixMilli())
	}

	e.Assignment = o.req.GetAssignment()
	e.header = o.Header
	// The first run of a self-timed recurring job is after the current minute.
	if o.Schedule.Recurs() && o.SelfTimed() {
		e.Next = max(e.GetNext(), job.Minute(e.inJobZone(now))+1)
	}
}

func (e *entry) dropScheduled(outcome *jobv1.Result, now time.Time) {
	for _, run := range e.GetRuns() {
		if run.GetResult().GetState() == scheduled {
			e.finishRun(run, outcome, now)
		}
	}
}

// queueRun adds the offered run to the entry. A run that can start at once is marked as running in
// the same record, so that it costs only one sync.
func (r *Runner) queueRun(e *entry, o offer, now time.Time) {
	// A new run of a recurring job replaces the earlier runs that are still waiting.
	if o.Schedule.Recurs() {
		for _, run := range e.GetRuns() {
			if run.GetResult().GetState() == scheduled && keyOf(run).run < o.req.GetRun() {
				e.finishRun(run, newOutcome(skipped, "", "the next run came before this one could start"), now)
			}
		}
	}

	isJobIdle := !e.hasRunInState(running) && !e.hasRunInState(scheduled)
	run := e.addRun(o.Accepted, o.req.GetRun(), o.from)
	if o.GetTerms().GetTrigger() != nil {
		run.Result.Alert = sanitiseWord(o.req.GetAlert())
		run.Thing = sanitiseWord(o.req.GetThing()) // the alert's subject, such as a service
	}

	if start := e.earliestStart(run, now); start.After(now) || !isJobIdle {
		run.Result.Due = start.UnixMilli()
		return
	}
	r.claimAttempt(e, run, now)
}

// addRun appends a scheduled run of the current version.
func (e *entry) addRun(j job.Accepted, number uint64, from identity.NodeID) *jobv1.LedgerRun {
	run := &jobv1.LedgerRun{
		Result: &jobv1.Result{Job: j.ID.String(), Version: j.GetVersion(), Run: number, State: scheduled, Polled: j.Polled},
		Note:   auditNoteOf(j, from),
	}
	run.Note.Recurring = j.Schedule.Recurs()
	run.Note.Routine = j.GetTerms().GetTrigger() != nil
	if j.GetDirect() { // controllers learn of such a job only from its results
		run.Result.Manifest = e.GetAssignment().GetManifest()
		run.Result.Summary = job.Summary(j.Work)
	}

	e.Runs = append(e.Runs, run)
	return run
}

// auditNoteOf describes a run for the audit log.
func auditNoteOf(j job.Accepted, from identity.NodeID) *jobv1.LedgerNote {
	what := "job " + j.ID.Short()
	if j.Polled != nil {
		what += fmt.Sprintf(" on %s (device %s)", j.Polled.GetName(), j.Polled.GetDevice())
	}
	if j.Work != nil {
		// The hash identifies the work, since a script's name says little and a long command is
		// truncated.
		what += fmt.Sprintf(" (work %.6x): %s", j.GetWorkHash(), job.Summary(j.Work))
	}
	return &jobv1.LedgerNote{Author: j.GetAuthor(), From: from[:], User: j.GetUser(), Reason: j.GetTerms().GetReason(), What: what}
}

// sanitiseWord makes unsigned text harmless to a script that uses it without quotes. The result is
// one word that is neither an option nor a pattern, and contains no "..".
func sanitiseWord(s string) string {
	const maxLength = 200
	s = strings.Map(func(c rune) rune {
		if isASCIIAlphanumeric(c) || strings.ContainsRune("._@:/+-", c) {
			return c
		}
		return '_'
	}, s)

	s = strings.ReplaceAll(s[:min(len(s), maxLength)], "..", "__")
	if strings.HasPrefix(s, "-") || strings.HasPrefix(s, "+") {
		s = "_" + s[1:]
	}
	return s
}
