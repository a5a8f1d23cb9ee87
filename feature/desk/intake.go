package desk

import (
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
)

// Limits on the events that a controller accepts from one machine, whichever users the machine says
// they are from. Further events wait in the machine's outbox.
const (
	maxOpenPerMachine    = 100
	machineEventBurst    = 300
	machineEventInterval = time.Minute
)

// maxReplies is how many replies a requester may add to one ticket.
const maxReplies = 200

var errTooMany = errors.New("the machine has sent too much")

// senderState tracks a machine that has delivered events from its outbox. It is not saved. After a
// restart the controller receives all events again, and finds that it already has them.
type senderState struct {
	// stream identifies the machine's outbox stream, and sequence is the last entry of it that was
	// handled.
	stream, sequence uint64
	limiter          *rate.Limiter
	// heldBack is true if the machine's next event was over a limit.
	heldBack bool
}

// receiveBatch stores a batch of events from a machine's outbox, and acknowledges the last entry
// that it has handled. An unacceptable entry is acknowledged and dropped. An entry that is over a
// limit stops the batch.
func (s *server) receiveBatch(b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	s.intakeMu.Lock()
	defer s.intakeMu.Unlock()
	sender := s.senders[b.GetNode()]
	if sender == nil {
		sender = &senderState{limiter: rate.NewLimiter(rate.Every(machineEventInterval), machineEventBurst)}
		s.senders[b.GetNode()] = sender
	}
	if sender.stream != b.GetStream() {
		sender.stream = b.GetStream()
		sender.sequence = 0
	}

	for _, entry := range b.GetEntries() {
		if entry.GetSequence() <= sender.sequence {
			continue
		}
		err := s.acceptFromMachine(store, entry.GetBody(), b.GetNode(), sender.limiter)
		if sender.heldBack = errors.Is(err, errTooMany); sender.heldBack {
			break
		}
		if err != nil {
			return nil, err
		}
		sender.sequence = entry.GetSequence()
	}
	return &fleetv1.Receipt{Sequence: sender.sequence}, nil
}

// acceptFromMachine checks and stores one event from the machine whose ID is node. It returns nil
// if the event was stored or is to be dropped. After an error the machine sends the event again.
func (s *server) acceptFromMachine(store *ticket.Store, body []byte, node string, limiter *rate.Limiter) error {
	signed := &warrenv1.Statement{}
	if proto.Unmarshal(body, signed) != nil {
		return nil
	}

	r, verifyErr := ticket.Verify(&deskv1.TicketRecord{Event: signed}, s.host.Machine.Trust())
	event, machine := r.Body, s.host.Controller.Roster().Machine(node)
	if machine == nil { // the machine will send the event again
		return errors.New("the roster does not have the machine yet")
	}
	// Drop an event that is invalid, is of a kind that machines do not write, or names another
	// machine or customer.
	isInvalid := verifyErr != nil || !ticket.IsByMachine(event.GetKind())
	if isInvalid || event.GetMachine() != node || !identity.SameCustomer(machine.GetCustomer(), event.GetCustomer()) {
		return nil
	}

	// Ignore an event that is already stored.
	stored, err := store.Records(event.GetTicket())
	if err != nil || slices.ContainsFunc(stored, func(h ticket.Record) bool { return h.Hash == r.Hash }) {
		return err
	}

	// A reply must come from the ticket's requester, name the ticket's customer and stay within
	// maxReplies. Calls counts the events that ask for an answer: the opening and the replies,
	// among others.
	switch t := store.Summary(event.GetTicket()); {
	case event.GetKind() == ticket.Reply && (!ticket.SameRequester(t.GetOpening(), event) || t.GetOpening().GetCustomer() != event.GetCustomer() || t.GetCalls() > maxReplies):
		return nil
	// A new ticket must have an unused ID, and name the machine and its customer correctly.
	case event.GetKind() == ticket.Requested && (t.Ticket != nil || event.GetCustomer() != identity.CustomerCode(machine.GetCustomer()) || !s.hasOrHadName(node, event.GetDevice())):
		return nil
	// Hold back a new ticket while the machine has too many open ones, and any event that exceeds
	// the machine's rate.
	case event.GetKind() == ticket.Requested && countOpenTickets(store, node) >= maxOpenPerMachine, !limiter.Allow():
		return errTooMany
	}
	return s.storeEvent(store, r)
}

// hasOrHadName reports whether name is the current or a former name of the machine whose ID is
// node. The check keeps a machine from passing its tickets off as another machine's.
func (s *server) hasOrHadName(node, name string) bool {
	log := s.host.Machine.Trust()
	current, _ := log.DeviceByName(name)
	former, _ := log.FormerlyNamed(name)
	return current.ID.String() == node || former.ID.String() == node
}

