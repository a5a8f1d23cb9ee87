package desk

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/feature/desk/ticket"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/platform"
)

// Limits on what one local user may write.
const (
	maxTicketsPerHour  = 5
	maxMessagesPerHour = 30
	maxOpenPerUser     = 10
)

const (
	// maxOwnTickets is how many of their newest tickets a user sees.
	maxOwnTickets = 50
	// refreshTimeout is how long a user waits for a controller.
	refreshTimeout = 3 * time.Second
	// flushRetryInterval is how often writing to a full disk is tried again.
	flushRetryInterval = 5 * time.Second
)

// requestService implements RequestService, through which local users write and read their own
// tickets.
type requestService struct{ desk *desk }

// requester is the local user who has called RequestService.
type requester struct {
	*desk
	store *ticket.Store
	// template has the fields that all events of this user share.
	template *deskv1.TicketEvent
}

func (s requestService) callingUser(ctx context.Context) (*requester, error) {
	d := s.desk
	uid := caller.UID(ctx)
	if uid < 0 {
		return nil, fault.New(fault.Denied, "this system does not tell the node which user calls").Try("ask a technician to open the ticket")
	}

	name := platform.UserLabel(uid)
	if u, err := platform.LookupUID(uid); err == nil {
		name = u.Username
	}

	machine, _ := d.host.Machine.Trust().Device(d.host.Machine.ID)
	store, err := d.localTickets.open()
	return &requester{d, store, &deskv1.TicketEvent{
		Author: name, Account: int64(uid), Machine: machine.ID.String(), Device: machine.Name, Customer: identity.CustomerCode(machine.Customer),
	}}, err
}

// ownsTicket reports whether the user opened the ticket with the given opening event. Tickets from
// before the machine moved to another customer do not count.
func (r *requester) ownsTicket(opening *deskv1.TicketEvent) bool {
	return ticket.SameRequester(opening, r.template) && opening.GetCustomer() == r.template.GetCustomer()
}

// ticketIDs returns the IDs of the user's tickets, the most recently changed first.
func (r *requester) ticketIDs() (ids []string) {
	updated := map[string]int64{}
	r.store.Each(func(id string, t ticket.Summary) {
		if r.ownsTicket(t.GetOpening()) {
			ids = append(ids, id)
			updated[id] = t.GetUpdated()
		}
	})
	slices.SortFunc(ids, func(a, b string) int { return cmp.Or(cmp.Compare(updated[b], updated[a]), cmp.Compare(a, b)) })
	return ids[:min(len(ids), maxOwnTickets)]
}

// refreshTickets fetches the given tickets from a controller, and adds their valid records to the
// machine's copy.
func (r *requester) refreshTickets(ctx context.Context, ids ...string) error {
	if len(ids) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	if err := r.refreshLimiter.Wait(ctx); err != nil {
		return err
	}

	response, err := r.controllerClient().Own(ctx, requestForIDs(ids))
	records, verifyErr := r.verifier.FilterValid(response.GetRecords(), r.host.Machine.Trust())
	// Ignore records of tickets that were not asked for, and those that only technicians may see.
	records = slices.DeleteFunc(records, func(record ticket.Record) bool {
		return !slices.Contains(ids, record.Body.GetTicket()) || ticket.IsInternal(record.Body.GetKind())
	})
	r.storeRecords(records...)
	return cmp.Or(err, verifyErr)
}

// storeRecords adds records to the machine's copy. While the disk is full, they stay in memory.
func (r *requester) storeRecords(records ...ticket.Record) {
	r.store.AddOrHold(records...)
	if len(r.store.Unsaved()) > 0 {
		select {
		case r.saveNeeded <- struct{}{}:
		default:
		}
	}
}

// flushLocalTickets runs until ctx ends. Whenever records are held in memory only, it tries to
// write them until the disk accepts them.
func (d *desk) flushLocalTickets(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.saveNeeded:
		}

		store := d.localTickets.opened.Load()
		for isRunning := true; store.Flush() != nil && isRunning; {
			isRunning = retry.Pause(ctx, flushRetryInterval)
		}
	}
}

// readTickets returns the given tickets from the machine's copy, with their timelines. It leaves
// out tickets that cannot be read.
func (r *requester) readTickets(ids ...string) (out []*deskv1.Ticket) {
	unsaved := r.store.Unsaved()
	for _, id := range ids {
		records, _ := r.store.Records(id)
		if t := ticket.FoldWithTimeline(ticket.Ordered(records)); t != nil {
			t.Unsaved = slices.Contains(unsaved, id)
			out = append(out, t)
		}
	}
	return out
}

// Mine implements RequestService. It returns the caller's tickets, or only the one that req names.
func (s requestService) Mine(ctx context.Context, req *deskv1.TicketRequest) (*deskv1.TicketList, error) {
	r, err := s.callingUser(ctx)
	if err != nil {
		return nil, err
	}

	ids := r.ticketIDs()
	if req.GetTicket() != "" {
		id, err := findByPrefix(r.store, req.GetTicket(), r.ownsTicket)
		if err != nil {
			return nil, err
		}
		ids = []string{id}
	}

	out := &deskv1.TicketList{}
	if r.refreshTickets(ctx, ids...) != nil {
		out.Warnings = []string{"the help desk cannot be reached just now, so newer answers may be missing"}
	}
	out.Tickets = r.readTickets(ids...)
	out.Total = uint32(len(out.GetTickets()))
	return out, nil
}

