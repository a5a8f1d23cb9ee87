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

const (
	// maxHeld is how many jobs can wait or run at a time, maxWaiting how many runs of one.
	maxHeld    = 256
	maxWaiting = 16
	// deviceSetRateFactor is how many times more jobs an hour may be for device sets. They are
	// counted apart, so that they hold up none of the machine's own jobs.
	deviceSetRateFactor = 10
	// earliestZone is how many minutes a wall clock can be behind UTC.
	earliestZone = 12 * 60
)

// offer is a run that somebody hands over.
type offer struct {
	job.Accepted
	req  *jobv1.SubmitRequest
	from identity.NodeID
	hash []byte
}

func (o offer) key() key { return key{o.GetVersion(), o.req.GetRun()} }

// examine checks an offer as far as that needs no ledger. The refusal is nil if
// there is none.
func (r *Runner) examine(plan job.Plan, from identity.NodeID, req *jobv1.SubmitRequest) (o offer, refusal *jobv1.Result) {
	hash := sha256.Sum256(req.GetAssignment().GetManifest().GetPayload())
	o = offer{req: req, from: from, hash: hash[:]}
	var err error
	if o.Accepted, err = plan.Accept(req.GetAssignment()); err != nil {
		return o, refused(err)
	}
	if r.cfg.Permit != nil && o.Polled == nil {
		if err := r.cfg.Permit(o.Work); err != nil {
			return o, refused(err)
		}
	}
	if _, err := r.cfg.User(o.GetUser()); err != nil && o.Polled == nil {
		return o, refused(err)
	}
	if asked := o.Work.GetAction(); asked != nil {
		if _, err := findAction(r.cfg.Actions(), asked); err != nil {
			return o, outcome(failed, "upgrade warren on "+r.cfg.Name(), "%v", err)
		}
	}
	zone, err := o.Schedule.Zone(time.UTC)
	if err != nil {
		return o, r.notStarted(err)
	}
	if !o.numbered(zone) {
		return o, outcome(denied, "upgrade the controllers, and check their clocks and the author's", "the job has no run with the number %d", req.GetRun())
	}
	if o.Schedule.Recurs() && isFarAhead(req.GetRun(), r.now()) {
		return o, numberedTooEarly(r.now())
	}
	return o, nil
}

// numbered tells whether the run is one that was signed for.
func (o offer) numbered(zone *time.Location) bool {
	run := o.req.GetRun()
	switch {
	case o.GetTerms().GetTrigger() != nil:
		return run != 0 && run < math.MaxUint64
	case o.Schedule.Recurs() && o.Staged():
		first := job.Minute(time.UnixMilli(o.GetCreated()).In(zone))
		if o.GetTerms().GetSchedule().GetZone() == "" {
			first -= min(first, earliestZone)
		}
		return run != 0 && run >= first && o.Schedule.Next(run-1) == run
	}
	return run == 0
}

// known is the run if the ledger has it. r.mu is held.
func (r *Runner) known(o offer) (*entry, *jobv1.LedgerRun) {
	e := r.ledger.entries[o.ID.On(o.Polled)]
	if e == nil || o.GetVersion() == e.GetVersion() && !bytes.Equal(e.GetHash(), o.hash) {
		return nil, nil
	}
	return e, e.find(o.key())
}

// admit takes a new run into the ledger. It gives the entry, or else the answer.
// r.mu is held.
func (r *Runner) admit(o offer, now time.Time) (*entry, *jobv1.Result) {
	r.ledger.prune(now, r.cfg.Plan().Signed)
	id := o.ID.On(o.Polled)
	e, listed := r.ledger.entries[id]
	if !listed {
		e = &entry{LedgerJob: &jobv1.LedgerJob{Id: id[:]}}
	}
	if o.Polled != nil {
		e.Of = o.ID[:]
	}
	if o.Schedule.Recurs() && o.Staged() && bytes.Equal(e.GetHash(), o.hash) {
		e.rewindTo(o.req.GetRun(), now)
	}
	if answer := r.ruleOut(e, o, now); answer != nil {
		return nil, answer
	}
	if o.SelfTimed() && e.GetAssignment() != nil && o.GetVersion() == e.GetVersion() {
		return nil, e.standing(now)
	}

	before := proto.CloneOf(e.LedgerJob)
	r.ledger.entries[id] = e
	e.take(o, now)
	if !o.SelfTimed() {
		r.queue(e, o, now)
	}
	if err := r.ledger.write(e, true); err != nil {
		e.LedgerJob = before
		e.open()
		if !listed {
			delete(r.ledger.entries, id)
		}
		return nil, r.unrecorded(err)
	}
	if o.GetVersion() != before.GetVersion() {
		e.check.reset()
		r.publishChecks()
	}
	r.announce()
	if o.SelfTimed() {
		return nil, e.standing(now)
	}
	return e, nil
}

