package desk

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	"warren/feature/desk/ticket"
	"warren/node/fault"
	"warren/node/host"
)

// remainingTickets returns one offboarding item that stands for all of a customer's tickets, or no
// item if there are none. The item's Id changes whenever one of the tickets does.
func (d *desk) remainingTickets(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	list, err := d.controllerClient().Queue(ctx, &deskv1.ListTicketsRequest{Customer: customer.Code, All: true, Limit: maxListLimit})
	if err != nil {
		return nil, err
	}
	if list.GetTotal() == 0 {
		return nil, nil
	}

	var lastUpdated int64
	for _, t := range list.GetTickets() {
		lastUpdated = max(lastUpdated, t.GetUpdated())
	}
	shown := &customerv1.OffboardingItem{Kind: "tickets", Name: strconv.Itoa(int(list.GetTotal())), Id: strconv.FormatInt(lastUpdated, 10)}
	return []host.Item{{Shown: shown, End: customer.Erase}}, nil
}

// assignedTickets returns an offboarding item for each ticket that is assigned to technician and
// not closed. Ending the item unassigns the ticket.
func (d *desk) assignedTickets(ctx context.Context, technician string) (items []host.Item, _ error) {
	list, err := d.controllerClient().Queue(ctx, &deskv1.ListTicketsRequest{Assignee: technician, Limit: maxListLimit})
	if err != nil {
		return nil, err
	}

	for _, t := range list.GetTickets() {
		shown := &customerv1.OffboardingItem{Kind: "ticket", Name: t.GetId(), Id: t.GetId(), Detail: t.GetOpening().GetTitle(), Note: "assigned"}
		unassign := func(ctx context.Context) error {
			_, err := deskService{d}.Write(ctx, &deskv1.TicketEvent{Kind: ticket.Assigned, Ticket: t.GetId()})
			return err
		}
		items = append(items, host.Item{Shown: shown, End: unassign})
	}

	return items, nil
}

// exportTickets writes a customer's tickets to archive, if there are any. It leaves out the
// assignees and the internal events.
func (d *desk) exportTickets(ctx context.Context, customer host.Customer, archive host.Archive) error {
	records, err := d.fetchCustomerRecords(ctx, customer.Code)
	if err != nil {
		return err
	}

	var tickets []*deskv1.Ticket
	for _, id := range slices.Sorted(maps.Keys(records)) {
		t := ticket.FoldWithTimeline(ticket.Ordered(records[id]))
		if t.GetOpening().GetCustomer() != customer.Code {
			continue
		}
		t.Assignee = ""
		t.Timeline = slices.DeleteFunc(t.GetTimeline(), func(e *deskv1.TicketEvent) bool { return ticket.IsInternal(e.GetKind()) })
		tickets = append(tickets, t)
	}

	if len(tickets) == 0 {
		return nil
	}
	return host.WriteJSON(archive, "tickets.json", tickets)
}

// fetchCustomerRecords fetches and verifies all records of a customer's tickets, and groups them by
// ticket ID.
func (d *desk) fetchCustomerRecords(ctx context.Context, customer string) (map[string][]ticket.Record, error) {
	byTicket := map[string][]ticket.Record{}
	req := &deskv1.ExportTicketsRequest{Customer: customer}
	for {
		page, err := d.controllerClient().Export(ctx, req)
		if err != nil {
			return nil, err
		}
		records, err := d.verifier.FilterValid(page.GetRecords(), d.host.Machine.Trust())
		if err != nil {
			return nil, err
		}

		for _, r := range records {
			id := r.Body.GetTicket()
			byTicket[id] = append(byTicket[id], r)
		}
		if page.GetNext() == "" {
			return byTicket, nil
		}
		req.From = page.GetNext()
	}
}

// Export implements TicketStoreService. It returns one page of the records of a customer's tickets,
// in the order of the tickets' IDs.
func (s *server) Export(ctx context.Context, req *deskv1.ExportTicketsRequest) (*deskv1.ExportedTickets, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	v := s.viewerOf(ctx)
	var ids []string
	store.Each(func(id string, t ticket.Summary) {
		if id >= req.GetFrom() && t.GetOpening().GetCustomer() == req.GetCustomer() && v.canRead(t.GetOpening()) {
			ids = append(ids, id)
		}
	})
	slices.Sort(ids)

	page := &deskv1.ExportedTickets{}
	size := 0
	for _, id := range ids {
		if size >= maxResponseBytes {
			page.Next = id
			break
		}
		records, err := store.Records(id)
		if err != nil {
			return nil, fault.New(fault.Unavailable, "the controller cannot read ticket %s: %w", id, err).Try("check that file")
		}
		for _, m := range recordsToProto(records) {
			page.Records = append(page.Records, m)
			size += proto.Size(m)
		}
	}
	return page, nil
}
