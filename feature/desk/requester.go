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

// What a machine takes from one local user.
const (
	maxTicketsPerHour  = 5
	maxMessagesPerHour = 30
	maxOpenOfUser      = 10
)

const (
	// maxMine is how many of their newest tickets a user sees.
	maxMine = 50
	// askTimeout is how long a user waits for a controller.
	askTimeout = 3 * time.Second
	// saveEvery is how often a full disk is tried again.
	saveEvery = 5 * time.Second
)

// requestService implements RequestService.
type requestService struct{ desk *desk }

// requester is the local user who calls.
type requester struct {
	*desk
	store *ticket.Store
	// self has the fields that all their events have.
	self *deskv1.TicketEvent
}

func (s requestService) requester(ctx context.Context) (*requester, error) {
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
	store, err := d.requests.open()
	return &requester{d, store, &deskv1.TicketEvent{
		Author: name, Account: int64(uid), Machine: machine.ID.String(), Device: machine.Name, Customer: identity.CustomerCode(machine.Customer),
	}}, err
}

// sees hides the tickets from before the machine moved to another customer, too.
func (r *requester) sees(opening *deskv1.TicketEvent) bool {
	return ticket.SameRequester(opening, r.self) && opening.GetCustomer() == r.self.GetCustomer()
}

// ids returns the IDs of the user's tickets, the last changed first.
func (r *requester) ids() (ids []string) {
	updated := map[string]int64{}
	r.store.Each(func(id string, t ticket.Summary) {
		if r.sees(t.GetOpening()) {
			ids = append(ids, id)
			updated[id] = t.GetUpdated()
		}
	})
	slices.SortFunc(ids, func(a, b string) int { return cmp.Or(cmp.Compare(updated[b], updated[a]), cmp.Compare(a, b)) })
	return ids[:min(len(ids), maxMine)]
}

// refresh takes in what a controller has of some tickets.
func (r *requester) refresh(ctx context.Context, ids ...string) error {
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := r.asking.Wait(ctx); err != nil {
		return err
	}
	got, err := r.controllers().Own(ctx, naming(ids))
	records, invalid := r.verifier.Valid(got.GetRecords(), r.host.Machine.Trust())
	records = slices.DeleteFunc(records, func(one ticket.Record) bool {
		return !slices.Contains(ids, one.Body.GetTicket()) || ticket.Internal(one.Body.GetKind())
	})
	r.keep(records...)
	return cmp.Or(err, invalid)
}

// keep adds records to the machine's copy. While its disk is full, they stay in memory.
func (r *requester) keep(records ...ticket.Record) {
	r.store.AddOrHold(records...)
	if len(r.store.Unsaved()) > 0 {
		select {
		case r.unsaved <- struct{}{}:
		default:
		}
	}
}

// saveRequests writes the tickets that are in memory only, once the disk takes them.
func (d *desk) saveRequests(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.unsaved:
		}

		store := d.requests.opened.Load()
		for isRunning := true; store.Flush() != nil && isRunning; {
			isRunning = retry.Pause(ctx, saveEvery)
		}
	}
}

// read leaves out those that cannot be read.
func (r *requester) read(ids ...string) (out []*deskv1.Ticket) {
	unsaved := r.store.Unsaved()
	for _, id := range ids {
		records, _ := r.store.Records(id)
		if t := ticket.WithTimeline(ticket.Ordered(records)); t != nil {
			t.Unsaved = slices.Contains(unsaved, id)
			out = append(out, t)
		}
	}
	return out
}

// Mine implements RequestService.
func (s requestService) Mine(ctx context.Context, req *deskv1.TicketRequest) (*deskv1.TicketList, error) {
	r, err := s.requester(ctx)
	if err != nil {
		return nil, err
	}
	ids := r.ids()
	if req.GetTicket() != "" {
		id, err := find(r.store, req.GetTicket(), r.sees)
		if err != nil {
			return nil, err
		}
		ids = []string{id}
	}
	out := &deskv1.TicketList{}
	if r.refresh(ctx, ids...) != nil {
		out.Warnings = []string{"the help desk cannot be reached just now, so newer answers may be missing"}
	}
	out.Tickets = r.read(ids...)
	out.Total = uint32(len(out.GetTickets()))
	return out, nil
}

