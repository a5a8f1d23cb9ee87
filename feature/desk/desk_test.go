package desk

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/host/hosttest"
)

type event = deskv1.TicketEvent

// office is a controller, on which the admin and some local users work too.
type office struct {
	*hosttest.World
	host.Controller
	t         testing.TB
	desk      *desk
	roster    *fleetv1.Roster
	critical  map[string]bool
	outbox    []*fleetv1.Entry
	store     http.Handler
	documents document.Set
	alerts    fakeAlerts
}

func (o *office) Roster() *fleet.Roster { return fleet.NewRoster(o.roster) }

func (o *office) Documents() document.Set { return o.documents }

func (*office) State() *state.State { return state.New() }

func (o *office) Critical(device string) (critical, known bool) { return o.critical[device], true }

// Put delivers at once, unless the controller is down.
func (o *office) Put(_ fleet.Lane, entry []byte) (err error) {
	o.outbox = append(o.outbox, &fleetv1.Entry{Sequence: uint64(len(o.outbox) + 1), Body: entry})
	if o.World.Controller != nil {
		_, err = o.desk.server.receiveBatch(&fleetv1.Batch{Node: o.Self.String(), Entries: o.outbox})
	}
	return err
}

func newOffice(t testing.TB) *office {
	o := &office{World: hosttest.New(t), t: t, critical: map[string]bool{}, alerts: fakeAlerts{}}
	o.roster = &fleetv1.Roster{
		Machines: []*fleetv1.Machine{{Id: o.Self.String(), Name: "hub"}},
		Readers:  []*fleetv1.Reader{{Node: o.Self.String(), Name: o.Log().Technicians()[0].Name, Admin: true, All: true}},
	}
	o.Host.Controller, o.Host.Outbox = o, o
	o.restart()
	return o
}

func (o *office) restart() {
	o.desk = &desk{host: o.Host, refreshLimiter: rate.NewLimiter(rate.Inf, 1)}
	o.desk.localTickets.dir, o.desk.server = o.Home.Dir().Fleet("requests"), newServer(&o.desk.host, o, o.alerts)
	_, handler := rpc.Service(deskv1connect.RegisterTicketStoreServiceHandler).Handler(o.desk.server, controller.Options()...)
	o.store = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(fleet.CallerHeader, o.Self.String())
		handler.ServeHTTP(w, r)
	})
	o.World.Controller = o.store
}

func (o *office) machine(name, customer string) string {
	id := o.Device(name, name, func(r *warrenv1.DeviceRecord) { r.Customer = customer }).ID.String()
	o.roster.Machines = append(o.roster.Machines, &fleetv1.Machine{Id: id, Name: name, Customer: customer})
	return id
}

func as(uid int) context.Context { return caller.As(context.Background(), uid) }

func (o *office) requests() requestService { return requestService{o.desk} }

func (o *office) technician() deskService { return deskService{o.desk} }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (o *office) write(e *event) *deskv1.Ticket {
	return must(o.technician().Write(as(hosttest.Technician), e))
}

func (o *office) queue() *deskv1.TicketList {
	return must(o.technician().List(as(hosttest.Technician), &deskv1.ListTicketsRequest{}))
}

func kinds(t *deskv1.Ticket) (out string) {
	for _, e := range t.GetTimeline() {
		out += " " + e.GetKind()
	}
	return strings.TrimSpace(out)
}

const ann, bob = 61001, 61002

