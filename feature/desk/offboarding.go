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

// left counts a customer's tickets in one item, whose Id changes when one of them does.
func (d *desk) left(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	list, err := d.controllers().Queue(ctx, &deskv1.ListTicketsRequest{Customer: customer.Code, All: true, Limit: maxListed})
	if err != nil {
		return nil, err
	}
	if list.GetTotal() == 0 {
		return nil, nil
	}
	var updated int64
	for _, t := range list.GetTickets() {
		updated = max(updated, t.GetUpdated())
	}
	shown := &customerv1.OffboardingItem{Kind: "tickets", Name: strconv.Itoa(int(list.GetTotal())), Id: strconv.FormatInt(updated, 10)}
	return []host.Item{{Shown: shown, End: customer.Erase}}, nil
}

// assignedTo lists a technician's tickets that are not closed, each with the step that frees it.
func (d *desk) assignedTo(ctx context.Context, technician string) (items []host.Item, _ error) {
	list, err := d.controllers().Queue(ctx, &deskv1.ListTicketsRequest{Assignee: technician, Limit: maxListed})
	if err != nil {
		return nil, err
	}

	for _, t := range list.GetTickets() {
		shown := &customerv1.OffboardingItem{Kind: "ticket", Name: t.GetId(), Id: t.GetId(), Detail: t.GetOpening().GetTitle(), Note: "assigned"}
		free := func(ctx context.Context) error {
			_, err := deskService{d}.Write(ctx, &deskv1.TicketEvent{Kind: ticket.Assigned, Ticket: t.GetId()})
			return err
		}
		items = append(items, host.Item{Shown: shown, End: free})
	}

	return items, nil
}

// export writes a customer's tickets, if they have any, from the events whose signatures hold.
func (d *desk) export(ctx context.Context, customer host.Customer, archive host.Archive) error {
	records, err := d.recordsOf(ctx, customer.Code)
	if err != nil {
		return err
	}
	var tickets []*deskv1.Ticket
	for _, id := range slices.Sorted(maps.Keys(records)) {
		t := ticket.WithTimeline(ticket.Ordered(records[id]))
		if t.GetOpening().GetCustomer() != customer.Code {
			continue
		}
		t.Assignee = ""
		t.Timeline = slices.DeleteFunc(t.GetTimeline(), func(e *deskv1.TicketEvent) bool { return ticket.Internal(e.GetKind()) })
		tickets = append(tickets, t)
	}
	if len(tickets) == 0 {
		return nil
	}
	return host.WriteJSON(archive, "tickets.json", tickets)
}

// recordsOf fetches all pages of a customer's records, and groups them by ticket.
func (d *desk) recordsOf(ctx context.Context, customer string) (map[string][]ticket.Record, error) {
	byTicket := map[string][]ticket.Record{}
	req := &deskv1.ExportTicketsRequest{Customer: customer}
	for {
		page, err := d.controllers().Export(ctx, req)
		if err != nil {
			return nil, err
		}
		records, err := d.verifier.Valid(page.GetRecords(), d.host.Machine.Trust())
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

// Export implements TicketStoreService.
func (k *keeper) Export(ctx context.Context, req *deskv1.ExportTicketsRequest) (*deskv1.ExportedTickets, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	who := k.readerOf(ctx)
	var ids []string
	store.Each(func(id string, t ticket.Summary) {
		if id >= req.GetFrom() && t.GetOpening().GetCustomer() == req.GetCustomer() && who.sees(t.GetOpening()) {
			ids = append(ids, id)
		}
	})
	slices.Sort(ids)

	page := &deskv1.ExportedTickets{}
	size := 0
	for _, id := range ids {
		if size >= answerBytes {
			page.Next = id
			break
		}
		records, err := store.Records(id)
		if err != nil {
			return nil, fault.New(fault.Unavailable, "the controller cannot read ticket %s: %w", id, err).Try("check that file")
		}
		for _, m := range messages(records) {
			page.Records = append(page.Records, m)
			size += proto.Size(m)
		}
	}
	return page, nil
}