// Send implements RequestService. It waits a moment for a controller to have the event.
func (s requestService) Send(ctx context.Context, req *deskv1.TicketEvent) (*deskv1.Ticket, error) {
	r, err := s.requester(ctx)
	if err != nil {
		return nil, err
	}
	e := proto.CloneOf(r.self)
	e.Text = req.GetText()
	if req.GetTicket() == "" {
		e.Kind = ticket.Requested
		e.Title = req.GetTitle()
		e.Mail = req.GetMail()
	} else if e.Ticket, err = find(r.store, req.GetTicket(), r.sees); err == nil {
		e.Kind = ticket.Reply
	} else {
		return nil, err
	}
	err = r.write(e)
	if err != nil && fault.Of(err).Reason == reasonUnanswered && r.refresh(ctx, r.ids()...) == nil { // some may have been answered since
		err = r.write(e)
	}
	if err != nil {
		return nil, err
	}
	for _, pause := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second} {
		if !r.store.Summary(e.GetTicket()).GetUnsent() || !r.host.Controllers.Reachable() || !retry.Pause(ctx, pause) || r.refresh(ctx, e.GetTicket()) != nil {
			break
		}
	}
	records, err := r.store.Records(e.GetTicket())
	t := ticket.WithTimeline(ticket.Ordered(records))
	if t != nil {
		t.Unsaved = slices.Contains(r.store.Unsaved(), t.GetId())
	}
	return t, err
}

func (r *requester) write(e *deskv1.TicketEvent) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	now := time.Now()
	own := r.read(r.ids()...)
	if err := withinLimits(e, own, now); err != nil {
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

	// The outbox sends from memory if it has to, and takes nothing back. So an event that can be neither
	// sent nor saved is refused before. Nothing would send an event that only the store has.
	if !r.host.Controllers.Reachable() {
		err = r.store.CheckWritable()
	}
	if err == nil {
		err = r.host.Outbox.Put(lane, entry)
	}
	if err != nil {
		return fault.New(fault.Unavailable, "nothing was sent, and this machine cannot save the ticket: %w", err).
			Try("make room on its disk, or call the help desk").Because(reasonUnsaved)
	}
	r.keep(record)
	return nil
}

// Reasons of refusals, which package page translates.
const (
	reasonUnanswered = "tickets-unanswered"
	reasonRate       = "tickets-rate"
	reasonUnsaved    = "tickets-unsaved"
)

// withinLimits counts what the user's tickets hold, so that a restart forgets nothing.
func withinLimits(e *deskv1.TicketEvent, own []*deskv1.Ticket, now time.Time) error {
	var open, tickets, messages int
	for _, t := range own {
		if t.GetId() == e.GetTicket() && t.GetCalls() > maxReplies {
			return fault.New(fault.Conflict, "ticket %s has %d replies, which is the limit", t.GetId(), maxReplies).Try("a new ticket")
		}
		if t.GetState() == ticket.StateOpen {
			open++
		}
		for _, past := range t.GetTimeline() {
			if ticket.ByMachine(past.GetKind()) && now.Sub(time.UnixMilli(past.GetTime())).Abs() < time.Hour {
				messages++
				if past.GetKind() == ticket.Requested {
					tickets++
				}
			}
		}
	}
	switch opens := e.GetKind() == ticket.Requested; {
	case opens && tickets >= maxTicketsPerHour:
		return fault.New(fault.Unavailable, "you have opened %d tickets within an hour, which is the limit", tickets).Try("add to one of them, or wait").Because(reasonRate)
	case messages >= maxMessagesPerHour:
		return fault.New(fault.Unavailable, "you have written %d messages within an hour, which is the limit", messages).Try("again later").Because(reasonRate)
	case opens && open >= maxOpenOfUser:
		return fault.New(fault.Unavailable, "%d of your tickets wait for an answer, which is the limit", open).Try("add to one of them").Because(reasonUnanswered)
	}
	return nil
}
