package runner

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

const (
	// A note has noteText bytes. A session names devices in freeNotes of them, and then in one
	// every lateNote, so that no job fills the machine's audit queue.
	noteText  = 256
	freeNotes = 8
	lateNote  = 10 * time.Minute

	// gatherNames is how long names wait for others to share a note.
	gatherNames = time.Second
)

// session is what the audit log has of a book. It lasts while orders run.
type session struct {
	// id is zero while it is not open.
	id [16]byte
	// names are the orders that have begun, and that no note has told of.
	names []*order
	notes int
	noted time.Time
	ends  map[jobv1.State]int
}

// count takes in the end of an order that has begun.
func (s *session) count(end jobv1.State) {
	if s.ends == nil {
		s.ends = map[jobv1.State]int{}
	}
	s.ends[end]++
}

// audit tells the audit log what it lacks of a book. With quiet, the session ends.
func (b *book) audit(r *Runner, p *pass, quiet bool) {
	s := &b.session
	note := func(kind NoteKind, what string) {
		r.cfg.Note(Note{
			Kind: kind, Session: s.id, Author: b.job.GetAuthor(), From: b.from, User: b.job.GetUser(), Reason: b.job.GetTerms().GetReason(), What: what, Time: p.now,
			Routine: b.job.Schedule.Recurs() || b.job.GetTerms().GetTrigger() != nil,
		})
	}
	if s.id == [16]byte{} {
		if len(s.names) == 0 {
			return
		}
		copy(s.id[:4], b.job.ID[:]) // the prefix that people know
		rand.Read(s.id[4:])         // never fails, see crypto/rand
		first := b.job
		first.Polled = &jobv1.Polled{Device: s.names[0].GetDevice(), Name: s.names[0].GetName()}
		s.names = s.names[1:]
		note(Opened, noteOf(first, b.from).GetWhat())
		s.noted = p.now
	}
	wait := gatherNames
	if s.notes >= freeNotes {
		wait = lateNote
	}
	if wait -= p.now.Sub(s.noted).Abs(); len(s.names) > 0 && wait > 0 && !quiet {
		p.again(wait)
		return
	}
	for len(s.names) > 0 {
		s.notes++
		s.noted = p.now
		note(Noted, s.takeNames(b.job.ID.Short(), s.notes >= freeNotes))
	}
	if quiet {
		var ends []string
		for _, state := range slices.Sorted(maps.Keys(s.ends)) {
			ends = append(ends, fmt.Sprint(s.ends[state], " ", job.Word(state)))
		}
		if len(b.open) > 0 {
			ends = append(ends, fmt.Sprint(len(b.open), " waiting"))
		}
		note(Ended, strings.Join(ends, ", "))
		*s = session{}
	}
}

// takeNames is a note's text, with as many names as fit. The last counts the rest by source.
func (s *session) takeNames(id string, last bool) string {
	text := "job " + id + " also on"
	n := 0
	for ; n < len(s.names) && (n == 0 || len(text)+len(s.names[n].GetName())+1 <= noteText); n++ {
		text += " " + s.names[n].GetName()
	}
	if n == len(s.names) || !last {
		s.names = s.names[n:]
		return text
	}
	sources := map[string]int{}
	for _, o := range s.names {
		_, source, _ := strings.Cut(o.GetName(), ".")
		sources[source]++
	}
	text = fmt.Sprintf("job %s also on %d devices that its results list:", id, len(s.names))
	for _, source := range slices.Sorted(maps.Keys(sources)) {
		text += fmt.Sprintf(" %d of %s,", sources[source], source)
	}
	s.names = nil
	return strings.TrimSuffix(text, ",")
}