// countOpenTickets counts the tickets from a machine's users that wait for an answer.
func countOpenTickets(store *ticket.Store, node string) (n int) {
	store.Each(func(_ string, t ticket.Summary) {
		if e := t.GetOpening(); t.GetState() == ticket.StateOpen && e.GetKind() == ticket.Requested && e.GetMachine() == node {
			n++
		}
	})
	return n
}

// heldBackMachines returns the names of the machines whose events wait because of the limits. It
// includes only machines whose tickets pass canRead.
func (s *server) heldBackMachines(canRead func(opening *deskv1.TicketEvent) bool) (names []string) {
	s.intakeMu.Lock()
	defer s.intakeMu.Unlock()
	for node, sender := range s.senders {
		m := s.host.Controller.Roster().Machine(node)
		if sender.heldBack && m != nil && canRead(&deskv1.TicketEvent{Machine: node, Customer: identity.CustomerCode(m.GetCustomer())}) {
			names = append(names, m.GetName())
		}
	}
	slices.Sort(names)
	return names
}

// storeEvent stamps an event with the time of its receipt and saves it. s.intakeMu must be held.
func (s *server) storeEvent(store *ticket.Store, r ticket.Record) error {
	store.StampReceived(r, time.Now())
	if err := store.Add(r); err != nil {
		return fault.New(fault.Unavailable, "the controller cannot save the ticket: %w", err).Try("make room on its disk").Says(fault.ControllerDisk)
	}
	s.wakeNotifyLoop()
	return nil
}

// Add implements TicketStoreService. It stores an event that the calling technician has signed, and
// returns the updated ticket.
func (s *server) Add(ctx context.Context, signed *warrenv1.Statement) (*deskv1.StoredTicket, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	log := s.host.Machine.Trust()
	v := s.viewerOf(ctx)
	r, err := ticket.Verify(&deskv1.TicketRecord{Event: signed}, log)
	if err != nil {
		return nil, err
	}
	// The event must be of a kind that technicians write, and its signer must be the caller and not
	// be revoked.
	if t, _ := log.Technician(r.Signer()); !ticket.IsByTechnician(r.Body.GetKind()) || t.Revoked || t.Name != v.Name {
		return nil, fault.New(fault.Denied, "only the technician who has signed an event may hand it in").Try("again on a technician's machine")
	}

	if err := s.attachSeverity(ctx, r); err != nil {
		return nil, err
	}
	if err := s.acceptFromTechnician(store, r, v); err != nil {
		return nil, err
	}
	if r.GetReceived() != 0 { // only a stored record has a Received time
		s.shareRecords(ctx, r)
	}
	return s.Read(ctx, &deskv1.TicketRequest{Ticket: r.Body.GetTicket()})
}

// acceptFromTechnician checks that author may add r to its ticket, and stores r.
func (s *server) acceptFromTechnician(store *ticket.Store, r ticket.Record, author viewer) error {
	s.intakeMu.Lock()
	defer s.intakeMu.Unlock()

	event := r.Body
	// existing.Ticket is nil if this controller has no ticket with that ID.
	existing := store.Summary(event.GetTicket())
	assignee := viewer{author.roster.ScopeOf(event.GetAssignee()), author.roster}
	isActive := existing.Ticket != nil && existing.GetState() != ticket.StateClosed
	// The button beside an alert sends an opening even if it only leads to the alert's existing
	// ticket. Such an opening must not reopen an answered ticket, so it is stored only if it moves
	// the deadline of an open one.
	changesUrgency := r.GetSeverity() != "" && (r.GetSeverity() == "critical") != (existing.GetSeverity() == "critical")
	movesDeadline := changesUrgency && existing.GetState() == ticket.StateOpen

	switch isOpening := event.GetKind() == ticket.Opened; {
	// The first four cases check that the author may read and write both the ticket that the event
	// would open and the existing one. A ticket that the author may not read is reported as not
	// found.
	case isOpening && !author.canRead(event) && event.GetCustomer() == "" && event.GetMachine() == "":
		return fault.New(fault.Denied, "you work for some customers only, so the ticket needs one").Try("again with a customer or a machine").Says(fault.ChooseCustomer)
	case isOpening && !author.canRead(event):
		return fault.New(fault.Denied, "the policy gives you no access to what this ticket is about").Try("ask an admin").Says(fault.NotGranted)
	case (!isOpening || existing.Ticket != nil) && !author.canRead(existing.GetOpening()):
		return fault.New(fault.NotFound, "there is no ticket %q", event.GetTicket()).Try("warren tickets --all").Says(fault.NoSuchName, event.GetTicket())
	case isOpening && !author.canWrite(event), existing.Ticket != nil && !author.canWrite(existing.GetOpening()):
		return fault.New(fault.Denied, "%s may read this customer's tickets, but not write them", author.Name).Try("ask an admin for --monitor write").
			Says(fault.OnlyWatches)
	case isOpening && isActive && !movesDeadline: // the alert already has a ticket
		return nil
	// Heard is how many of the ticket's requests for an answer ("calls") the author had seen. If
	// that is more than this controller has, some events have not been copied here yet.
	case event.GetHeard() > existing.GetCalls():
		return fault.New(fault.Conflict, "this controller does not have all of ticket %s yet", event.GetTicket()).Try("again in a moment").Says(fault.ControllerNotReady)
	case event.GetAssignee() != "" && (assignee.Name == "" || !assignee.canWrite(existing.GetOpening())):
		return fault.New(fault.NotFound, "there is no technician %.70q who may work on this ticket", event.GetAssignee()).Try("warren technicians").
			Says(fault.CannotWorkOn, event.GetAssignee())
	}
	return s.storeEvent(store, r)
}

