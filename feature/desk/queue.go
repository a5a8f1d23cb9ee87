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

// How many tickets a list has unless it asks for another number, and at most.
const usualListed, maxListed = 500, 20_000

// keeper is a controller's part of the desk. It implements TicketStoreService.
type keeper struct {
	host     *host.Host
	register Register
	// monitoring has the alerts and the notifier.
	monitoring Monitoring
	// tickets is reached through open, which applies the erasures.
	tickets  lazyStore
	eraser   eraser
	verifier ticket.Verifier
	// changed wakes notify.
	changed chan struct{}
	// uncopied has the controllers that copyFromOthers has last failed to reach.
	uncopied atomic.Pointer[[]string]

	// intake is held from checking an event until it is stored.
	intake  sync.Mutex
	senders map[string]*sender // by NodeID
}

func newKeeper(h *host.Host, register Register, monitoring Monitoring) *keeper {
	k := &keeper{host: h, register: register, monitoring: monitoring, changed: make(chan struct{}, 1), senders: map[string]*sender{}}
	k.tickets.dir = h.Machine.Files.Dir().Tickets()
	k.uncopied.Store(new([]string))
	return k
}

// reader is somebody who asks a controller about tickets.
type reader struct {
	fleet.Scope
	roster *fleet.Roster
}

func (k *keeper) readerOf(ctx context.Context) reader {
	roster := k.host.Controller.Roster()
	return reader{roster.Scope(rpc.RequestHeader(ctx)), roster}
}

// sees reports whether the reader may read the ticket with that opening. A ticket about a
// machine needs the right to read that machine. Once the machine has left, the customer decides.
func (r reader) sees(opening *deskv1.TicketEvent) bool {
	customer := opening.GetCustomer()
	if opening == nil || !r.HasCustomer(customer) {
		return false
	}
	if r.Admin {
		return true
	}
	if m := r.roster.Machine(opening.GetMachine()); m != nil && identity.SameCustomer(m.GetCustomer(), customer) {
		return r.Has(m.GetId())
	}
	return customer != "" || !r.Confined()
}

// writes reports whether the reader may write the ticket with that opening.
func (r reader) writes(opening *deskv1.TicketEvent) bool {
	customer := opening.GetCustomer()
	works := r.WorksFor(customer)
	if m := r.roster.Machine(opening.GetMachine()); m != nil && identity.SameCustomer(m.GetCustomer(), customer) {
		works = r.Operates(m.GetId())
	}
	return r.sees(opening) && (r.Admin || works || r.WritesMonitor(customer))
}

// queued is a ticket with what its place in the queue follows from.
type queued struct {
	*deskv1.Ticket
	critical, crisis bool
	deadline         int64
	// rank puts open tickets first, and among them the critical ones.
	rank int
}

// terms are what the deadlines of one customer's tickets follow from.
type terms struct {
	profile *customerv1.Profile
	crisis  bool
}

// termsCache has the terms that were looked up in a roster, by the customer's code.
type termsCache map[string]terms

func (c termsCache) lookUp(roster *fleet.Roster, customer string) terms {
	found, known := c[customer]
	if !known {
		found = terms{profile: &customerv1.Profile{}, crisis: roster.InCrisis(customer)}
		roster.ReadDocument(fleet.CustomerDocument, customer, found.profile)
		c[customer] = found
	}
	return found
}

// isCritical reports whether the ticket's machine or its alert is critical.
func (k *keeper) isCritical(t *deskv1.Ticket) bool {
	critical, _ := k.register.Critical(t.GetOpening().GetMachine())
	return critical || t.GetSeverity() == "critical"
}

func (k *keeper) queued(t *deskv1.Ticket, roster *fleet.Roster, cache termsCache) queued {
	agreed := cache.lookUp(roster, t.GetOpening().GetCustomer())
	q := queued{Ticket: t, critical: k.isCritical(t), crisis: agreed.crisis}

	switch t.GetState() {
	case ticket.StateClosed:
		q.rank = 3
	case ticket.StateAnswered:
		q.rank = 2
	default:
		q.deadline = t.GetSince() + fleet.AnswerTime(agreed.profile, q.critical, q.crisis).Milliseconds()
		if !q.critical {
			q.rank = 1
		}
	}
	return q
}

