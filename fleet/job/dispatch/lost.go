package dispatch

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

const (
	// confirmLead is how long a leader must stay in office before it withdraws a job that it does
	// not know. It is far beyond Raft's lease, so the job cannot have come from a successor.
	confirmLead = 10 * time.Second
	// An unknown job with a result younger than lostWithin was lost. Controllers that drop a job
	// in the ordinary way do so 30 days after its end.
	lostWithin = 29 * 24 * time.Hour
	// Lists name up to maxLostShown of the jobs that were withdrawn within lostShownFor.
	maxLostShown, lostShownFor = 50, 7 * 24 * time.Hour
)

// LostEnd is the reason of a job whose cancellation or later version only machines know.
const LostEnd = "it was cancelled or replaced, and the controllers lost that in a restore or rollback"

// withdrawUnknown withdraws the versions of a job from lowest on, for which controllers have no
// document in force. They were lost in a restore, or the machine was away for as long as their
// cancellation was kept.
func (l *leader) withdrawUnknown(all map[identity.NodeID][]*results.Entry, lowest uint32, mem *memory, now time.Time) {
	for node, runs := range all {
		newest := runs[0]
		if newest.Version < lowest {
			continue
		}

		key, seen, holds := findHeldRun(runs)
		m := l.world.target(node, newest.Polled)
		if !holds || !m.runsJobs {
			continue
		}
		if mem.withdrawFrom.IsZero() {
			mem.withdrawFrom = now.Add(confirmLead)
		}
		if now.Before(mem.withdrawFrom) {
			mem.await(mem.withdrawFrom)
			continue
		}

		lost := slices.ContainsFunc(runs, func(e *results.Entry) bool { return now.Sub(time.UnixMilli(e.Time)) < lostWithin })
		l.tell(&call{verb: withdraw, Key: key, of: mem.of, seen: seen, lost: lost}, m, mem, now)
	}
}

// findHeldRun tells from a machine's results whether it holds their newest version, and returns the
// run that stands for that. Its entry is nil where the hand-over was never noted.
func findHeldRun(runs []*results.Entry) (key results.Key, seen *results.Entry, holds bool) {
	newest := runs[0]
	for _, e := range runs {
		if e.Version == newest.Version && (e.State == jobv1.State_STATE_SCHEDULED || e.Asleep) {
			return e.Key, e, true
		}
	}

	key = newest.Key
	key.Run = 0
	seen = findEntry(runs, key)
	return key, seen, ranAfter(newest, seen)
}

// ranAfter tells whether a machine has reported a recurring run or a check after the last that is
// known of the job's hand-over, which may be nil. An older machine gives no other sign of holding a job.
func ranAfter(run, handOver *results.Entry) bool {
	ownRun := run.Run != 0 && run.Alert == "" && run.Finding == jobv1.Finding_FINDING_UNSPECIFIED && !wasTakenBack(run)
	return ownRun && (handOver == nil || run.StoredAfter(handOver))
}

// noteLost records that a machine has given up a job that the controllers have lost.
func (l *leader) noteLost(c *call) {
	l.note(c.Key, c.seen, jobv1.Finding_FINDING_LOST, &jobv1.Result{
		State: jobv1.State_STATE_SKIPPED, Reason: "the job was withdrawn from it", Summary: l.readName(c.seen), Polled: c.polled,
	})
}

// readName returns the job's name if a survey has put it into e, which may be nil.
func (d *Dispatcher) readName(e *results.Entry) string {
	if e == nil {
		return ""
	}
	result, _ := d.cfg.Results.Read(e) // else the job goes by its ID
	return result.GetSummary()
}

// lostEndKey is where the results record that this version has ended. The job's ID stands in for
// a machine's, so that no machine can report under that key.
func (h *held) lostEndKey() results.Key {
	return results.Key{Job: h.ID, Node: identity.NodeID(h.ID), Version: h.GetVersion()}
}

