package desk

import (
	"context"
	"slices"

	deskv1 "warren/api/warren/desk/v1"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Count implements TicketStoreService. It returns a period's figures for the monthly report. Past
// crises are not recorded, so it always applies the deadlines that hold outside a crisis.
func (s *server) Count(_ context.Context, req *deskv1.CountTicketsRequest) (*deskv1.TicketCounts, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}
	roster := s.host.Controller.Roster()
	reader := viewer{roster.ScopeOf(req.GetReader()), roster}
	// ScopeOf returns a scope without a name if there is no such technician.
	if reader.Name == "" {
		return nil, fault.New(fault.Denied, "tickets are counted only for a technician").Try("again on a technician's machine")
	}

	ids, incomplete := ticketsToCount(store, req, reader)
	// The empty device ID serves only to learn whether the register of components has been read.
	// Without the register, it is not known which machines get the deadline for critical ones.
	_, isRegisterRead := s.register.Critical("")
	counts := &deskv1.TicketCounts{Incomplete: incomplete || len(*s.failedPeers.Load()) > 0, DeadlinesUnknown: !isRegisterRead}
	cache := termsCache{}
	// Figures are also missing if a customer's tickets were erased up to a time in or after the
	// period.
	for _, customer := range req.GetCustomers() {
		wasErased := cache.lookUp(roster, customer).profile.GetErased() >= req.GetFrom()
		counts.Incomplete = counts.GetIncomplete() || wasErased
	}

	deadlineOf := func(t *deskv1.Ticket) int64 {
		terms := cache.lookUp(roster, t.GetOpening().GetCustomer())
		return t.GetSince() + fleet.AnswerTime(terms.profile, s.isCritical(t), false).Milliseconds()
	}
	period := periodTally{counts: counts, from: req.GetFrom(), to: req.GetTo(), deadlineOf: deadlineOf}
	for _, id := range ids {
		records, err := store.Records(id)
		if err != nil {
			counts.Incomplete = true
		}
		period.addTicket(ticket.Ordered(records))
	}
	return counts, nil
}

// ticketsToCount returns the IDs of the requested tickets that may affect the period's figures.
// incomplete is true if some such tickets are damaged, or hidden from reader.
func ticketsToCount(store *ticket.Store, req *deskv1.CountTicketsRequest, reader viewer) (ids []string, incomplete bool) {
	machines := slices.Sorted(slices.Values(req.GetMachines()))
	// A ticket is selected if the request lists its machine, and that machine still belongs to the
	// ticket's customer. It is also selected if the request lists its customer, or lists nothing at
	// all.
	isSelected := func(opening *deskv1.TicketEvent) bool {
		if _, isListed := slices.BinarySearch(machines, opening.GetMachine()); isListed {
			if identity.SameCustomer(reader.roster.Machine(opening.GetMachine()).GetCustomer(), opening.GetCustomer()) {
				return true
			}
		}
		return len(machines)+len(req.GetCustomers()) == 0 || slices.Contains(req.GetCustomers(), opening.GetCustomer())
	}

	store.Each(func(id string, t ticket.Summary) {
		opening := t.GetOpening()
		endedBefore := t.GetState() == ticket.StateClosed && t.GetUpdated() < req.GetFrom()
		switch {
		case opening == nil: // a damaged ticket may be any customer's
			incomplete = incomplete || t.Damaged
		// Skip tickets that were not asked for, or whose customer is hidden from the reader.
		case !isSelected(opening) || !reader.HasCustomer(opening.GetCustomer()):
		// Skip tickets that lie outside the period. A damaged ticket may only seem to have ended
		// before it.
		case opening.GetTime() > req.GetTo() || endedBefore && !t.Damaged:
		case !reader.canRead(opening):
			incomplete = true
		default:
			ids = append(ids, id)
			incomplete = incomplete || t.Damaged
		}
	})
	return ids, incomplete
}

// periodTally adds up the tickets of one period. All its times are Unix milliseconds.
type periodTally struct {
	counts   *deskv1.TicketCounts
	from, to int64
	// deadlineOf returns the deadline of a ticket that waits for an answer.
	deadlineOf func(*deskv1.Ticket) int64
}

func (p periodTally) contains(at int64) bool { return p.from <= at && at < p.to }

// addTicket replays a ticket's events up to the end of the period, and adds the ticket to the
// counts.
func (p periodTally) addTicket(ordered []ticket.Record) {
	// before and after are the ticket's states around each event. A ticket that does not exist yet
	// counts as closed, so that its opening is treated like a reopening.
	before := &deskv1.Ticket{State: ticket.StateClosed}
	var openedInPeriod, closedInPeriod, awaitsFirstAnswer bool
	for i, r := range ordered {
		at := r.Time()
		if at >= p.to {
			break
		}
		after := ticket.Fold(ordered[:i+1])

		// A wait for an answer ends when the event changes the time since which the ticket has been
		// waiting.
		endsWait := before.GetState() == ticket.StateOpen && after.GetSince() != before.GetSince()
		isAnswer := endsWait && ticket.IsByTechnician(r.Body.GetKind())
		if endsWait {
			p.addWait(before, at, isAnswer)
		}
		if isAnswer && awaitsFirstAnswer && p.contains(at) {
			p.counts.FirstAnswers++
			p.counts.FirstAnswerTime += max(0, at-before.GetSince())
		}
		awaitsFirstAnswer = awaitsFirstAnswer && !isAnswer

		// A ticket counts as opened if any opening or reopening is in the period. It counts as
		// closed only if it was closed in the period and not reopened before the period's end.
		switch wasClosed, isClosed := before.GetState() == ticket.StateClosed, after.GetState() == ticket.StateClosed; {
		case wasClosed && !isClosed:
			openedInPeriod = openedInPeriod || p.contains(at)
			closedInPeriod = false
			awaitsFirstAnswer = true
		case isClosed && !wasClosed:
			closedInPeriod = p.contains(at)
		}
		before = after
	}

	// before is now the state at the end of the period, which also ends any wait that is still
	// going on.
	if before.GetState() == ticket.StateOpen {
		p.addWait(before, p.to, false)
	}
	if openedInPeriod {
		p.counts.Opened++
	}
	if closedInPeriod {
		p.counts.Closed++
	}
	if before.GetState() != ticket.StateClosed {
		p.counts.StillOpen++
	}
}

// addWait counts one wait for an answer, which ended at until, as late or in time. A missed
// deadline counts for the period in which the deadline passed, whether or not an answer came later.
func (p periodTally) addWait(waiting *deskv1.Ticket, until int64, answered bool) {
	switch deadline := p.deadlineOf(waiting); {
	case deadline < until && p.contains(deadline):
		p.counts.Late++
	case deadline >= until && answered && p.contains(until):
		p.counts.InTime++
	}
}