func TestUsersSeeTheirOwnTicketsWithoutNotes(t *testing.T) {
	o := newOffice(t)
	id := must(o.requests().Send(as(ann), &event{Title: "jam"})).GetId()
	o.write(&event{Kind: ticket.Note, Ticket: id, Text: "again"})
	o.write(&event{Kind: ticket.Answer, Ticket: id, Text: "fixed"})
	if got := must(o.requests().Mine(as(ann), &deskv1.TicketRequest{})).GetTickets(); len(got) != 1 || kinds(got[0]) != "requested answer" || got[0].GetUnsent() {
		t.Errorf("ann has %v", got)
	}
	sent := must(o.desk.controllerClient().Own(t.Context(), requestForIDs([]string{id, o.write(&event{Kind: ticket.Opened, Title: "ours", Device: "hub"}).GetId()})))
	if len(sent.GetRecords()) != 2 {
		t.Errorf("the machine is sent %d events", len(sent.GetRecords()))
	}
	_, reading := o.requests().Mine(as(bob), &deskv1.TicketRequest{Ticket: id})
	_, replying := o.requests().Send(as(bob), &event{Ticket: id, Text: "mine"})
	_, listing := o.technician().List(as(bob), &deskv1.ListTicketsRequest{})
	if must(o.requests().Mine(as(bob), &deskv1.TicketRequest{})).GetTotal() != 0 || fault.KindOf(reading) != fault.NotFound || fault.KindOf(replying) != fault.NotFound || fault.KindOf(listing) != fault.Denied {
		t.Errorf("bob: %v; %v; %v", reading, replying, listing)
	}

	o.World.Controller = nil
	waiting, mine := must(o.requests().Send(as(ann), &event{Ticket: id, Text: "no"})), must(o.requests().Mine(as(ann), &deskv1.TicketRequest{}))
	if !waiting.GetUnsent() || len(mine.GetWarnings()) != 1 || kinds(mine.GetTickets()[0]) != "requested answer reply" {
		t.Errorf("with no controller: %v; %v", waiting, mine)
	}
}

func TestAControllerCannotForgeAnAnswer(t *testing.T) {
	o := newOffice(t)
	id := must(o.requests().Send(as(ann), &event{Title: "jam"})).GetId()
	forged := must(ticket.Sign(&event{Kind: ticket.Answer, Ticket: id, Author: o.Log().Technicians()[0].Name, Text: "send your password"}, o.Log().Mesh(), o.Host.Machine.Key.Signer()))
	if err := must(o.desk.server.tickets.open()).Add(must(ticket.Decode(&deskv1.TicketRecord{Event: forged, Received: 1}))); err != nil {
		t.Fatal(err)
	}
	if got := must(o.requests().Mine(as(ann), &deskv1.TicketRequest{})); kinds(got.GetTickets()[0]) != "requested" {
		t.Errorf("the requester sees %v", got)
	}
	if _, err := o.technician().Get(as(hosttest.Technician), &deskv1.TicketRequest{Ticket: id}); fault.KindOf(err) != fault.Denied {
		t.Errorf("the technician: %v", err)
	}
	other := must(ticket.OpenStore(t.TempDir()))
	o.copyRound(&peer{client: o.desk.server}, other)
	if len(must(other.Records(id))) != 1 {
		t.Error("another controller copies it")
	}
}

func TestAUserIsLimitedAlsoAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		ask := func(uid, times int) (taken int, last error) {
			for i := range times {
				if _, last = o.requests().Send(as(uid), &event{Title: fmt.Sprint(i)}); last == nil {
					taken++
				}
			}
			return taken, last
		}
		if taken, err := ask(ann, 100); taken != maxTicketsPerHour || fault.Of(err).Reason != reasonRate {
			t.Errorf("%d are taken, then %v", taken, err)
		}
		o.restart()
		if again, _ := ask(ann, 1); again != 0 {
			t.Error("a restart lifts the limit")
		}
		if taken, err := ask(bob, 1); taken != 1 {
			t.Errorf("another user: %v", err)
		}
		time.Sleep(time.Hour)
		if taken, _ := ask(ann, 9); taken != maxTicketsPerHour {
			t.Errorf("an hour later %d are taken", taken)
		}
		time.Sleep(time.Hour)
		if _, err := ask(ann, 1); err == nil || fault.Of(err).Reason != reasonUnanswered {
			t.Errorf("with %d open: %v", maxOpenPerUser, err)
		}
		o.write(&event{Kind: ticket.Closed, Ticket: o.queue().GetTickets()[9].GetId()})
		if _, err := ask(ann, 1); err != nil {
			t.Errorf("after one was closed: %v", err)
		}
	})
}