func (q queued) message() *deskv1.Ticket {
	t := proto.CloneOf(q.Ticket)
	t.Critical = q.critical
	t.Crisis = q.crisis
	t.Deadline = q.deadline
	return t
}

// dropRemovedAssignee leaves a ticket that needs work to nobody if its technician was removed. A
// closed ticket keeps the name, and loses it when it opens again.
func dropRemovedAssignee(t *deskv1.Ticket, log *trust.Log) {
	if assignee, _ := log.TechnicianByName(t.GetAssignee()); assignee.Revoked && t.GetState() != ticket.StateClosed {
		t.Assignee = ""
	}
}

// Queue implements TicketStoreService.
func (k *keeper) Queue(ctx context.Context, req *deskv1.ListTicketsRequest) (*deskv1.TicketList, error) {
	r := k.readerOf(ctx)
	list, err := k.queue(r, req, time.Now())
	if err != nil {
		return nil, err
	}
	return list, k.addUndelivered(ctx, r, req, list)
}

// addUndelivered says in a list which answers were not mailed. That includes closed tickets, since the
// mail that closes one can fail too.
func (k *keeper) addUndelivered(ctx context.Context, r reader, req *deskv1.ListTicketsRequest, list *deskv1.TicketList) error {
	store, err := k.open()
	if err != nil {
		return err
	}
	reasons, known := k.undelivered(ctx)
	if !known {
		list.Notes = append(list.Notes, "the controller cannot tell at present whether answers were mailed")
	}

	wanted := newFilter(req, time.Now())
	maps.DeleteFunc(reasons, func(id, _ string) bool {
		t := store.Summary(id).Ticket
		return t.GetOpening().GetMail() == "" || !r.sees(t.GetOpening()) || !wanted.matchesInAnyState(t)
	})
	list.Undelivered = reasons
	for _, t := range list.GetTickets() {
		t.Undelivered = reasons[t.GetId()]
	}
	return nil
}

func (k *keeper) queue(r reader, req *deskv1.ListTicketsRequest, now time.Time) (*deskv1.TicketList, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	var all []queued
	out := &deskv1.TicketList{Filtered: true} // without it, 069cf475 filters the list itself
	cache := termsCache{}
	wanted := newFilter(req, now)
	store.Each(func(_ string, t ticket.Summary) {
		if !wanted.matches(t.Ticket) || !r.sees(t.GetOpening()) {
			return
		}
		q := k.queued(t.Ticket, r.roster, cache)
		if wanted.matchesDeadline(q.deadline) {
			all = append(all, q)
			wanted.count(out, q.GetState(), q.deadline)
		}
	})

	slices.SortFunc(all, func(a, b queued) int {
		if a.rank != b.rank || a.deadline != b.deadline {
			return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.deadline, b.deadline))
		}
		return cmp.Or(cmp.Compare(b.GetUpdated(), a.GetUpdated()), strings.Compare(a.GetId(), b.GetId()))
	})
	log := k.host.Machine.Trust()
	for _, q := range all[:min(len(all), wanted.limit())] {
		t := q.message()
		dropRemovedAssignee(t, log)
		out.Tickets = append(out.Tickets, t)
	}
	if _, known := k.register.Critical(""); !known && len(all) > 0 {
		out.Warnings = append(out.Warnings, "the controller has not read the register yet, so no machine counts as critical")
	}
	if len(*k.uncopied.Load()) > 0 {
		out.Warnings = append(out.Warnings, "another controller does not answer, so tickets that only it has are missing")
	}
	out.Warnings = append(out.Warnings, k.gaps(store, func(opening *deskv1.TicketEvent) bool { return !r.Confined() || r.sees(opening) })...)
	if err := k.eraser.failure(); err != nil && !r.Confined() {
		out.Notes = append(out.Notes, fmt.Sprintf("tickets of a former customer are not erased yet: %v", err))
	}
	return out, nil
}

