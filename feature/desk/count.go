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

// Count implements TicketStoreService. Past crises are not recorded, so the deadlines are those
// outside a crisis.
func (k *keeper) Count(_ context.Context, req *deskv1.CountTicketsRequest) (*deskv1.TicketCounts, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	roster := k.host.Controller.Roster()
	who := reader{roster.ScopeOf(req.GetReader()), roster}
	if who.Name == "" {
		return nil, fault.New(fault.Denied, "tickets are counted only for a technician").Try("again on a technician's machine")
	}

	ids, incomplete := ticketsToCount(store, req, who)
	_, registerRead := k.register.Critical("")
	counts := &deskv1.TicketCounts{Incomplete: incomplete || len(*k.uncopied.Load()) > 0, DeadlinesUnknown: !registerRead}
	cache := termsCache{}
	for _, customer := range req.GetCustomers() {
		wasErased := cache.lookUp(roster, customer).profile.GetErased() >= req.GetFrom()
		counts.Incomplete = counts.GetIncomplete() || wasErased
	}

	deadlineOf := func(t *deskv1.Ticket) int64 {
		agreed := cache.lookUp(roster, t.GetOpening().GetCustomer())
		return t.GetSince() + fleet.AnswerTime(agreed.profile, k.isCritical(t), false).Milliseconds()
	}
	period := tally{counts: counts, from: req.GetFrom(), to: req.GetTo(), deadlineOf: deadlineOf}
	for _, id := range ids {
		records, err := store.Records(id)
		if err != nil {
			counts.Incomplete = true
		}
		period.addTicket(ticket.Ordered(records))
	}
	return counts, nil
}

// ticketsToCount returns the IDs of the selected tickets that may bear on the period. incomplete
// reports that others of them cannot be read, or not by this reader.
func ticketsToCount(store *ticket.Store, req *deskv1.CountTicketsRequest, who reader) (ids []string, incomplete bool) {
	machines := slices.Sorted(slices.Values(req.GetMachines()))
	isSelected := func(opening *deskv1.TicketEvent) bool {
		if _, named := slices.BinarySearch(machines, opening.GetMachine()); named {
			if identity.SameCustomer(who.roster.Machine(opening.GetMachine()).GetCustomer(), opening.GetCustomer()) {
				return true
			}
		}
		return len(machines)+len(req.GetCustomers()) == 0 || slices.Contains(req.GetCustomers(), opening.GetCustomer())
	}

	store.Each(func(id string, t ticket.Summary) {
		opening := t.GetOpening()
		endedBefore := t.GetState() == ticket.StateClosed && t.GetUpdated() < req.GetFrom()
		switch {
		case opening == nil: // it may be any customer's
			incomplete = incomplete || t.Damaged
		case !isSelected(opening) || !who.HasCustomer(opening.GetCustomer()):
		case opening.GetTime() > req.GetTo() || endedBefore && !t.Damaged:
		case !who.sees(opening):
			incomplete = true
		default:
			ids = append(ids, id)
			incomplete = incomplete || t.Damaged
		}
	})
	return ids, incomplete
}

// tally adds up the tickets of one period.
type tally struct {
	counts   *deskv1.TicketCounts
	from, to int64
	// deadlineOf gives the deadline of a ticket that waits for an answer.
	deadlineOf func(*deskv1.Ticket) int64
}

func (p tally) contains(at int64) bool { return p.from <= at && at < p.to }

// addTicket replays a ticket's events up to the end of the period.
func (p tally) addTicket(ordered []ticket.Record) {
	before := &deskv1.Ticket{State: ticket.StateClosed}
	var opened, closed, awaitsFirstAnswer bool
	for i, r := range ordered {
		at := r.Time()
		if at >= p.to {
			break
		}
		after := ticket.Fold(ordered[:i+1])

		endsWait := before.GetState() == ticket.StateOpen && after.GetSince() != before.GetSince()
		answers := endsWait && ticket.ByTechnician(r.Body.GetKind())
		if endsWait {
			p.addWait(before, at, answers)
		}
		if answers && awaitsFirstAnswer && p.contains(at) {
			p.counts.FirstAnswers++
			p.counts.FirstAnswerTime += max(0, at-before.GetSince())
		}
		awaitsFirstAnswer = awaitsFirstAnswer && !answers

		switch wasClosed, isClosed := before.GetState() == ticket.StateClosed, after.GetState() == ticket.StateClosed; {
		case wasClosed && !isClosed:
			opened = opened || p.contains(at)
			closed = false
			awaitsFirstAnswer = true
		case isClosed && !wasClosed:
			closed = p.contains(at)
		}
		before = after
	}

	if before.GetState() == ticket.StateOpen {
		p.addWait(before, p.to, false)
	}
	if opened {
		p.counts.Opened++
	}
	if closed {
		p.counts.Closed++
	}
	if before.GetState() != ticket.StateClosed {
		p.counts.StillOpen++
	}
}

// addWait judges a ticket's wait for an answer, which lasted until a time. A missed deadline counts
// for the period in which it passed, whether or not the answer came later.
func (p tally) addWait(waiting *deskv1.Ticket, until int64, answered bool) {
	switch deadline := p.deadlineOf(waiting); {
	case deadline < until && p.contains(deadline):
		p.counts.Late++
	case deadline >= until && answered && p.contains(until):
		p.counts.InTime++
	}
}