// Alert implements TicketStoreService. It signs and stores an event about an alert for this
// controller's notifier. An alert that fires again reopens its ticket.
func (s *server) Alert(ctx context.Context, e *deskv1.TicketEvent) (*deskv1.TicketRecords, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	self := &s.host.Machine
	if rpc.RequestHeader(ctx).Get(fleet.CallerHeader) != self.ID.String() {
		return nil, fault.New(fault.Denied, "a controller signs only the alerts of its own notifier").Try("warren tickets open --alert ID")
	}

	e.Customer = identity.CustomerCode(e.GetCustomer())
	// The severity is stored beside the event, and is not signed.
	severity := e.GetSeverity()
	e.Severity = ""
	signed, err := ticket.Sign(e, self.Mesh, self.Key.Signer())
	if err != nil {
		return nil, err
	}
	r, err := ticket.Verify(&deskv1.TicketRecord{Event: signed}, self.Trust())
	if err != nil {
		return nil, err
	}
	if e.GetKind() == ticket.Alerted {
		r.Severity = severity
	}

	s.intakeMu.Lock()
	err = s.storeEvent(store, r)
	s.intakeMu.Unlock()
	if err != nil {
		return nil, err
	}
	s.shareRecords(ctx, r)
	return &deskv1.TicketRecords{}, nil
}

// attachSeverity sets r.Severity to the alert's present severity, if r opens the ticket of an
// alert. It looks the alert up with the rights of the calling technician.
func (s *server) attachSeverity(ctx context.Context, r ticket.Record) error {
	if r.Body.GetAlert() == "" || !ticket.IsOpening(r.Body.GetKind()) {
		return nil
	}

	callCtx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set(fleet.CallerHeader, rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	alerts := controller.Client(s.monitoring.HTTPClient(), fleetv1connect.NewAlertServiceClient)
	found, err := alerts.List(callCtx, &fleetv1.ListAlertsRequest{Id: r.Body.GetAlert(), Limit: 1, MaxMachines: 1})
	if err != nil {
		return fault.New(fault.Unavailable, "the controller cannot tell the alert's severity: %w", err).Try("again in a moment").Says(fault.ControllerNotReady)
	}
	if len(found.GetAlerts()) == 0 {
		return fault.New(fault.Unavailable, "this controller does not list the alert, so it cannot tell its severity").Try("again in a moment").
			Says(fault.ControllerNotReady)
	}

	r.Severity = found.GetAlerts()[0].GetSeverity()
	return nil
}

// Own implements TicketStoreService. It returns to a member the events of tickets that its users
// have opened, without the internal ones. The response tells a requester that their event has
// arrived, so Own first shares the recent events that the other controllers may not have copied
// yet.
func (s *server) Own(ctx context.Context, req *deskv1.TicketDigests) (*deskv1.TicketRecords, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	out, machine := &deskv1.TicketRecords{}, s.host.Controller.Roster().Machine(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	var recent []ticket.Record
	for id := range req.GetTickets() {
		opening := store.Summary(id).GetOpening()
		// Return only tickets that a user of the calling machine opened, and only those of the
		// machine's present customer.
		if opening.GetKind() != ticket.Requested || opening.GetMachine() != machine.GetId() || !identity.SameCustomer(opening.GetCustomer(), machine.GetCustomer()) {
			continue
		}

		records, _ := store.Records(id) // if the file is damaged, the machine shows its own copy
		for _, r := range records {
			if ticket.IsByMachine(r.Body.GetKind()) && time.Since(time.UnixMilli(r.GetReceived())).Abs() < 2*copyInterval {
				recent = append(recent, r)
			}
		}
		out.Records = append(out.Records, recordsToProto(slices.DeleteFunc(records, func(r ticket.Record) bool { return ticket.IsInternal(r.Body.GetKind()) }))...)
	}

	// Stop sharing in time, because the machine waits only for refreshTimeout.
	shareCtx, cancel := context.WithTimeout(ctx, refreshTimeout*2/3)
	defer cancel()
	s.shareRecords(shareCtx, recent...)
	return out, nil
}
