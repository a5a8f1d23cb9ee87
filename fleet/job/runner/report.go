package runner

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// This file reports the runs of jobs in two places: as notes in the audit log, and as results in
// the outbox, this machine's queue for the controllers. A direct job is one that its author's node
// hands out without the controllers; only its results carry the job's manifest.

// directReportDelay is how long the state of a direct job waits before it is reported to the
// controllers. The author already has it, and the delay keeps the report's syncs and connections
// from slowing a short command down.
const directReportDelay = time.Second

// NoteKind is the event in a run that a Note records.
type NoteKind int

// The kinds of notes.
const (
	Opened  NoteKind = iota + 1 // the run has started
	Ended                       // the run is over
	Refused                     // the run was denied before it started
	// Noted adds to a session that is open.
	Noted
)

// Note is an entry for the audit log, which records each run as a session.
type Note struct {
	Kind NoteKind
	// Session is the job's id for its first run, and derived from it for others.
	Session [16]byte
	// Author is a technician's key. It is empty if the manifest could not be read.
	Author []byte
	From   identity.NodeID // the node that submitted the run
	User   string          // the OS user
	Reason string          // the author's reason for the job
	What   string          // the work, or how it ended
	Time   time.Time
	// Customer is the code of the customer of the devices without an agent that the note is about.
	// It is empty if they belong to several, or to this machine's own.
	Customer string
	// Routine marks a run that a schedule has repeated, or that an alert has started.
	Routine bool
	// Unlogged notes only say that the machine is at work, and are not for the audit log.
	Unlogged bool
	// Repeats is set if the note stands for several runs.
	Repeats *jobv1.LedgerRepeats
}

func (r *Runner) writeAuditNote(kind NoteKind, run *jobv1.LedgerRun, at time.Time, what string) {
	r.cfg.Note(newNote(kind, run, at, what))
}

func newNote(kind NoteKind, run *jobv1.LedgerRun, at time.Time, what string) Note {
	res := run.GetResult()
	runNote := run.GetNote()
	note := Note{Kind: kind, User: runNote.GetUser(), Reason: runNote.GetReason(), What: what, Time: at, Routine: runNote.GetRoutine(), Unlogged: runNote.GetDeferred()}

	// Derive a session ID that differs for each version, run and device without an agent.
	id, _ := hex.DecodeString(res.GetJob())
	copy(note.Session[:], id)
	// Run 0 of version 1 keeps the job's ID as its session ID.
	if keyOf(run) != (runKey{version: 1}) {
		hash := sha256.Sum256(fmt.Appendln(nil, res.GetJob(), res.GetVersion(), res.GetRun()))
		copy(note.Session[4:], hash[:]) // keeps the short job ID that users know
	}
	if res.GetPolled() != nil {
		idOnDevice := job.ID(note.Session).On(res.GetPolled())
		copy(note.Session[4:], idOnDevice[:])
	}

	copy(note.From[:], runNote.GetFrom())
	if len(runNote.GetAuthor()) == ed25519.PublicKeySize {
		note.Author = runNote.GetAuthor()
	}
	return note
}

// auditRun writes the start and the end of a run to the audit log, unless it already has them.
func (r *Runner) auditRun(run *jobv1.LedgerRun) {
	res := run.GetResult()
	runNote := run.GetNote()
	// The note is removed once the run's end has been audited.
	if runNote == nil {
		return
	}

	if res.GetStarted() != 0 && !runNote.GetOpened() {
		r.writeAuditNote(Opened, run, time.UnixMilli(res.GetStarted()), runNote.GetWhat())
		runNote.Opened = true
	}
	if !isOver(run) {
		return
	}

	outcome := job.Word(res.GetState())
	if res.GetReason() != "" {
		outcome += ": " + res.GetReason()
	}
	// A run that never started is audited only if it was denied.
	switch {
	case runNote.GetOpened():
		r.writeAuditNote(Ended, run, time.UnixMilli(res.GetEnded()), outcome)
	case res.GetState() == denied:
		r.writeAuditNote(Refused, run, time.UnixMilli(res.GetEnded()), res.GetReason()+"; "+runNote.GetWhat())
	}
	run.Note = nil
}

// keepReporting reports changed states until ctx ends: at once, or after directReportDelay if only
// direct jobs have changed.
func (r *Runner) keepReporting(ctx context.Context) {
	var due <-chan time.Time
	for trySignal(r.toReport); ; {
		select {
		case <-ctx.Done():
			return
		case <-due:
			due = nil
			r.reportResults()
		case <-r.toReport:
			switch some, urgent := r.hasUnreported(); {
			case urgent:
				r.reportResults()
			case some && due == nil:
				due = time.After(directReportDelay)
			}
		}
	}
}

// hasUnreported reports whether any run has an unreported state. That is urgent unless the job is
// direct.
func (r *Runner) hasUnreported() (some, urgent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, e := range r.ledger.entries {
		for _, run := range e.GetRuns() {
			if !run.GetReported() {
				some = true
				urgent = urgent || run.GetResult().GetManifest() == nil
			}
		}
	}
	return some, urgent
}

// reportResults puts each unreported state into the outbox. After a crash, a state may be sent
// again.
func (r *Runner) reportResults() {
	type item struct {
		entry *entry
		run   *jobv1.LedgerRun
	}
	var items []item

	// Audit and copy the unreported runs under the lock.
	r.mu.Lock()
	anyOver := false
	for _, e := range r.ledger.entries {
		for _, run := range e.GetRuns() {
			if !run.GetReported() {
				r.auditOrCount(e, run)
				items = append(items, item{e, proto.CloneOf(&jobv1.LedgerRun{Result: run.GetResult(), Stdout: run.GetStdout(), Stderr: run.GetStderr()})})
				anyOver = anyOver || isOver(run)
			}
		}
	}
	if anyOver {
		_ = r.ledger.flush() // otherwise a power cut would turn a reported end into an interruption
	}
	r.mu.Unlock()

	// Queue each copy without the lock. A run that has changed meanwhile stays unreported.
	for _, it := range items {
		res := proto.CloneOf(it.run.GetResult())
		if isOver(it.run) {
			res.Stdout = joinHeadAndTail(it.run.GetStdout())
			res.Stderr = joinHeadAndTail(it.run.GetStderr())
		}
		r.enqueueResult(res)

		r.mu.Lock()
		run := it.entry.findRun(keyOf(it.run))
		current := run.GetResult()
		isUnchanged := current.GetState() == res.GetState() && current.GetAttempt() == res.GetAttempt() && current.GetReason() == res.GetReason()
		if run != nil && isUnchanged {
			run.Reported = true
			it.entry.releaseUnneeded(r.now(), r.hasEnded(it.entry, r.now()))
			_ = r.ledger.writeEntry(it.entry, withoutSync) // after an error, the state is reported again
			trySignal(r.wake)
		}
		r.mu.Unlock()
	}
}

func (r *Runner) enqueueResult(res *jobv1.Result) {
	data, err := proto.Marshal(res)
	if err == nil {
		err = r.cfg.Outbox.Put(fleet.Results, data)
	}
	if err != nil {
		r.cfg.Log.Warn("result was not queued", "job", res.GetJob(), "error", err)
	}
}
