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

// After the controllers have been restored from a backup, machines can know more than they do. A
// lost job is one that a machine still holds, but the controllers lack. A lost end is a
// cancellation or a later version that only machines have. In both cases the leader withdraws the
// job. It learns of them from results, which include what machines list when it surveys them. The
// result of run 0 records the hand-over of a job that a machine runs by its own clock.

const (
	// confirmLead is how long a controller must remain the leader before it withdraws a job that it
	// does not know. It is far beyond Raft's lease, so the job cannot have come from a newer
	// leader.
	confirmLead = 10 * time.Second
	// An unknown job counts as lost, as in a restore from a backup, if it has a result younger than
	// lostWithin. Ordinarily, controllers drop a job only 30 days after its end.
	lostWithin = 29 * 24 * time.Hour
	// Lists name up to maxLostShown of the jobs that were withdrawn within lostShownFor.
	maxLostShown, lostShownFor = 50, 7 * 24 * time.Hour
)

// LostEnd is the reason shown for a job whose cancellation or later version only machines know.
const LostEnd = "it was cancelled or replaced, and the controllers lost that in a restore or rollback"

// withdrawUnknown withdraws from machines all versions of a job from fromVersion on, for which the
// controllers have no document in force. Either these versions were lost in a restore, or the
// machine was offline for as long as their cancellation was kept.
func (l *leader) withdrawUnknown(resultsByNode map[identity.NodeID][]*results.Entry, fromVersion uint32, mem *jobMemory, now time.Time) {
	for node, runs := range resultsByNode {
		newest := runs[0]
		if newest.Version < fromVersion {
			continue
		}

		key, result, holds := findHeldRun(runs)
		m := l.mesh.targetByID(node, newest.Polled)
		if !holds || !m.runsJobs {
			continue
		}
		// Wait for confirmLead after first noticing the unknown version.
		if mem.withdrawFrom.IsZero() {
			mem.withdrawFrom = now.Add(confirmLead)
		}
		if now.Before(mem.withdrawFrom) {
			mem.wakeBy(mem.withdrawFrom)
			continue
		}

		lost := slices.ContainsFunc(runs, func(e *results.Entry) bool { return now.Sub(time.UnixMilli(e.Time)) < lostWithin })
		l.endJobOn(&call{kind: withdraw, Key: key, stored: mem.stored, priorResult: result, isForLostJob: lost}, m, mem, now)
	}
}

// findHeldRun infers from a machine's results whether it still holds the newest version among them,
// and returns the run that represents this. result is nil if the hand-over was never recorded.
func findHeldRun(runs []*results.Entry) (key results.Key, result *results.Entry, holds bool) {
	newest := runs[0]
	// A run that waits for its time, or for a sleeping device, is certainly held.
	for _, e := range runs {
		if e.Version == newest.Version && (e.State == jobv1.State_STATE_SCHEDULED || e.Asleep) {
			return e.Key, e, true
		}
	}

	// Otherwise the machine holds the job if it has run it since the last result of the hand-over
	// (run 0).
	key = newest.Key
	key.Run = 0
	result = findEntry(runs, key)
	return key, result, ranAfter(newest, result)
}

// ranAfter reports whether run is a recurring run or a check that the machine reported after the
// entry of the job's hand-over, which may be nil. Between surveys, a machine shows in no other way
// that it holds a job.
func ranAfter(run, handOver *results.Entry) bool {
	isRecurring := run.Run != 0 && run.Alert == ""
	// A result with a finding is the leader's conclusion, not the machine's report.
	isReportedByMachine := isRecurring && run.Finding == jobv1.Finding_FINDING_UNSPECIFIED && !wasTakenBack(run)
	return isReportedByMachine && (handOver == nil || run.StoredAfter(handOver))
}

// noteLost records that a machine has given up a job that the controllers have lost.
func (l *leader) noteLost(c *call) {
	l.addNote(c.Key, c.priorResult, jobv1.Finding_FINDING_LOST, &jobv1.Result{
		State: jobv1.State_STATE_SKIPPED, Reason: "the job was withdrawn from it", Summary: l.readName(c.priorResult), Polled: c.polled,
	})
}

// readName returns the job's name if a survey has put it into e, which may be nil.
func (d *Dispatcher) readName(e *results.Entry) string {
	if e == nil {
		return ""
	}
	result, _ := d.cfg.Results.Read(e) // after an error, the job is shown by its ID
	return result.GetSummary()
}

