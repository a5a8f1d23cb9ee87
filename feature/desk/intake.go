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

// What a controller takes from one machine, whatever that says of its users. The rest waits in
// the machine's outbox.
const (
	maxOpenOfMachine = 100
	machineBurst     = 300
	machineEvery     = time.Minute
)

// maxReplies bounds what a requester adds to one ticket.
const maxReplies = 200

var errTooMany = errors.New("the machine has sent too much")

// sender is a machine that has delivered events. A controller that has restarted gets them all
// again, and finds that it has them.
type sender struct {
	stream, sequence uint64
	events           *rate.Limiter
	heldBack         bool
}

// receive takes a batch of the lane. An entry that is not acceptable is acknowledged and dropped.
func (k *keeper) receive(b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	k.intake.Lock()
	defer k.intake.Unlock()
	from := k.senders[b.GetNode()]
	if from == nil {
		from = &sender{events: rate.NewLimiter(rate.Every(machineEvery), machineBurst)}
		k.senders[b.GetNode()] = from
	}
	if from.stream != b.GetStream() {
		from.stream = b.GetStream()
		from.sequence = 0
	}
	for _, entry := range b.GetEntries() {
		if entry.GetSequence() <= from.sequence {
			continue
		}
		err := k.takeRequest(store, entry.GetBody(), b.GetNode(), from.events)
		if from.heldBack = errors.Is(err, errTooMany); from.heldBack {
			break
		}
		if err != nil {
			return nil, err
		}
		from.sequence = entry.GetSequence()
	}
	return &fleetv1.Receipt{Sequence: from.sequence}, nil
}

func (k *keeper) takeRequest(store *ticket.Store, body []byte, node string, allowed *rate.Limiter) error {
	signed := &warrenv1.Statement{}
	if proto.Unmarshal(body, signed) != nil {
		return nil
	}
	r, invalid := ticket.Verify(&deskv1.TicketRecord{Event: signed}, k.host.Machine.Trust())
	e, machine := r.Body, k.host.Controller.Roster().Machine(node)
	if machine == nil { // it sends the event again
		return errors.New("the roster does not have the machine yet")
	}
	isInvalid := invalid != nil || !ticket.ByMachine(e.GetKind())
	if isInvalid || e.GetMachine() != node || !identity.SameCustomer(machine.GetCustomer(), e.GetCustomer()) {
		return nil
	}
	held, err := store.Records(e.GetTicket())
	if err != nil || slices.ContainsFunc(held, func(h ticket.Record) bool { return h.Hash == r.Hash }) {
		return err
	}
	switch t := store.Summary(e.GetTicket()); {
	case e.GetKind() == ticket.Reply && (!ticket.SameRequester(t.GetOpening(), e) || t.GetOpening().GetCustomer() != e.GetCustomer() || t.GetCalls() > maxReplies):
		return nil
	case e.GetKind() == ticket.Requested && (t.Ticket != nil || e.GetCustomer() != identity.CustomerCode(machine.GetCustomer()) || !k.wasCalled(node, e.GetDevice())):
		return nil
	case e.GetKind() == ticket.Requested && openOf(store, node) >= maxOpenOfMachine, !allowed.Allow():
		return errTooMany
	}
	return k.store(store, r)
}

// wasCalled keeps a machine from passing its tickets off as another's.
func (k *keeper) wasCalled(node, name string) bool {
	log := k.host.Machine.Trust()
	now, _ := log.DeviceByName(name)
	before, _ := log.FormerlyNamed(name)
	return now.ID.String() == node || before.ID.String() == node
}

// openOf counts the tickets from a machine's users that wait for an answer.
func openOf(store *ticket.Store, node string) (n int) {
	store.Each(func(_ string, t ticket.Summary) {
		if e := t.GetOpening(); t.GetState() == ticket.StateOpen && e.GetKind() == ticket.Requested && e.GetMachine() == node {
			n++
		}
	})
	return n
}

// heldBack names the machines whose events wait because of the limits, of those whose tickets a reader sees.
func (k *keeper) heldBack(sees func(opening *deskv1.TicketEvent) bool) (names []string) {
	k.intake.Lock()
	defer k.intake.Unlock()
	for node, from := range k.senders {
		m := k.host.Controller.Roster().Machine(node)
		if from.heldBack && m != nil && sees(&deskv1.TicketEvent{Machine: node, Customer: identity.CustomerCode(m.GetCustomer())}) {
			names = append(names, m.GetName())
		}
	}
	slices.Sort(names)
	return names
}

// store dates an event, and saves it.
func (k *keeper) store(store *ticket.Store, r ticket.Record) error {
	store.Date(r, time.Now())
	if err := store.Add(r); err != nil {
		return fault.New(fault.Unavailable, "the controller cannot save the ticket: %w", err).Try("make room on its disk")
	}
	k.wake()
	return nil
}

// Add implements TicketStoreService.
func (k *keeper) Add(ctx context.Context, signed *warrenv1.Statement) (*deskv1.StoredTicket, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	log := k.host.Machine.Trust()
	who := k.readerOf(ctx)
	r, err := ticket.Verify(&deskv1.TicketRecord{Event: signed}, log)
	if err != nil {
		return nil, err
	}
	if t, _ := log.Technician(r.Signer()); !ticket.ByTechnician(r.Body.GetKind()) || t.Revoked || t.Name != who.Name {
		return nil, fault.New(fault.Denied, "only the technician who has signed an event may hand it in").Try("again on a technician's machine")
	}
	if err := k.noteSeverity(ctx, r); err != nil {
		return nil, err
	}
	if err := k.takeFromTechnician(store, r, who); err != nil {
		return nil, err
	}
	if r.GetReceived() != 0 { // it was stored
		k.share(ctx, r)
	}
	return k.Read(ctx, &deskv1.TicketRequest{Ticket: r.Body.GetTicket()})
}

