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

// settle is how long the state of a direct job waits before it is reported. Its
// author has it already, and a short command is then not slowed by the syncs and
// connections of its own report.
const settle = time.Second

// NoteKind is what a Note says of a run.
type NoteKind int

// The kinds of notes.
const (
	Opened NoteKind = iota + 1
	Ended
	Refused
	// Noted adds to a session that is open.
	Noted
)

// Note is an entry for the audit log, which has a run as a session.
type Note struct {
	Kind NoteKind
	// Session is the job's id for its first run, and derived from it for others.
	Session [16]byte
	// Author is a technician's key; empty where the manifest could not be read.
	Author []byte
	From   identity.NodeID
	// Reason is the author's; What is what ran, or how it ended.
	User, Reason, What string
	Time               time.Time
	// Routine marks a run that a schedule has repeated, or that an alert has started.
	Routine bool
	// Unlogged notes only say that the machine is at work, and are not for the audit log.
	Unlogged bool
	// Repeats is set if the note stands for several runs.
	Repeats *jobv1.LedgerRepeats
}

func (r *Runner) note(kind NoteKind, run *jobv1.LedgerRun, at time.Time, what string) {
	r.cfg.Note(newNote(kind, run, at, what))
}

func newNote(kind NoteKind, run *jobv1.LedgerRun, at time.Time, what string) Note {
	res := run.GetResult()
	n := run.GetNote()
	out := Note{Kind: kind, User: n.GetUser(), Reason: n.GetReason(), What: what, Time: at, Routine: n.GetRoutine(), Unlogged: n.GetDeferred()}
	id, _ := hex.DecodeString(res.GetJob())
	copy(out.Session[:], id)
	if keyOf(run) != (key{version: 1}) {
		hash := sha256.Sum256(fmt.Appendln(nil, res.GetJob(), res.GetVersion(), res.GetRun()))
		copy(out.Session[4:], hash[:]) // it keeps the prefix that people know
	}
	if res.GetPolled() != nil {
		on := job.ID(out.Session).On(res.GetPolled())
		copy(out.Session[4:], on[:])
	}
	copy(out.From[:], n.GetFrom())
	if len(n.GetAuthor()) == ed25519.PublicKeySize {
		out.Author = n.GetAuthor()
	}
	return out
}

// audit tells the audit log what it lacks of a run.
func (r *Runner) audit(run *jobv1.LedgerRun) {
	res := run.GetResult()
	n := run.GetNote()
	if n == nil {
		return
	}
	if res.GetStarted() != 0 && !n.GetOpened() {
		r.note(Opened, run, time.UnixMilli(res.GetStarted()), n.GetWhat())
		n.Opened = true
	}
	if !over(run) {
		return
	}
	how := job.Word(res.GetState())
	if res.GetReason() != "" {
		how += ": " + res.GetReason()
	}
	switch {
	case n.GetOpened():
		r.note(Ended, run, time.UnixMilli(res.GetEnded()), how)
	case res.GetState() == denied:
		r.note(Refused, run, time.UnixMilli(res.GetEnded()), res.GetReason()+"; "+n.GetWhat())
	}
	run.Note = nil
}

func (r *Runner) keepReporting(ctx context.Context) {
	var due <-chan time.Time
	for poke(r.toReport); ; {
		select {
		case <-ctx.Done():
			return
		case <-due:
			due = nil
			r.report()
		case <-r.toReport:
			switch some, urgent := r.unreported(); {
			case urgent:
				r.report()
			case some && due == nil:
				due = time.After(settle)
			}
		}
	}
}

func (r *Runner) unreported() (some, urgent bool) {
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

// report puts each state that is new into the outbox. A crash may repeat one.
func (r *Runner) report() {
	type item struct {
		entry *entry
		run   *jobv1.LedgerRun
	}
	var items []item
	r.mu.Lock()
	anyOver := false
	for _, e := range r.ledger.entries {
		for _, run := range e.GetRuns() {
			if !run.GetReported() {
				r.auditOrCount(e, run)
				items = append(items, item{e, proto.CloneOf(&jobv1.LedgerRun{Result: run.GetResult(), Stdout: run.GetStdout(), Stderr: run.GetStderr()})})
				anyOver = anyOver || over(run)
			}
		}
	}
	if anyOver {
		_ = r.ledger.flush() // or a power cut would turn a reported end into an interruption
	}
	r.mu.Unlock()

	for _, it := range items {
		res := proto.CloneOf(it.run.GetResult())
		if over(it.run) {
			res.Stdout, res.Stderr = joined(it.run.GetStdout()), joined(it.run.GetStderr())
		}
		r.put(res)
		r.mu.Lock()
		run := it.entry.find(keyOf(it.run))
		if now := run.GetResult(); run != nil && now.GetState() == res.GetState() && now.GetAttempt() == res.GetAttempt() && now.GetReason() == res.GetReason() {
			run.Reported = true
			it.entry.trim(r.now(), r.hasEnded(it.entry, r.now()))
			_ = r.ledger.write(it.entry, false) // else it is reported again
			poke(r.wake)
		}
		r.mu.Unlock()
	}
}

func (r *Runner) put(res *jobv1.Result) {
	data, err := proto.Marshal(res)
	if err == nil {
		err = r.cfg.Outbox.Put(fleet.Results, data)
	}
	if err != nil {
		r.cfg.Log.Warn("result was not queued", "job", res.GetJob(), "error", err)
	}
}
