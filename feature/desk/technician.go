package desk

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/command"
	"warren/feature/desk/ticket"
	"warren/internal/safetext"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
)

// deskService implements DeskService, which technicians call on their own machine.
type deskService struct{ desk *desk }

// authorizeRead returns the desk, and an error if the caller may not read.
func (s deskService) authorizeRead(ctx context.Context) (*desk, error) {
	return s.desk, s.desk.host.Caller.Reader(ctx)
}

// List implements DeskService.
func (s deskService) List(ctx context.Context, req *deskv1.ListTicketsRequest) (*deskv1.TicketList, error) {
	d, err := s.authorizeRead(ctx)
	if err == nil && req.GetCustomer() != "" {
		req.Customer, err = d.host.Records.Customer(ctx, req.GetCustomer())
	}
	if err == nil && req.GetDevice() != "" {
		req.Machine, _, _, err = d.findDevice(ctx, req.GetDevice())
	}
	if err != nil {
		return nil, err
	}
	return d.controllerClient().Queue(ctx, req)
}

// Get implements DeskService.
func (s deskService) Get(ctx context.Context, req *deskv1.TicketRequest) (*deskv1.Ticket, error) {
	d, err := s.authorizeRead(ctx)
	if err != nil {
		return nil, err
	}
	return d.verifyTicket(d.controllerClient().Read(ctx, req))
}

// verifyTicket verifies the records in a controller's response, and computes the ticket from them.
// It takes the two results of the call, and passes an error on unchanged.
func (d *desk) verifyTicket(stored *deskv1.StoredTicket, err error) (*deskv1.Ticket, error) {
	if err != nil {
		return nil, err
	}

	reported := stored.GetTicket()
	records, err := d.verifier.FilterValid(stored.GetRecords(), d.host.Machine.Trust())
	if err != nil {
		return nil, err
	}
	t := ticket.FoldWithTimeline(ticket.Ordered(slices.DeleteFunc(records, func(r ticket.Record) bool { return r.Body.GetTicket() != reported.GetId() })))
	if t == nil {
		return nil, fault.New(fault.Conflict, "the controller has sent a ticket without its opening").Try("warren status").Says(fault.ControllerWrong)
	}
	dropRemovedAssignee(t, d.host.Machine.Trust())

	// These fields, and the sessions and jobs, are not signed. They are taken as the controller
	// reports them.
	t.Critical = reported.GetCritical()
	t.Crisis = reported.GetCrisis()
	t.Deadline = reported.GetDeadline()
	t.NoMailServer = reported.GetNoMailServer()
	t.Undelivered = reported.GetUndelivered()
	t.DeliveryUnknown = reported.GetDeliveryUnknown()
	for _, name := range reported.GetWriters() {
		if _, isShown := d.host.Machine.Shown().TechnicianByName(name); isShown {
			t.Writers = append(t.Writers, name)
		}
	}
	for _, e := range reported.GetTimeline() {
		if e.GetKind() == "session" || e.GetKind() == "job" {
			t.Timeline = insertByTime(t.GetTimeline(), e)
		}
	}
	return t, nil
}

// insertByTime inserts e after the last event that is not later than e, but never before the
// opening. It does not sort the timeline, because a wrong clock may have dated the ticket's own
// events out of order.
func insertByTime(timeline []*deskv1.TicketEvent, e *deskv1.TicketEvent) []*deskv1.TicketEvent {
	at := len(timeline)
	for at > 1 && timeline[at-1].GetTime() > e.GetTime() {
		at--
	}
	return slices.Insert(timeline, at, e)
}

// Write implements DeskService. It signs an event with the technician's key, and sends it to a
// controller.
func (s deskService) Write(ctx context.Context, req *deskv1.TicketEvent) (*deskv1.Ticket, error) {
	d := s.desk
	person, key, err := d.host.Caller.Signer(ctx)
	if err != nil {
		return nil, err
	}
	// An observer may not write tickets, unless a "monitor" grant lets them write for some
	// customer.
	if rights := d.host.Machine.View.MonitorRights(person); rights.Observer && rights.Write.None() {
		return nil, caller.ReadOnly(person)
	}

	e := &deskv1.TicketEvent{Kind: req.GetKind(), Time: time.Now().UnixMilli(), Author: person.Name, Text: req.GetText()}
	switch {
	case e.GetKind() == ticket.Opened:
		err = d.draftOpening(ctx, e, req)
	case e.GetKind() == ticket.Addressed:
		err = d.draftAddress(ctx, e, req)
	case ticket.IsByTechnician(e.GetKind()):
		err = d.draftChange(ctx, e, req)
	default:
		err = fault.New(fault.Invalid, "a technician cannot write an event of the kind %.20q", e.GetKind()).Try("warren tickets --help")
	}
	if err != nil {
		return nil, err
	}

	signed, err := ticket.Sign(e, d.host.Machine.Mesh, key)
	if err != nil {
		return nil, err
	}
	stored, err := d.controllerClient().Add(ctx, signed)
	// A controller does not reveal whether the assignee exists. If this machine knows the assignee,
	// give a more precise error.
	if err != nil && fault.KindOf(err) == fault.NotFound && e.GetAssignee() != "" {
		if t, ok := d.host.Machine.Shown().TechnicianByName(e.GetAssignee()); ok && !t.Revoked {
			return nil, fault.New(fault.NotFound, "%s may not work on this ticket, so it cannot be assigned to them", t.Name).
				Try("a grant in the policy for its machine or customer, or another technician").Says(fault.CannotWorkOn, t.Name)
		}
	}
	return d.verifyTicket(stored, err)
}