func (k *keeper) takeFromTechnician(store *ticket.Store, r ticket.Record, who reader) error {
	k.intake.Lock()
	defer k.intake.Unlock()
	e := r.Body
	t := store.Summary(e.GetTicket())
	assignee := reader{who.roster.ScopeOf(e.GetAssignee()), who.roster}
	isUnderWay := t.Ticket != nil && t.GetState() != ticket.StateClosed
	// The button beside an alert also leads to its ticket, so it must not reopen an answered one.
	changesUrgency := r.GetSeverity() != "" && (r.GetSeverity() == "critical") != (t.GetSeverity() == "critical")
	movesDeadline := changesUrgency && t.GetState() == ticket.StateOpen
	switch opens := e.GetKind() == ticket.Opened; {
	case opens && !who.sees(e) && e.GetCustomer() == "" && e.GetMachine() == "":
		return fault.New(fault.Denied, "you work for some customers only, so the ticket needs one").Try("again with a customer or a machine")
	case opens && !who.sees(e):
		return fault.New(fault.Denied, "the policy gives you no access to what this ticket is about").Try("ask an admin")
	case (!opens || t.Ticket != nil) && !who.sees(t.GetOpening()):
		return fault.New(fault.NotFound, "there is no ticket %q", e.GetTicket()).Try("warren tickets --all")
	case opens && !who.writes(e), t.Ticket != nil && !who.writes(t.GetOpening()):
		return fault.New(fault.Denied, "%s may read this customer's tickets, but not write them", who.Name).Try("ask an admin for --monitor write")
	case opens && isUnderWay && !movesDeadline: // the alert has its ticket
		return nil
	case e.GetHeard() > t.GetCalls():
		return fault.New(fault.Conflict, "this controller does not have all of ticket %s yet", e.GetTicket()).Try("again in a moment")
	case e.GetAssignee() != "" && (assignee.Name == "" || !assignee.writes(t.GetOpening())):
		return fault.New(fault.NotFound, "there is no technician %.70q who may work on this ticket", e.GetAssignee()).Try("warren technicians")
	}
	return k.store(store, r)
}

// Alert implements TicketStoreService. An alert that fires again reopens its ticket.
func (k *keeper) Alert(ctx context.Context, e *deskv1.TicketEvent) (*deskv1.TicketRecords, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	self := &k.host.Machine
	if rpc.RequestHeader(ctx).Get(fleet.CallerHeader) != self.ID.String() {
		return nil, fault.New(fault.Denied, "a controller signs only the alerts of its own notifier").Try("warren tickets open --alert ID")
	}
	e.Customer = identity.CustomerCode(e.GetCustomer())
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
	k.intake.Lock()
	err = k.store(store, r)
	k.intake.Unlock()
	if err != nil {
		return nil, err
	}
	k.share(ctx, r)
	return &deskv1.TicketRecords{}, nil
}

// noteSeverity writes an alert's present severity beside the event by which a technician opens its
// ticket. It asks for the alert with that technician's rights.
func (k *keeper) noteSeverity(ctx context.Context, r ticket.Record) error {
	if r.Body.GetAlert() == "" || !ticket.Opens(r.Body.GetKind()) {
		return nil
	}

	asking, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set(fleet.CallerHeader, rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	alerts := controller.Client(k.monitoring.HTTPClient(), fleetv1connect.NewAlertServiceClient)
	found, err := alerts.List(asking, &fleetv1.ListAlertsRequest{Id: r.Body.GetAlert(), Limit: 1, MaxMachines: 1})
	if err != nil {
		return fault.New(fault.Unavailable, "the controller cannot tell the alert's severity: %w", err).Try("again in a moment")
	}
	if len(found.GetAlerts()) == 0 {
		return fault.New(fault.Unavailable, "this controller does not list the alert, so it cannot tell its severity").Try("again in a moment")
	}

	r.Severity = found.GetAlerts()[0].GetSeverity()
	return nil
}

// Own implements TicketStoreService. Its answer is what tells a requester that their event has arrived,
// so it first shares those that the other controllers may not have copied yet.
func (k *keeper) Own(ctx context.Context, req *deskv1.TicketDigests) (*deskv1.TicketRecords, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	out, machine := &deskv1.TicketRecords{}, k.host.Controller.Roster().Machine(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	var recent []ticket.Record
	for id := range req.GetTickets() {
		e := store.Summary(id).GetOpening()
		if e.GetKind() != ticket.Requested || e.GetMachine() != machine.GetId() || !identity.SameCustomer(e.GetCustomer(), machine.GetCustomer()) {
			continue
		}
		records, _ := store.Records(id) // the machine shows what it has of a damaged one
		for _, r := range records {
			if ticket.ByMachine(r.Body.GetKind()) && time.Since(time.UnixMilli(r.GetReceived())).Abs() < 2*copyEvery {
				recent = append(recent, r)
			}
		}
		out.Records = append(out.Records, messages(slices.DeleteFunc(records, func(r ticket.Record) bool { return ticket.Internal(r.Body.GetKind()) }))...)
	}

	sharing, cancel := context.WithTimeout(ctx, askTimeout*2/3) // the machine waits for askTimeout
	defer cancel()
	k.share(sharing, recent...)
	return out, nil
}