// Send implements RequestService. It opens a ticket or replies to one, and then waits briefly for a
// controller to confirm the event.
func (s requestService) Send(ctx context.Context, req *deskv1.TicketEvent) (*deskv1.Ticket, error) {
	r, err := s.callingUser(ctx)
	if err != nil {
		return nil, err
	}

	e := proto.CloneOf(r.template)
	e.Text = req.GetText()
	if req.GetTicket() == "" {
		e.Kind = ticket.Requested
		e.Title = req.GetTitle()
		e.Mail = req.GetMail()
	} else if e.Ticket, err = findByPrefix(r.store, req.GetTicket(), r.ownsTicket); err == nil {
		e.Kind = ticket.Reply
	} else {
		return nil, err
	}

	err = r.submitEvent(e)
	// If too many tickets are unanswered, refresh them and try again, because some may have been
	// answered since.
	if err != nil && fault.Of(err).Reason == reasonUnanswered && r.refreshTickets(ctx, r.ticketIDs()...) == nil {
		err = r.submitEvent(e)
	}
	if err != nil {
		return nil, err
	}

	// Poll a few times, until a controller has the event or cannot be reached.
	for _, pause := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second} {
		if !r.store.Summary(e.GetTicket()).GetUnsent() || !r.host.Controllers.Reachable() || !retry.Pause(ctx, pause) || r.refreshTickets(ctx, e.GetTicket()) != nil {
			break
		}
	}

	records, err := r.store.Records(e.GetTicket())
	t := ticket.FoldWithTimeline(ticket.Ordered(records))
	if t != nil {
		t.Unsaved = slices.Contains(r.store.Unsaved(), t.GetId())
	}
	return t, err
}

// submitEvent checks the user's limits, signs e, and puts it into the outbox and the machine's
// copy.
func (r *requester) submitEvent(e *deskv1.TicketEvent) error {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()

	now := time.Now()
	own := r.readTickets(r.ticketIDs()...)
	if err := checkUserLimits(e, own, now); err != nil {
		return err
	}

	e.Time = now.UnixMilli()
	signed, err := ticket.Sign(e, r.host.Machine.Mesh, r.host.Machine.Key.Signer())
	if err != nil {
		return err
	}
	record, err := ticket.Decode(&deskv1.TicketRecord{Event: signed, Received: ticket.Unreceived})
	if err != nil {
		return err
	}
	entry, err := proto.Marshal(signed)
	if err != nil {
		return err
	}

	// The outbox sends from memory if it has to, and an entry cannot be withdrawn. So an event that
	// can be neither sent nor saved is refused beforehand. The outbox comes before the store,
	// because nothing would send an event that only the store has.
	if !r.host.Controllers.Reachable() {
		err = r.store.CheckWritable()
	}
	if err == nil {
		err = r.host.Outbox.Put(ticketLane, entry)
	}
	if err != nil {
		return fault.New(fault.Unavailable, "nothing was sent, and this machine cannot save the ticket: %w", err).
			Try("make room on its disk, or call the help desk").Because(reasonUnsaved)
	}
	r.storeRecords(record)
	return nil
}

// The reasons of refusals. Package page translates them for the user.
const (
	reasonUnanswered = "tickets-unanswered"
	reasonRate       = "tickets-rate"
	reasonUnsaved    = "tickets-unsaved"
)

// checkUserLimits returns an error if e would exceed one of the user's limits. It counts the events
// in own, the user's stored tickets, so that a restart does not reset the limits.
func checkUserLimits(e *deskv1.TicketEvent, own []*deskv1.Ticket, now time.Time) error {
	var open, tickets, messages int
	for _, t := range own {
		if t.GetId() == e.GetTicket() && t.GetCalls() > maxReplies {
			return fault.New(fault.Conflict, "ticket %s has %d replies, which is the limit", t.GetId(), maxReplies).Try("a new ticket")
		}
		if t.GetState() == ticket.StateOpen {
			open++
		}
		for _, past := range t.GetTimeline() {
			if ticket.IsByMachine(past.GetKind()) && now.Sub(time.UnixMilli(past.GetTime())).Abs() < time.Hour {
				messages++
				if past.GetKind() == ticket.Requested {
					tickets++
				}
			}
		}
	}

	switch isOpening := e.GetKind() == ticket.Requested; {
	case isOpening && tickets >= maxTicketsPerHour:
		return fault.New(fault.Unavailable, "you have opened %d tickets within an hour, which is the limit", tickets).Try("add to one of them, or wait").Because(reasonRate)
	case messages >= maxMessagesPerHour:
		return fault.New(fault.Unavailable, "you have written %d messages within an hour, which is the limit", messages).Try("again later").Because(reasonRate)
	case isOpening && open >= maxOpenPerUser:
		return fault.New(fault.Unavailable, "%d of your tickets wait for an answer, which is the limit", open).Try("add to one of them").Because(reasonUnanswered)
	}
	return nil
}
