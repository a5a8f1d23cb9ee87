package desk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	"warren/consensus/trust"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
)

// The default and the maximum number of tickets in a list.
const defaultListLimit, maxListLimit = 500, 20_000

// server is the part of the help desk that runs on a controller. It implements TicketStoreService.
type server struct {
	host     *host.Host
	register Register
	// monitoring gives access to the alerts and the notifier.
	monitoring Monitoring
	// tickets should be accessed through openStore, which applies the erasures.
	tickets  lazyStore
	eraser   eraser
	verifier ticket.Verifier
	// changed wakes notifyLoop.
	changed chan struct{}
	// failedPeers holds the IDs of the controllers from which the last round of copyFromOthers
	// could not copy.
	failedPeers atomic.Pointer[[]string]

	// intakeMu is held from checking an event until it is stored. It also guards senders.
	intakeMu sync.Mutex
	senders  map[string]*senderState // by NodeID
}

func newServer(h *host.Host, register Register, monitoring Monitoring) *server {
	s := &server{host: h, register: register, monitoring: monitoring, changed: make(chan struct{}, 1), senders: map[string]*senderState{}}
	s.tickets.dir = h.Machine.Files.Dir().Tickets()
	s.failedPeers.Store(new([]string))
	return s
}

// viewer is a person who asks a controller about tickets, with that person's rights.
type viewer struct {
	fleet.Scope
	roster *fleet.Roster
}

func (s *server) viewerOf(ctx context.Context) viewer {
	roster := s.host.Controller.Roster()
	return viewer{roster.Scope(rpc.RequestHeader(ctx)), roster}
}

// canRead reports whether v may read the ticket with the given opening event. A ticket about a
// machine needs the right to read that machine. If the machine has left the ticket's customer, the
// right to see the customer decides.
func (v viewer) canRead(opening *deskv1.TicketEvent) bool {
	customer := opening.GetCustomer()
	if opening == nil || !v.HasCustomer(customer) {
		return false
	}
	if v.Admin {
		return true
	}

	if m := v.roster.Machine(opening.GetMachine()); m != nil && identity.SameCustomer(m.GetCustomer(), customer) {
		return v.Has(m.GetId())
	}
	// No machine decides here. A ticket without a customer is hidden from viewers who are confined
	// to some of the customers.
	return customer != "" || !v.Confined()
}

// canWrite reports whether v may write to the ticket with the given opening event. Besides the
// right to read it, that needs one of three things: being an admin, doing more than watching the
// ticket's machine (or else its customer), or the grant "monitor": "write" on the customer.
func (v viewer) canWrite(opening *deskv1.TicketEvent) bool {
	customer := opening.GetCustomer()
	isResponsible := v.WorksFor(customer)
	if m := v.roster.Machine(opening.GetMachine()); m != nil && identity.SameCustomer(m.GetCustomer(), customer) {
		isResponsible = v.Operates(m.GetId())
	}
	return v.canRead(opening) && (v.Admin || isResponsible || v.WritesMonitor(customer))
}

// writersOf returns the technicians who may write to the ticket with the given opening event.
func writersOf(opening *deskv1.TicketEvent, roster *fleet.Roster) (names []string) {
	for _, reader := range roster.GetReaders() {
		if (viewer{roster.ScopeOf(reader.GetName()), roster}).canWrite(opening) {
			names = append(names, reader.GetName())
		}
	}
	return names
}

// queueEntry is a ticket with the values that determine its place in the queue.
type queueEntry struct {
	*deskv1.Ticket
	critical, crisis bool
	// deadline is in Unix milliseconds. It is 0 unless the ticket is open.
	deadline int64
	// rank is the first sort key: 0 for a critical open ticket, 1 for another open one, 2 for an
	// answered and 3 for a closed one.
	rank int
}

// customerTerms determine the deadlines of one customer's tickets.
type customerTerms struct {
	profile *customerv1.Profile
	crisis  bool
}

// termsCache maps a customer's code to the terms that were looked up in a roster.
type termsCache map[string]customerTerms

func (c termsCache) lookUp(roster *fleet.Roster, customer string) customerTerms {
	found, known := c[customer]
	if !known {
		found = customerTerms{profile: &customerv1.Profile{}, crisis: roster.InCrisis(customer)}
		roster.ReadDocument(fleet.CustomerDocument, customer, found.profile)
		c[customer] = found
	}
	return found
}

// isCritical reports whether the ticket's machine or its alert is critical.
func (s *server) isCritical(t *deskv1.Ticket) bool {
	critical, _ := s.register.Critical(t.GetOpening().GetMachine())
	return critical || t.GetSeverity() == "critical"
}

