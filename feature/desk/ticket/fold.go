package ticket

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
)

// The states of a ticket.
const (
	StateOpen     = "open"
	StateAnswered = "answered"
	StateClosed   = "closed"
)

// Unreceived is the time of an event that no controller is known to have taken.
const Unreceived = math.MaxInt64

// Ordered returns the events of one ticket that count: the opening, and then the others by time. It
// is empty while the opening is missing. Only the requester's replies count.
func Ordered(records []Record) []Record {
	all := slices.SortedFunc(slices.Values(records), func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.GetReceived(), b.GetReceived()), cmp.Compare(a.Body.GetTime(), b.Body.GetTime()), bytes.Compare(a.Hash[:], b.Hash[:]))
	})
	first := slices.IndexFunc(all, func(r Record) bool { return Opens(r.Body.GetKind()) })
	if first < 0 {
		return nil
	}
	opening := all[first]
	all = slices.Insert(slices.Delete(all, first, first+1), 0, opening)
	return slices.DeleteFunc(all, func(r Record) bool { return r.Body.GetKind() == Reply && !SameRequester(opening.Body, r.Body) })
}

// SameRequester reports whether e is by the local user who has opened a ticket. The name counts too,
// since systems give the number of a deleted account to the next.
func SameRequester(opening, e *deskv1.TicketEvent) bool {
	return opening.GetKind() == Requested && opening.GetMachine() == e.GetMachine() &&
		opening.GetAccount() == e.GetAccount() && opening.GetAuthor() == e.GetAuthor()
}

// Fold returns the ticket that Ordered events make, without deadline and timeline. It is nil for none.
func Fold(ordered []Record) *deskv1.Ticket {
	if len(ordered) == 0 {
		return nil
	}
	t := &deskv1.Ticket{Id: ordered[0].Body.GetTicket(), Opening: ordered[0].Shown()}
	t.Opening.Text = ""
	t.Opening.Id = ""
	var calls []int64
	var answered, closed uint32
	var tended bool
	for _, r := range ordered {
		e := r.Body
		switch e.GetKind() {
		case Requested, Alerted, Opened, Reply, Reopened:
			calls = append(calls, r.Time())
		case Answer:
			answered = max(answered, e.GetHeard())
		case Closed:
			closed = max(closed, e.GetHeard())
		case Assigned:
			t.Assignee = e.GetAssignee()
		case Resolved:
			// An alert's end closes its ticket, unless a technician has worked on it since it was last closed.
			if !tended {
				closed = max(closed, uint32(len(calls)))
			}
		}
		if r.changesAddress() {
			t.Opening.Mail = e.GetMail()
		}
		if ByTechnician(e.GetKind()) {
			tended = e.GetKind() != Closed
		}
		t.Severity = cmp.Or(r.GetSeverity(), t.GetSeverity())
		t.Updated = cmp.Or(r.GetClock(), max(t.GetUpdated(), r.Time()))
		t.Unsent = t.GetUnsent() || r.GetReceived() == Unreceived
	}
	t.Calls = uint32(len(calls))
	switch {
	case closed >= t.GetCalls():
		t.State = StateClosed
	case answered >= t.GetCalls():
		t.State = StateAnswered
	default:
		t.State = StateOpen
		t.Since = calls[max(answered, closed)]
	}
	return t
}

// WithTimeline is Fold with the events.
func WithTimeline(ordered []Record) *deskv1.Ticket {
	t := Fold(ordered)
	for _, r := range ordered {
		t.Timeline = append(t.Timeline, r.Shown())
	}
	return t
}

// Shown is the event as a timeline has it.
func (r Record) Shown() *deskv1.TicketEvent {
	e := proto.CloneOf(r.Body)
	e.Mesh = nil
	e.Time = r.Time()
	e.Id = hex.EncodeToString(r.Hash[:12])
	if r.changesAddress() {
		e.Kind = Addressed
		e.Title = ""
		e.Text = ""
	}
	return e
}

// Time is when a controller took the event, or else its author's time.
func (r Record) Time() int64 {
	if r.GetReceived() == Unreceived {
		return r.Body.GetTime()
	}
	return cmp.Or(r.GetClock(), r.GetReceived())
}