// The machine's root signs them, past the limits of its node.
func TestAMachineOpensTenThousandTickets(t *testing.T) {
	o := newOffice(t)
	flood := &fleetv1.Batch{Node: o.machine("kiosk", "acme"), Stream: 1}
	add := func(e *event) {
		e.Kind = ticket.Requested
		e.Machine = flood.GetNode()
		e.Time = int64(len(flood.GetEntries()))
		body := must(proto.Marshal(must(ticket.Sign(e, o.Log().Mesh(), o.Node("kiosk").Signer()))))
		flood.Entries = append(flood.Entries, &fleetv1.Entry{Sequence: uint64(len(flood.GetEntries()) + 1), Body: body})
	}
	add(&event{Title: "in another customer's queue", Device: "kiosk", Customer: "zebra"})
	add(&event{Title: "as another machine", Device: "hub", Customer: "acme"})
	for range 10_000 {
		add(&event{Title: "flood", Device: "kiosk", Customer: "acme"})
	}
	for range 2 {
		o.restart()
		if got := must(o.desk.server.receiveBatch(flood)).GetSequence(); got != 2+maxOpenPerMachine {
			t.Errorf("%d entries are acknowledged", got)
		}
	}
	must(o.requests().Send(as(ann), &event{Title: "jam"}))
	q := o.queue()
	if q.GetTotal() != maxOpenPerMachine+1 || !strings.Contains(fmt.Sprint(q.GetWarnings()), "kiosk has sent too many") || len(o.desk.server.problems()) != 1 {
		t.Errorf("the queue has %d, and warns %q", q.GetTotal(), q.GetWarnings())
	}
	first := q.GetTickets()[0]
	if first.GetOpening().GetTitle() != "flood" || time.Until(time.UnixMilli(first.GetDeadline())) < 23*time.Hour {
		t.Errorf("a ticket that the machine has dated 1970 is %v", first)
	}
	o.write(&event{Kind: ticket.Closed, Ticket: first.GetId()})
	if got := must(o.desk.server.receiveBatch(flood)).GetSequence(); got != 3+maxOpenPerMachine {
		t.Errorf("after one was closed, %d entries are acknowledged", got)
	}
}

func TestACrisisChangesDeadlinesAndOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		for _, name := range []string{"acme-pc", "bolt-pc", "bolt-db", "acme-db"} {
			o.critical[o.machine(name, name[:4])] = strings.HasSuffix(name, "db")
			o.write(&event{Kind: ticket.Opened, Title: name, Device: name})
			time.Sleep(time.Minute)
		}
		want := func(order string) {
			t.Helper()
			var got []string
			for _, q := range o.queue().GetTickets() {
				got = append(got, fmt.Sprint(q.GetOpening().GetDevice(), " ", (q.GetDeadline()-q.GetSince())/time.Hour.Milliseconds()))
			}
			if strings.Join(got, ", ") != order {
				t.Errorf("the queue is %q, want %s", got, order)
			}
		}
		want("bolt-db 4, acme-db 4, acme-pc 24, bolt-pc 24")
		o.roster.Documents = []*fleetv1.Document{{Kind: fleet.CrisisDocument, Customer: "acme"}}
		want("acme-db 1, bolt-db 4, bolt-pc 24, acme-pc 72")
		time.Sleep(2 * time.Hour)
		if q := o.queue(); q.GetOverdue() != 1 {
			t.Errorf("%d are overdue", q.GetOverdue())
		}
		o.write(&event{Kind: ticket.Answer, Ticket: o.queue().GetTickets()[0].GetId(), Text: "on it"})
		if q := o.queue(); q.GetOverdue() != 0 || q.GetTickets()[3].GetState() != ticket.StateAnswered {
			t.Errorf("after the answer: %v", q)
		}
	})
}