// ruleOut is why the ledger does not take an offer; nil if it does.
func (r *Runner) ruleOut(e *entry, o offer, now time.Time) *jobv1.Result {
	b := r.ledger.bounds
	isNew := o.GetVersion() > e.GetVersion()
	cancels := func(c *jobv1.LedgerCancellation) bool {
		return bytes.Equal(c.GetId(), o.GetId()) && o.GetVersion() <= c.GetVersion() && (c.GetAdmin() || bytes.Equal(c.GetSigner(), o.GetAuthor()))
	}
	siblings := r.ledger.siblings(o.ID)
	switch {
	case slices.ContainsFunc(siblings, func(s *entry) bool { return o.GetVersion() <= s.GetCancelled() }) || slices.ContainsFunc(b.GetCancellations(), cancels):
		return wasCancelled()
	case o.GetVersion() < e.GetVersion():
		return outcome(skipped, "", "the machine has version %d of the job", e.GetVersion())
	case !isNew && !bytes.Equal(e.GetHash(), o.hash):
		return outcome(denied, "create a new job", "another job with this id and version was accepted before")
	case r.hasExpired(o.Header, now):
		return expired()
	case isNew && o.GetExpires() != 0 && o.GetExpires() <= b.GetPrunedExpires() && o.GetCreated() <= b.GetPrunedCreated():
		return expired()
	case isNew && b.GetForgotten() != 0 && o.GetCreated() <= b.GetForgotten(), !isNew && e.GetInDoubt():
		return lostRecord()
	case !isNew && !o.SelfTimed() && o.req.GetRun() < e.GetNext():
		return outcome(skipped, "", "the machine is past this run of the job")
	}
	// A job counts once, however many devices this machine acts on for it.
	recent := map[job.ID]int{}
	held := map[job.ID]bool{}
	accepted := 0
	waiting := 0
	isNew = isNew && !slices.ContainsFunc(siblings, func(s *entry) bool { return bytes.Equal(s.GetHash(), o.hash) })
	for _, other := range r.ledger.entries {
		if other.GetMany() != e.GetMany() {
			continue
		}
		id := other.job()
		n := 0
		for _, at := range other.GetAccepted() {
			if withinHour(at, now) {
				n++
			}
		}
		if n > recent[id] {
			accepted = accepted + n - recent[id]
			recent[id] = n
		}
		if id != o.ID && (other.GetAssignment() != nil || len(other.GetBooks()) > 0) {
			held[id] = true
		}
	}
	for _, run := range e.GetRuns() {
		if !over(run) {
			waiting++
		}
	}
	perHour := r.cfg.PerHour
	if e.GetMany() {
		perHour *= deviceSetRateFactor
	}
	switch {
	case isNew && accepted >= perHour:
		return outcome(denied, "again later, or raise jobs-per-hour in warren.yaml on "+r.cfg.Name()+" (warren up --jobs-per-hour N)",
			"the machine has reached its limit of %d new jobs an hour", perHour)
	case len(held) >= maxHeld:
		return outcome(denied, "warren job cancel, for jobs that are no longer needed", "the machine already holds %d jobs", len(held))
	case waiting >= maxWaiting:
		return outcome(denied, "again when they have ended", "%d runs of this job are waiting on the machine", waiting)
	}
	return nil
}

