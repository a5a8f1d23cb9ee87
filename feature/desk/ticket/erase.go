package ticket

import (
	"fmt"
	"slices"
)

// Erasures maps a customer's code to the time up to which their tickets are erased, in Unix
// milliseconds.
type Erasures map[string]int64

// Erase deletes what the erasures cover, and has Add leave it out from now on. A ticket whose file
// cannot be changed stays, and the next call tries it again. The error names one such ticket.
func (s *Store) Erase(erasures Erasures) error {
	s.files.Lock()
	s.erasures = erasures
	s.files.Unlock()

	var ids []string
	s.Each(func(id string, t Summary) {
		if erasures.cover(t.customer, t.earliest) {
			ids = append(ids, id)
		}
	})
	var failure error
	for _, id := range ids {
		if err := s.add(id, nil); err != nil {
			failure = fmt.Errorf("erase ticket %s: %w", id, err)
		}
	}
	return failure
}

func (e Erasures) cover(customer string, time int64) bool {
	until, found := e[customer]
	return found && time <= until
}

// filter returns a function that tells which of the records of one ticket are erased. An alert's
// ticket has the same id after an erasure, so the newer records stay if one of them opens it again.
func (e Erasures) filter(records []Record) (erased func(Record) bool) {
	customer := customerOf(records)
	if _, found := e[customer]; !found {
		return func(Record) bool { return false }
	}
	old := func(r Record) bool { return e.cover(customer, r.earliest()) }
	openedSince := slices.ContainsFunc(records, func(r Record) bool { return Opens(r.Body.GetKind()) && !old(r) })
	return func(r Record) bool { return old(r) || !openedSince }
}

// customerOf believes only the events from which a ticket's id follows, since the id binds the
// customer. It is empty where the records have no such event.
func customerOf(records []Record) string {
	for _, r := range records {
		if kind := r.Body.GetKind(); Opens(kind) || kind == Resolved {
			return r.Body.GetCustomer()
		}
	}
	return ""
}

// earliest is the time by which an erasure judges a record. The signed time catches an event that
// is delivered again, and the controller's time an author whose clock is ahead.
func (r Record) earliest() int64 { return min(r.Body.GetTime(), r.GetReceived()) }