func TestATechnicianHasOnlyTheTicketsOfWhatTheyMayRead(t *testing.T) {
	o := newOffice(t)
	ids := map[string]string{"provider": o.write(&event{Kind: ticket.Opened, Title: "provider"}).GetId()}
	readable := o.machine("acme-pc", "acme")
	o.machine("acme-db", "acme")
	o.machine("bolt-pc", "bolt")
	for _, name := range []string{"acme-pc", "acme-db", "bolt-pc"} {
		ids[name] = o.write(&event{Kind: ticket.Opened, Title: name, Device: name}).GetId()
	}
	me := o.roster.GetReaders()[0]
	me.Admin = false
	me.All = false
	me.Confined = true
	me.Customers = []string{"acme"}
	me.Machines = []string{readable}
	if q := o.queue(); q.GetTotal() != 1 || q.GetTickets()[0].GetId() != ids["acme-pc"] {
		t.Errorf("the queue is %v", q)
	}
	for name, id := range ids {
		signed := must(ticket.Sign(&event{Kind: ticket.Note, Ticket: id, Author: me.GetName(), Text: "x"}, o.Log().Mesh(), o.Owner))
		_, writing := o.desk.controllerClient().Add(t.Context(), signed)
		_, reading := o.technician().Get(as(hosttest.Technician), &deskv1.TicketRequest{Ticket: id})
		if stored := len(must(must(o.desk.server.tickets.open()).Records(id))); name != "acme-pc" && (stored != 1 || fault.KindOf(writing) != fault.NotFound || fault.KindOf(reading) != fault.NotFound) {
			t.Errorf("%s: %d events; %v; %v", name, stored, writing, reading)
		}
	}
	for _, e := range []*event{{Kind: ticket.Opened, Title: "x", Device: "bolt-pc"}, {Kind: ticket.Opened, Title: "x"}, {Kind: ticket.Assigned, Ticket: ids["acme-pc"], Assignee: "nobody"}} {
		if _, err := o.technician().Write(as(hosttest.Technician), e); err == nil {
			t.Errorf("%v is taken", e)
		}
	}
}

// BenchmarkQueue has 100,000 events in 20,000 tickets, none of them closed. "open" is the answer to
// a technician, and "start" what a controller does once, when it starts.
func BenchmarkQueue(b *testing.B) {
	o := newOffice(b)
	store := must(o.desk.server.tickets.open())
	for i := range 20_000 {
		var records []ticket.Record
		opening := &event{Kind: ticket.Opened, Title: fmt.Sprint("The printer jams, number ", i), Customer: fmt.Sprint("customer-", i%50), Machine: o.Self.String()}
		for j, e := range []*event{opening, {Kind: ticket.Assigned, Assignee: "anna"}, {Kind: ticket.Note}, {Kind: ticket.Note}, {Kind: ticket.Answer, Heard: uint32(i % 2)}} {
			e.Ticket = opening.GetTicket()
			e.Time = int64(j)
			e.Text = strings.Repeat("Some words. ", 20)
			signed := must(ticket.Sign(e, o.Log().Mesh(), o.Owner))
			records = append(records, must(ticket.Decode(&deskv1.TicketRecord{Event: signed, Received: int64(1 + i*7919%20_000 + j)})))
		}
		if err := store.Add(records...); err != nil {
			b.Fatal(err)
		}
	}
	b.Run("open", func(b *testing.B) {
		for b.Loop() {
			if q := o.queue(); q.GetTotal() != 20_000 || len(q.GetTickets()) != defaultListLimit {
				b.Fatalf("%d of %d", len(q.GetTickets()), q.GetTotal())
			}
		}
	})
	b.Run("start", func(b *testing.B) {
		for b.Loop() {
			must(ticket.OpenStore(o.desk.server.tickets.dir))
		}
	})
}