func (s *server) newQueueEntry(t *deskv1.Ticket, roster *fleet.Roster, cache termsCache) queueEntry {
	terms := cache.lookUp(roster, t.GetOpening().GetCustomer())
	q := queueEntry{Ticket: t, critical: s.isCritical(t), crisis: terms.crisis}

	switch t.GetState() {
	case ticket.StateClosed:
		q.rank = 3
	case ticket.StateAnswered:
		q.rank = 2
	default:
		q.deadline = t.GetSince() + fleet.AnswerTime(terms.profile, q.critical, q.crisis).Milliseconds()
		if !q.critical {
			q.rank = 1
		}
	}
	return q
}

func (q queueEntry) toProto() *deskv1.Ticket {
	t := proto.CloneOf(q.Ticket)
	t.Critical = q.critical
	t.Crisis = q.crisis
	t.Deadline = q.deadline
	return t
}

// dropRemovedAssignee unassigns a ticket if its technician has been revoked. A closed ticket keeps
// its assignee until it is reopened.
func dropRemovedAssignee(t *deskv1.Ticket, log *trust.Log) {
	if assignee, _ := log.TechnicianByName(t.GetAssignee()); assignee.Revoked && t.GetState() != ticket.StateClosed {
		t.Assignee = ""
	}
}

// Queue implements TicketStoreService. It lists the caller's tickets in the order in which they
// should be answered.
func (s *server) Queue(ctx context.Context, req *deskv1.ListTicketsRequest) (*deskv1.TicketList, error) {
	v := s.viewerOf(ctx)
	list, err := s.buildQueue(v, req, time.Now())
	if err != nil {
		return nil, err
	}
	return list, s.addUndelivered(ctx, v, req, list)
}

// addUndelivered records in list which answers could not be mailed. That includes closed tickets
// even if the list has none, because the mail about a closing can fail too.
func (s *server) addUndelivered(ctx context.Context, v viewer, req *deskv1.ListTicketsRequest, list *deskv1.TicketList) error {
	store, err := s.openStore()
	if err != nil {
		return err
	}

	reasons, known := s.undeliveredReasons(ctx)
	if !known {
		list.Notes = append(list.Notes, "the controller cannot tell at present whether answers were mailed")
	}

	listFilter := newFilter(req, time.Now())
	// Keep only the reasons of tickets that have a mail address, that v may read and that match the
	// request.
	maps.DeleteFunc(reasons, func(id, _ string) bool {
		t := store.Summary(id).Ticket
		return t.GetOpening().GetMail() == "" || !v.canRead(t.GetOpening()) || !listFilter.matchesInAnyState(t)
	})
	list.Undelivered = reasons
	for _, t := range list.GetTickets() {
		t.Undelivered = reasons[t.GetId()]
	}
	return nil
}

// buildQueue returns the sorted tickets that match req and that v may read. It adds warnings if the
// list may be incomplete.
func (s *server) buildQueue(v viewer, req *deskv1.ListTicketsRequest, now time.Time) (*deskv1.TicketList, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	var entries []queueEntry
	// Without Filtered, a node of version 069cf475 filters the list itself.
	list := &deskv1.TicketList{Filtered: true}
	cache := termsCache{}
	listFilter := newFilter(req, now)
	store.Each(func(_ string, t ticket.Summary) {
		if !listFilter.matches(t.Ticket) || !v.canRead(t.GetOpening()) {
			return
		}
		q := s.newQueueEntry(t.Ticket, v.roster, cache)
		if listFilter.matchesDeadline(q.deadline) {
			entries = append(entries, q)
			listFilter.addToCounts(list, q.GetState(), q.deadline)
		}
	})

	// Sort by rank, then by the earliest deadline, and then by the latest change.
	slices.SortFunc(entries, func(a, b queueEntry) int {
		if a.rank != b.rank || a.deadline != b.deadline {
			return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.deadline, b.deadline))
		}
		return cmp.Or(cmp.Compare(b.GetUpdated(), a.GetUpdated()), strings.Compare(a.GetId(), b.GetId()))
	})
	log := s.host.Machine.Trust()
	for _, q := range entries[:min(len(entries), listFilter.maxTickets())] {
		t := q.toProto()
		dropRemovedAssignee(t, log)
		list.Tickets = append(list.Tickets, t)
	}

	// The empty device ID serves only to learn whether the register has been read.
	if _, known := s.register.Critical(""); !known && len(entries) > 0 {
		list.Warnings = append(list.Warnings, "the controller has not read the register yet, so no machine counts as critical")
	}
	if len(*s.failedPeers.Load()) > 0 {
		list.Warnings = append(list.Warnings, "another controller does not answer, so tickets that only it has are missing")
	}
	list.Warnings = append(list.Warnings, s.gapWarnings(store, func(opening *deskv1.TicketEvent) bool { return !v.Confined() || v.canRead(opening) })...)
	if err := s.eraser.lastError(); err != nil && !v.Confined() {
		list.Notes = append(list.Notes, fmt.Sprintf("tickets of a former customer are not erased yet: %v", err))
	}
	return list, nil
}