// findLostEnds returns a note for each stored job that a machine proves to be cancelled or replaced.
func (d *Dispatcher) findLostEnds(stored *book, ended []*jobv1.EndedJob) (notes []results.Note) {
	for _, one := range ended {
		h := stored.byID[parseID(one.GetJob())]
		if h != nil && h.unread == nil && !h.cancelled && h.isEndedBy(one.GetProof(), d.cfg.Members()) {
			notes = append(notes, results.Note{Key: h.lostEndKey(), Result: &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: LostEnd}})
		}
	}
	return notes
}

// isEndedBy tells whether proof is a later version of the job, or a cancellation by its author or an admin.
func (h *held) isEndedBy(proof *warrenv1.Statement, members *Members) bool {
	if next, err := job.OpenManifest(proof); err == nil {
		return next.ID == h.ID && next.GetVersion() > h.GetVersion()
	}

	c := &jobv1.Cancellation{}
	signers, err := identity.Open(proof, identity.TypeJobCancellation, c)
	if err != nil || !bytes.Equal(c.GetId(), h.GetId()) || c.GetVersion() < h.GetVersion() {
		return false
	}
	return signers.Has(h.GetAuthor()) || slices.ContainsFunc(members.Technicians, func(t job.Technician) bool { return t.Admin && signers.Has(t.Key) })
}

// countEndedOn counts the targets that say, without proof, that this version was cancelled or replaced.
func (p *progress) countEndedOn() (n int) {
	for _, t := range p.targets {
		runs := p.all[t.ID]
		replaced := len(runs) > 0 && runs[0].Version > p.GetVersion()
		if replaced || t.entry != nil && t.entry.State == jobv1.State_STATE_CANCELLED {
			n++
		}
	}
	return n
}

// warnOfLost names the lost jobs that were withdrawn lately.
func (r *reading) warnOfLost() {
	since := r.now.Add(-lostShownFor)
	withdrawn := func(e *results.Entry) bool {
		// A poller's own report of a withdrawal replaces the leader's finding.
		byPoller := e.Polled != nil && e.State == jobv1.State_STATE_SKIPPED && e.Finding == jobv1.Finding_FINDING_UNSPECIFIED
		return e.Time > since.UnixMilli() && (e.Finding == jobv1.Finding_FINDING_LOST || byPoller)
	}

	var lost []string
	for _, id := range r.cfg.Results.ChangedSince(since) {
		if r.book.byID[id] != nil {
			continue
		}
		var entries []*results.Entry
		for _, runs := range r.cfg.Results.Of(results.Job{ID: id}) {
			if i := slices.IndexFunc(runs, withdrawn); i >= 0 {
				entries = append(entries, runs[i])
			}
		}
		if len(entries) > 0 {
			lost = append(lost, r.describeLost(entries))
		}
	}

	if len(lost) > 0 {
		r.warn("jobs that the controllers do not have, as after a restore, were withdrawn; create again those that you need: " + joinFirst(lost, maxLostShown))
	}
}

// describeLost names a job and the machines that it was withdrawn from, by one entry for each.
func (r *reading) describeLost(entries []*results.Entry) string {
	const maxReads, maxNamed = 20, 3
	var name string
	var machines []string
	for i, e := range entries {
		if name == "" && i < maxReads {
			name = r.readName(e)
		}
		machines = append(machines, r.world.target(e.Node, e.Polled).name)
	}

	if name != "" {
		name = fmt.Sprintf(" %.70q", name)
	}
	return fmt.Sprintf("%s%s (from %s)", entries[0].Job.Short(), name, joinFirst(machines, maxNamed))
}

// joinFirst sorts words, lists the first of them and counts the rest.
func joinFirst(words []string, most int) string {
	slices.Sort(words)
	if len(words) <= most {
		return strings.Join(words, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(words[:most], ", "), len(words)-most)
}