// take makes the offer the job's current version.
func (e *entry) take(o offer, now time.Time) {
	if o.GetVersion() > e.GetVersion() {
		e.dropScheduled(outcome(skipped, "", "replaced by version %d of the job", o.GetVersion()), now)
		e.hold(nil)
		e.Version = o.GetVersion()
		e.Hash = o.hash
		e.Author = o.GetAuthor()
		e.Created = o.GetCreated()
		e.Expires = o.GetExpires()
		e.Next = 0
		e.Triggered = nil
		e.Checked = nil
		e.InDoubt = false
		if o.GetVersion() > 1 && !o.GetDirect() {
			e.EndedBy = o.req.GetAssignment().GetManifest()
		}
		e.Accepted = append(slices.DeleteFunc(e.Accepted, func(at int64) bool { return !withinHour(at, now) }), now.UnixMilli())
	}
	e.Assignment = o.req.GetAssignment()
	e.header = o.Header
	if o.Schedule.Recurs() && o.SelfTimed() {
		e.Next = max(e.GetNext(), job.Minute(e.local(now))+1)
	}
}

func (e *entry) dropScheduled(why *jobv1.Result, now time.Time) {
	for _, run := range e.GetRuns() {
		if run.GetResult().GetState() == scheduled {
			e.finish(run, why, now)
		}
	}
}

// queue adds the offered run. One that can start at once is claimed in the same
// record, so that it costs one sync.
func (r *Runner) queue(e *entry, o offer, now time.Time) {
	if o.Schedule.Recurs() {
		for _, run := range e.GetRuns() {
			if run.GetResult().GetState() == scheduled && keyOf(run).run < o.req.GetRun() {
				e.finish(run, outcome(skipped, "", "the next run came before this one could start"), now)
			}
		}
	}
	first := !e.has(running) && !e.has(scheduled)
	run := e.add(o.Accepted, o.req.GetRun(), o.from)
	if o.GetTerms().GetTrigger() != nil {
		run.Result.Alert, run.Thing = plainWord(o.req.GetAlert()), plainWord(o.req.GetThing())
	}
	if start := e.start(run, now); start.After(now) || !first {
		run.Result.Due = start.UnixMilli()
		return
	}
	r.claim(e, run, now)
}

// add appends a scheduled run of the current version.
func (e *entry) add(j job.Accepted, number uint64, from identity.NodeID) *jobv1.LedgerRun {
	run := &jobv1.LedgerRun{
		Result: &jobv1.Result{Job: j.ID.String(), Version: j.GetVersion(), Run: number, State: scheduled, Polled: j.Polled},
		Note:   noteOf(j, from),
	}
	run.Note.Recurring = j.Schedule.Recurs()
	run.Note.Routine = j.GetTerms().GetTrigger() != nil
	if j.GetDirect() {
		run.Result.Manifest, run.Result.Summary = e.GetAssignment().GetManifest(), job.Summary(j.Work)
	}
	e.Runs = append(e.Runs, run)
	return run
}

func noteOf(j job.Accepted, from identity.NodeID) *jobv1.LedgerNote {
	what := "job " + j.ID.Short()
	if j.Polled != nil {
		what += fmt.Sprintf(" on %s (device %s)", j.Polled.GetName(), j.Polled.GetDevice())
	}
	if j.Work != nil {
		// A script's name says little, and a long command is cut.
		what += fmt.Sprintf(" (work %.6x): %s", j.GetWorkHash(), job.Summary(j.Work))
	}
	return &jobv1.LedgerNote{Author: j.GetAuthor(), From: from[:], User: j.GetUser(), Reason: j.GetTerms().GetReason(), What: what}
}

// plainWord makes what nobody has signed harmless to a script that uses it without
// quotes: one word that is no option, no pattern and no way up a path.
func plainWord(s string) string {
	const longest = 200
	s = strings.Map(func(c rune) rune {
		if c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || strings.ContainsRune("._@:/+-", c) {
			return c
		}
		return '_'
	}, s)
	s = strings.ReplaceAll(s[:min(len(s), longest)], "..", "__")
	if strings.HasPrefix(s, "-") || strings.HasPrefix(s, "+") {
		s = "_" + s[1:]
	}
	return s
}