// findByPrefix returns the ID of the only ticket whose ID begins with the typed text. Tickets that
// fail canRead are treated as if they did not exist.
func findByPrefix(store *ticket.Store, typed string, canRead func(opening *deskv1.TicketEvent) bool) (string, error) {
	if strings.TrimSpace(typed) == "" {
		return "", fault.New(fault.Invalid, "the ticket's id is empty").Try("warren tickets")
	}

	var found []string
	prefix := ticket.NormalizeID(typed)
	store.Each(func(id string, t ticket.Summary) {
		if strings.HasPrefix(id, prefix) && t.Ticket != nil && canRead(t.GetOpening()) {
			found = append(found, id)
		}
	})

	switch len(found) {
	case 0:
		return "", fault.New(fault.NotFound, "there is no ticket %.40q", typed).Try("warren tickets --all, or warren tickets mine").Says(fault.NoSuchName, typed)
	case 1:
		return found[0], nil
	}
	return "", fault.New(fault.Invalid, "the ids of %d tickets begin with %.40q", len(found), typed).Try("more of the id").Says(fault.AmbiguousName, typed)
}

// Read implements TicketStoreService. It returns a ticket's records, and the sessions and jobs that
// refer to the ticket.
func (s *server) Read(ctx context.Context, req *deskv1.TicketRequest) (*deskv1.StoredTicket, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	v := s.viewerOf(ctx)
	id, err := s.findAnywhere(ctx, store, req.GetTicket(), v)
	if err != nil {
		return nil, err
	}
	records, err := store.Records(id)
	t := ticket.Fold(ticket.Ordered(records))
	if err != nil || t == nil {
		return nil, fault.New(fault.Unavailable, "the file of ticket %s is damaged on this controller", id).Try("again in a moment, if there is another controller to copy it from").
			Says(fault.TicketDamaged)
	}

	out := &deskv1.StoredTicket{Ticket: s.newQueueEntry(t, v.roster, termsCache{}).toProto(), Records: recordsToProto(records)}
	out.Ticket.Timeline = sessionsAndJobs(s.host.Controller.State().Snapshot().Audit(), id, v)
	out.Ticket.Writers = writersOf(t.GetOpening(), v.roster)
	if t.GetOpening().GetMail() != "" {
		reasons, known := s.undeliveredReasons(ctx)
		out.Ticket.NoMailServer = !mayHaveMailServer(v.roster)
		out.Ticket.Undelivered = reasons[id]
		out.Ticket.DeliveryUnknown = !known
	}
	return out, nil
}

func recordsToProto(records []ticket.Record) (out []*deskv1.TicketRecord) {
	for _, r := range records {
		out = append(out, r.TicketRecord)
	}
	return out
}

// gapWarnings returns one sentence for each reason why tickets or events may be missing. It
// considers only tickets that pass canRead.
func (s *server) gapWarnings(store *ticket.Store, canRead func(opening *deskv1.TicketEvent) bool) (out []string) {
	var damaged []string
	store.Each(func(id string, t ticket.Summary) {
		if t.Damaged && canRead(t.GetOpening()) {
			damaged = append(damaged, id)
		}
	})
	slices.Sort(damaged)

	if len(damaged) > 0 {
		out = append(out, fmt.Sprintf("events may be missing from %s, whose files in %s are damaged", fault.FirstNames(damaged), s.tickets.dir))
	}
	if held := s.heldBackMachines(canRead); len(held) > 0 {
		out = append(out, fmt.Sprintf("%s has sent too many tickets, so further ones wait on that machine; answer or close some, or revoke it", fault.FirstNames(held)))
	}
	return out
}

// problems reports that the help desk needs attention. It gives no details, because every local
// user may ask for the status.
func (s *server) problems() []problem.Problem {
	anyTicket := func(*deskv1.TicketEvent) bool { return true }
	// There is nothing to report if the store has not been opened, or if it has neither gaps nor a
	// failed erasure.
	if store := s.tickets.opened.Load(); store == nil || len(s.gapWarnings(store, anyTicket)) == 0 && s.eraser.lastError() == nil {
		return nil
	}
	const summary = "the help desk needs attention, and warren tickets tells an admin why"
	return []problem.Problem{{Code: problem.MonitoringImpaired, Severity: problem.Warning, Target: problem.Here, Summary: summary, Args: []string{summary}}}
}
