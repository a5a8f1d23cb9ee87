package desk

import (
	"cmp"
	"strings"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	"warren/feature/desk/ticket"
	"warren/internal/fold"
)

// filter selects the tickets that a ListTicketsRequest asks for.
type filter struct {
	req *deskv1.ListTicketsRequest
	// now is the current time in Unix milliseconds.
	now int64
	// words and idPrefix are two readings of the search text: as lower-case words of the title, and
	// as the beginning of an ID.
	words    []string
	idPrefix string
}

func newFilter(req *deskv1.ListTicketsRequest, now time.Time) filter {
	return filter{req: req, now: now.UnixMilli(), words: fold.Words(req.GetSearch()), idPrefix: ticket.NormalizeID(req.GetSearch())}
}

// matches reports whether t meets all conditions of the request, except the one that
// matchesDeadline checks.
func (f filter) matches(t *deskv1.Ticket) bool {
	return (f.req.GetAll() || t.GetState() != ticket.StateClosed) && f.matchesInAnyState(t)
}

func (f filter) matchesInAnyState(t *deskv1.Ticket) bool {
	allows := func(wanted, value string) bool { return wanted == "" || wanted == value }
	return allows(f.req.GetCustomer(), t.GetOpening().GetCustomer()) &&
		allows(f.req.GetMachine(), t.GetOpening().GetMachine()) &&
		allows(f.req.GetAssignee(), t.GetAssignee()) &&
		f.matchesSearch(t)
}

func (f filter) matchesSearch(t *deskv1.Ticket) bool {
	if strings.HasPrefix(t.GetId(), f.idPrefix) {
		return true
	}
	return fold.HasAll(t.GetOpening().GetTitle(), f.words)
}

func (f filter) matchesDeadline(deadline int64) bool {
	return !f.req.GetOverdue() || f.isOverdue(deadline)
}

func (f filter) isOverdue(deadline int64) bool { return deadline != 0 && deadline < f.now }

// addToCounts counts one ticket in the totals of list.
func (f filter) addToCounts(list *deskv1.TicketList, state string, deadline int64) {
	list.Total++
	if state == ticket.StateOpen {
		list.Open++
	}
	if f.isOverdue(deadline) {
		list.Overdue++
	}
}

func (f filter) maxTickets() int {
	return int(min(cmp.Or(f.req.GetLimit(), defaultListLimit), maxListLimit))
}
