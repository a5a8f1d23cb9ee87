package ticket

import (
	"fmt"
	"slices"
)

// Erasures maps a customer's code to the time up to which their tickets are erased, in Unix
// milliseconds.
type Erasures map[string]int64

// Erase deletes the records that the erasures cover, and makes Add ignore such records from now on.
// If a ticket's file cannot be changed, the ticket stays, and the next call tries again. The error
// names one such ticket.
func (s *Store) Erase(erasures Erasures) error {
	s.filesMu.Lock()
	s.erasures = erasures
	s.filesMu.Unlock()

	var ids []string
	s.Each(func(id string, t Summary) {
		if erasures.covers(t.customer, t.earliestTime) {
			ids = append(ids, id)
		}
	})

	var failure error
	for _, id := range ids {
		// Rewriting a ticket drops its erased records.
		if err := s.updateTicket(id, nil); err != nil {
			failure = fmt.Errorf("erase ticket %s: %w", id, err)
		}
	}
	return failure
}

func (e Erasures) covers(customer string, time int64) bool {
	until, found := e[customer]
	return found && time <= until
}

// erasedFunc takes the records of one ticket, and returns a function that reports whether one of
// them is erased. Normally the whole ticket is erased. But an alert's ticket keeps its ID after an
// erasure, so the records after the erasure time stay if one of them opens the ticket again.
func (e Erasures) erasedFunc(records []Record) (isErased func(Record) bool) {
	customer := customerOf(records)
	if _, found := e[customer]; !found {
		return func(Record) bool { return false }
	}

	isOld := func(r Record) bool { return e.covers(customer, r.earliestTime()) }
	openedSince := slices.ContainsFunc(records, func(r Record) bool { return IsOpening(r.Body.GetKind()) && !isOld(r) })
	return func(r Record) bool { return isOld(r) || !openedSince }
}

// customerOf returns the customer of the ticket that the records belong to. It trusts only the
// events from which the ticket's ID is derived, because the ID binds the customer. It returns "" if
// there is no such event.
func customerOf(records []Record) string {
	for _, r := range records {
		if kind := r.Body.GetKind(); IsOpening(kind) || kind == Resolved {
			return r.Body.GetCustomer()
		}
	}
	return ""
}

// earliestTime returns the time that is compared with an erasure's time. The signed time catches an
// old event that is delivered again. The received time catches an author whose clock is ahead.
func (r Record) earliestTime() int64 { return min(r.Body.GetTime(), r.GetReceived()) }