// find returns the one ticket whose id begins with a word. A hidden ticket is one that does not exist.
func find(store *ticket.Store, word string, sees func(opening *deskv1.TicketEvent) bool) (string, error) {
	if strings.TrimSpace(word) == "" {
		return "", fault.New(fault.Invalid, "the ticket's id is empty").Try("warren tickets")
	}
	var found []string
	prefix := ticket.Typed(word)
	store.Each(func(id string, t ticket.Summary) {
		if strings.HasPrefix(id, prefix) && t.Ticket != nil && sees(t.GetOpening()) {
			found = append(found, id)
		}
	})
	switch len(found) {
	case 0:
		return "", fault.New(fault.NotFound, "there is no ticket %.40q", word).Try("warren tickets --all, or warren tickets mine")
	case 1:
		return found[0], nil
	}
	return "", fault.New(fault.Invalid, "the ids of %d tickets begin with %.40q", len(found), word).Try("more of the id")
}

// Read implements TicketStoreService.
func (k *keeper) Read(ctx context.Context, req *deskv1.TicketRequest) (*deskv1.StoredTicket, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	r := k.readerOf(ctx)
	id, err := k.findAnywhere(ctx, store, req.GetTicket(), r)
	if err != nil {
		return nil, err
	}
	records, err := store.Records(id)
	t := ticket.Fold(ticket.Ordered(records))
	if err != nil || t == nil {
		return nil, fault.New(fault.Unavailable, "the file of ticket %s is damaged on this controller", id).Try("again in a moment, if there is another controller to copy it from")
	}
	out := &deskv1.StoredTicket{Ticket: k.queued(t, r.roster, termsCache{}).message(), Records: messages(records)}
	out.Ticket.Timeline = work(k.host.Controller.State().Snapshot().Audit(), id, r)
	if t.GetOpening().GetMail() != "" {
		reasons, known := k.undelivered(ctx)
		out.Ticket.NoMailServer = !mayMail(r.roster)
		out.Ticket.Undelivered = reasons[id]
		out.Ticket.DeliveryUnknown = !known
	}
	return out, nil
}

func messages(records []ticket.Record) (out []*deskv1.TicketRecord) {
	for _, r := range records {
		out = append(out, r.TicketRecord)
	}
	return out
}

// gaps says why tickets or events may be missing, a sentence each, as far as a reader sees them.
func (k *keeper) gaps(store *ticket.Store, sees func(opening *deskv1.TicketEvent) bool) (out []string) {
	var damaged []string
	store.Each(func(id string, t ticket.Summary) {
		if t.Damaged && sees(t.GetOpening()) {
			damaged = append(damaged, id)
		}
	})
	slices.Sort(damaged)
	if len(damaged) > 0 {
		out = append(out, fmt.Sprintf("events may be missing from %s, whose files in %s are damaged", fault.FirstNames(damaged), k.tickets.dir))
	}
	if held := k.heldBack(sees); len(held) > 0 {
		out = append(out, fmt.Sprintf("%s has sent too many tickets, so further ones wait on that machine; answer or close some, or revoke it", fault.FirstNames(held)))
	}
	return out
}

// problems name nothing, since every local user may ask for the status.
func (k *keeper) problems() []problem.Problem {
	all := func(*deskv1.TicketEvent) bool { return true }
	if store := k.tickets.opened.Load(); store == nil || len(k.gaps(store, all)) == 0 && k.eraser.failure() == nil {
		return nil
	}
	const said = "the help desk needs attention, and warren tickets tells an admin why"
	return []problem.Problem{{Code: problem.MonitoringImpaired, Severity: problem.Warning, Target: problem.Here, Summary: said, Args: []string{said}}}
}
