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
	"warren/mesh/identity"
)

// A job can run on thousands of sensors or virtual machines; each such run is an order, and an
// orderSet has the orders of one version of the job. The audit log gets one session for the whole
// set: an opening note with the first device, notes that list further devices, and a closing note
// that counts the outcomes.

const (
	// An audit note has up to maxNoteText bytes. A session lists devices in up to burstNotes notes,
	// and after that in one note every slowNoteInterval, so that no job fills the machine's audit
	// queue.
	maxNoteText      = 256
	burstNotes       = 8
	slowNoteInterval = 10 * time.Minute

	// maxCustomerMark is how much of a note its customer can take.
	maxCustomerMark = identity.MaxName + 12

	// noteBatchDelay is how long device names are collected so that they share a note.
	noteBatchDelay = time.Second
)

// auditSession is the state of an orderSet's session. It lasts while orders run.
type auditSession struct {
	// id is zero while the session is not open.
	id [16]byte
	// unlisted has the orders that have started, and whose devices no note has listed yet.
	unlisted []*order
	notes    int // how many notes have listed devices
	lastNote time.Time
	ends     map[jobv1.State]int // how many orders have ended in each state
	customer string              // customer is the result of otherCustomer, with which the session's notes are marked.
}

// countEnd counts the final state of an order that had started.
func (s *auditSession) countEnd(end jobv1.State) {
	if s.ends == nil {
		s.ends = map[jobv1.State]int{}
	}
	s.ends[end]++
}

// updateAudit opens the set's audit session if necessary, and lists the newly started orders in it.
// With endSession, it also ends the session. p is the current round of the scheduler.
func (set *orderSet) updateAudit(r *Runner, p *pass, endSession bool) {
	s := &set.session
	note := func(kind NoteKind, what string) {
		r.cfg.Note(Note{
			Kind: kind, Session: s.id, Author: set.job.GetAuthor(), From: set.from, User: set.job.GetUser(), Reason: set.job.GetTerms().GetReason(), What: what, Time: p.now,
			Customer: s.customer, Routine: set.job.Schedule.Recurs() || set.job.GetTerms().GetTrigger() != nil,
		})
	}

	// Open the session as soon as an order has started. The opening note names the first device.
	if s.id == [16]byte{} {
		if len(s.unlisted) == 0 {
			return
		}
		s.customer = set.otherCustomer(r.cfg.Plan())
		copy(s.id[:4], set.job.ID[:]) // the short job ID that users know
		rand.Read(s.id[4:])           // never fails, see crypto/rand
		first := set.job
		first.Polled = &jobv1.Polled{Device: s.unlisted[0].GetDevice(), Name: s.unlisted[0].GetName()}
		s.unlisted = s.unlisted[1:]
		note(Opened, auditNoteOf(first, set.from).GetWhat())
		s.lastNote = p.now
	}

	// Collect more names until the next note is due.
	wait := noteBatchDelay
	if s.notes >= burstNotes {
		wait = slowNoteInterval
	}
	wait -= p.now.Sub(s.lastNote).Abs()
	if len(s.unlisted) > 0 && wait > 0 && !endSession {
		p.wakeWithin(wait)
		return
	}

	if s.customer != "" && len(s.unlisted) > 0 { // devices of others may have joined the set
		s.customer = set.otherCustomer(r.cfg.Plan())
	}
	for len(s.unlisted) > 0 {
		s.notes++
		s.lastNote = p.now
		note(Noted, s.takeNames(set.job.ID.Short(), s.notes >= burstNotes))
	}

	if endSession {
		var ends []string
		for _, state := range slices.Sorted(maps.Keys(s.ends)) {
			ends = append(ends, fmt.Sprint(s.ends[state], " ", job.Word(state)))
		}
		if len(set.open) > 0 {
			ends = append(ends, fmt.Sprint(len(set.open), " waiting"))
		}
		note(Ended, strings.Join(ends, ", "))
		*s = auditSession{}
	}
}

// otherCustomer returns the code of the customer of all the set's devices. It is empty if they have
// several, or that of this machine.
func (set *orderSet) otherCustomer(plan job.Plan) string {
	var commonCustomer string
	for device := range set.orders {
		customer := plan.GroupsOf(device).Customer
		if identity.SameCustomer(customer, plan.Self.Customer) || commonCustomer != "" && !identity.SameCustomer(customer, commonCustomer) {
			return ""
		}
		commonCustomer = customer
	}
	return identity.CustomerCode(commonCustomer)
}

// takeNames removes as many orders from unlisted as fit into a note, and returns the note's text.
// If mustTakeAll is set and not all fit, it removes them all, and the text counts them by source
// (their broker or cloud account) instead.
func (s *auditSession) takeNames(id string, mustTakeAll bool) string {
	text := "job " + id + " also on"
	room := maxNoteText
	if s.customer != "" {
		room -= maxCustomerMark
	}
	n := 0
	for ; n < len(s.unlisted) && (n == 0 || len(text)+len(s.unlisted[n].GetName())+1 <= room); n++ {
		text += " " + s.unlisted[n].GetName()
	}
	if n == len(s.unlisted) || !mustTakeAll {
		s.unlisted = s.unlisted[n:]
		return text
	}

	sources := map[string]int{}
	for _, o := range s.unlisted {
		_, source, _ := strings.Cut(o.GetName(), ".") // names are DEVICE.SOURCE
		sources[source]++
	}
	text = fmt.Sprintf("job %s also on %d devices that its results list:", id, len(s.unlisted))
	for _, source := range slices.Sorted(maps.Keys(sources)) {
		text += fmt.Sprintf(" %d of %s,", sources[source], source)
	}
	s.unlisted = nil
	return strings.TrimSuffix(text, ",")
}
