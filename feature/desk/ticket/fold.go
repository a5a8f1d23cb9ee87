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

// Unreceived is a record's Received time while no controller is known to have the event.
const Unreceived = math.MaxInt64

// Ordered sorts the records of one ticket: the opening first, and then the others by the time they
// were received. It drops replies that are not from the ticket's requester. It returns nil if the
// opening is missing.
func Ordered(records []Record) []Record {
	all := slices.SortedFunc(slices.Values(records), func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.GetReceived(), b.GetReceived()), cmp.Compare(a.Body.GetTime(), b.Body.GetTime()), bytes.Compare(a.Hash[:], b.Hash[:]))
	})

	first := slices.IndexFunc(all, func(r Record) bool { return IsOpening(r.Body.GetKind()) })
	if first < 0 {
		return nil
	}
	opening := all[first]
	all = slices.Insert(slices.Delete(all, first, first+1), 0, opening)
	return slices.DeleteFunc(all, func(r Record) bool { return r.Body.GetKind() == Reply && !SameRequester(opening.Body, r.Body) })
}

// SameRequester reports whether e was written by the local user who opened the ticket. It compares
// the user's name as well as the account number, because systems reuse the number of a deleted
// account.
func SameRequester(opening, e *deskv1.TicketEvent) bool {
	return opening.GetKind() == Requested && opening.GetMachine() == e.GetMachine() &&
		opening.GetAccount() == e.GetAccount() && opening.GetAuthor() == e.GetAuthor()
}

// Fold computes a ticket's state from the result of Ordered. It does not set the deadline or the
// timeline. It returns nil if there are no records.
func Fold(ordered []Record) *deskv1.Ticket {
	if len(ordered) == 0 {
		return nil
	}

	t := &deskv1.Ticket{Id: ordered[0].Body.GetTicket(), Opening: ordered[0].TimelineEvent()}
	// The opening's text and event ID are shown only in the timeline.
	t.Opening.Text = ""
	t.Opening.Id = ""

	// A call is an event that calls for an answer. answeredCalls and closedCalls are the numbers of
	// calls that the authors of answers and of closings had seen.
	var callTimes []int64
	var answeredCalls, closedCalls uint32
	var workedOn bool
	for _, r := range ordered {
		e := r.Body
		switch e.GetKind() {
		case Requested, Alerted, Opened, Reply, Reopened:
			callTimes = append(callTimes, r.Time())
		case Answer:
			answeredCalls = max(answeredCalls, e.GetHeard())
		case Closed:
			closedCalls = max(closedCalls, e.GetHeard())
		case Assigned:
			t.Assignee = e.GetAssignee()
		case Resolved:
			// The end of an alert closes its ticket, unless a technician has worked on the ticket
			// since it was last closed.
			if !workedOn {
				closedCalls = max(closedCalls, uint32(len(callTimes)))
			}
		}

		if r.changesAddress() {
			t.Opening.Mail = e.GetMail()
		}
		if IsByTechnician(e.GetKind()) {
			workedOn = e.GetKind() != Closed
		}
		t.Severity = cmp.Or(r.GetSeverity(), t.GetSeverity())
		// Clock is set if earlier events of the ticket were dated in the future. It then replaces
		// their wrong time.
		t.Updated = cmp.Or(r.GetClock(), max(t.GetUpdated(), r.Time()))
		t.Unsent = t.GetUnsent() || r.GetReceived() == Unreceived
	}

	t.Calls = uint32(len(callTimes))
	switch {
	case closedCalls >= t.GetCalls():
		t.State = StateClosed
	case answeredCalls >= t.GetCalls():
		t.State = StateAnswered
	default:
		t.State = StateOpen
		// The ticket has been waiting since the oldest unanswered call.
		t.Since = callTimes[max(answeredCalls, closedCalls)]
	}
	return t
}

// FoldWithTimeline is like Fold, but also fills in the ticket's timeline.
func FoldWithTimeline(ordered []Record) *deskv1.Ticket {
	t := Fold(ordered)
	for _, r := range ordered {
		t.Timeline = append(t.Timeline, r.TimelineEvent())
	}
	return t
}

// TimelineEvent returns a copy of the event in the form that a timeline shows.
func (r Record) TimelineEvent() *deskv1.TicketEvent {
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

// Time returns when a controller received the event, in Unix milliseconds. If no controller has, it
// returns the author's time.
func (r Record) Time() int64 {
	if r.GetReceived() == Unreceived {
		return r.Body.GetTime()
	}
	return cmp.Or(r.GetClock(), r.GetReceived())
}