// lostEndKey returns the key under which the results record that this version has ended. It has the
// job's ID in place of a NodeID, so that no machine can report under that key.
func (j *storedJob) lostEndKey() results.Key {
	return results.Key{Job: j.ID, Node: identity.NodeID(j.ID), Version: j.GetVersion()}
}

// findLostEnds returns a note for each stored job that a machine proves to be cancelled or
// replaced.
func (d *Dispatcher) findLostEnds(stored *jobSet, ended []*jobv1.EndedJob) (notes []results.Note) {
	for _, one := range ended {
		j := stored.byID[parseID(one.GetJob())]
		isActive := j != nil && j.decodeErr == nil && !j.cancelled
		if isActive && j.isEndedBy(one.GetProof(), d.cfg.Members()) {
			notes = append(notes, results.Note{Key: j.lostEndKey(), Result: &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: LostEnd}})
		}
	}
	return notes
}

// isEndedBy reports whether proof is a later version of the job, or a cancellation by its author or
// an admin.
func (j *storedJob) isEndedBy(proof *warrenv1.Statement, members *Members) bool {
	if next, err := job.OpenManifest(proof); err == nil {
		return next.ID == j.ID && next.GetVersion() > j.GetVersion()
	}

	c := &jobv1.Cancellation{}
	signers, err := identity.Open(proof, identity.TypeJobCancellation, c)
	if err != nil || !bytes.Equal(c.GetId(), j.GetId()) || c.GetVersion() < j.GetVersion() {
		return false
	}
	return signers.Has(j.GetAuthor()) || slices.ContainsFunc(members.Technicians, func(t job.Technician) bool { return t.Admin && signers.Has(t.Key) })
}

// countEndedOn counts the targets that say, without proof, that this version was cancelled or
// replaced.
func (p *progress) countEndedOn() (n int) {
	for _, t := range p.targets {
		runs := p.resultsByNode[t.ID]
		replaced := len(runs) > 0 && runs[0].Version > p.GetVersion()
		cancelled := t.current != nil && t.current.State == jobv1.State_STATE_CANCELLED
		if replaced || cancelled {
			n++
		}
	}
	return n
}

// warnOfLost adds a warning that names the lost jobs which were withdrawn recently.
func (q *query) warnOfLost() {
	since := q.now.Add(-lostShownFor)
	withdrawn := func(e *results.Entry) bool {
		// For a device without an agent, the machine that polls it reports the withdrawal too, and
		// that report replaces the leader's finding.
		byPoller := e.Polled != nil && e.State == jobv1.State_STATE_SKIPPED && e.Finding == jobv1.Finding_FINDING_UNSPECIFIED
		return e.Time > since.UnixMilli() && (e.Finding == jobv1.Finding_FINDING_LOST || byPoller)
	}

	var lost []string
	for _, id := range q.cfg.Results.ChangedSince(since) {
		if q.jobSet.byID[id] != nil {
			continue
		}
		var entries []*results.Entry
		for _, runs := range q.cfg.Results.Of(results.Job{ID: id}) {
			if i := slices.IndexFunc(runs, withdrawn); i >= 0 {
				entries = append(entries, runs[i])
			}
		}
		if len(entries) > 0 {
			lost = append(lost, q.describeLost(entries))
		}
	}

	if len(lost) > 0 {
		q.addWarning("jobs that the controllers do not have, as after a restore, were withdrawn; create again those that you need: " + joinFirst(lost, maxLostShown))
	}
}

// describeLost names a job and the machines that it was withdrawn from. entries has one entry for
// each machine.
func (q *query) describeLost(entries []*results.Entry) string {
	const maxReads, maxNamed = 20, 3
	var name string
	var machines []string
	for i, e := range entries {
		if name == "" && i < maxReads {
			name = q.readName(e)
		}
		machines = append(machines, q.mesh.targetByID(e.Node, e.Polled).name)
	}

	if name != "" {
		name = fmt.Sprintf(" %.70q", name)
	}
	return fmt.Sprintf("%s%s (from %s)", entries[0].Job.Short(), name, joinFirst(machines, maxNamed))
}

// joinFirst sorts words, joins the first limit of them, and counts the rest.
func joinFirst(words []string, limit int) string {
	slices.Sort(words)
	if len(words) <= limit {
		return strings.Join(words, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(words[:limit], ", "), len(words)-limit)
}