// draftChange completes e, an event for the existing ticket that req names. It checks that the
// event fits the ticket's state.
func (d *desk) draftChange(ctx context.Context, e, req *deskv1.TicketEvent) error {
	t, err := d.verifyTicket(d.controllerClient().Read(ctx, &deskv1.TicketRequest{Ticket: req.GetTicket()}))
	if err != nil {
		return err
	}

	e.Ticket = t.GetId()
	switch closed := t.GetState() == ticket.StateClosed; {
	case e.GetKind() == ticket.Closed && closed:
		return fault.New(fault.Conflict, "ticket %s is closed already", t.GetId()).Try("warren tickets show %s", t.GetId()).Says(fault.DoneAlready)
	case e.GetKind() == ticket.Reopened && !closed:
		return fault.New(fault.Conflict, "ticket %s is not closed", t.GetId()).Try("warren tickets show %s", t.GetId()).Says(fault.DoneAlready)
	case e.GetKind() == ticket.Assigned:
		e.Assignee = req.GetAssignee()
	case e.GetKind() == ticket.Answer || e.GetKind() == ticket.Closed:
		// Heard is how many of the ticket's calls for an answer the technician has seen. By default
		// that is all of them.
		e.Heard = min(cmp.Or(req.GetHeard(), t.GetCalls()), t.GetCalls())
	}
	return nil
}

// draftAddress completes e as the note that changes a ticket's mail address. The note's text is for
// older versions, which show it as an ordinary note.
func (d *desk) draftAddress(ctx context.Context, e, req *deskv1.TicketEvent) error {
	// Refuse while any controller is too old to know such a change.
	if err := d.host.Machine.View.GateControllers(command.TicketAddressesSince, "a ticket's address can be changed"); err != nil {
		return err
	}

	e.Kind = ticket.Note
	e.Title = ticket.Addressed
	e.Mail = req.GetMail()
	e.Text = "Answers are mailed to " + cmp.Or(strings.TrimSpace(req.GetMail()), "nobody") + "."
	return d.draftChange(ctx, e, req)
}

// draftOpening completes e as the opening of a new ticket. If req names an alert, the alert
// determines the machine and the customer. If req names a machine, the machine determines the
// customer.
func (d *desk) draftOpening(ctx context.Context, e, req *deskv1.TicketEvent) (err error) {
	e.Title = req.GetTitle()
	e.Mail = req.GetMail()
	if req.GetCustomer() != "" {
		if e.Customer, err = d.host.Records.Customer(ctx, req.GetCustomer()); err != nil {
			return err
		}
	}

	var customerLabel string
	switch {
	case req.GetAlert() != "" && req.GetDevice() != "":
		return fault.New(fault.Invalid, "an alert names its own machine").Try("only the alert")
	case req.GetAlert() != "":
		alert, err := d.findAlert(ctx, req.GetAlert())
		if err != nil {
			return err
		}
		e.Alert = alert.GetId()
		e.Machine = alert.GetNode()
		e.Device = alert.GetDevice()
		customerLabel = alert.GetCustomer()
		summary := cmp.Or(alert.GetSummary(), alert.GetName())
		e.Title = cmp.Or(e.GetTitle(), safetext.Cut(summary, ticket.MaxTitle))
		e.Text = cmp.Or(e.GetText(), alert.GetAction())
	case req.GetDevice() != "":
		if e.Machine, e.Device, customerLabel, err = d.findDevice(ctx, req.GetDevice()); err != nil {
			return err
		}
	default:
		return nil
	}

	if e.GetCustomer() != "" && !identity.SameCustomer(customerLabel, e.GetCustomer()) {
		return fault.New(fault.Invalid, "that machine or alert does not belong to the customer %s", e.GetCustomer()).Try("again without the customer").
			Says(fault.OtherCustomer, cmp.Or(e.GetDevice(), e.GetTitle()))
	}
	e.Customer = identity.CustomerCode(customerLabel)
	return nil
}

// findDevice looks up a member, or else a device without an agent.
func (d *desk) findDevice(ctx context.Context, query string) (id, name, customer string, _ error) {
	member, notFoundErr := directory.Find(d.host.Machine.Shown(), query)
	if notFoundErr == nil {
		return member.ID.String(), member.Name, member.Customer, nil
	}

	// If the search fails, notFoundErr is returned.
	found, _ := d.host.Devices.Search(ctx, &fleetv1.SearchRequest{Selector: []string{query}, RecordsOnly: true})
	for _, hit := range found.GetHits() {
		if r := hit.GetRecord(); r.GetName() == query {
			return r.GetId(), r.GetName(), r.GetCustomer(), nil
		}
	}
	return "", "", "", notFoundErr
}

func (d *desk) findAlert(ctx context.Context, prefix string) (*fleetv1.Alert, error) {
	found, err := controller.Client(d.host.Controllers, fleetv1connect.NewAlertServiceClient).List(ctx, &fleetv1.ListAlertsRequest{Id: strings.ToLower(prefix), MaxMachines: 1})
	if err != nil {
		return nil, err
	}
	return client.OneAlert(found.GetAlerts(), prefix)
}
