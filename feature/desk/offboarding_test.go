package desk

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/feature/desk/ticket"
	"warren/node/host"
	"warren/node/host/hosttest"
)

// replica is another controller of an office, which has its own folder and its own documents.
type replica struct {
	*office
	documents document.Set
	dir       string
	keeper    *server
}

func (r *replica) Documents() document.Set { return r.documents }

func (o *office) replica() *replica {
	r := &replica{office: o, dir: o.t.TempDir()}
	r.restart()
	return r
}

func (r *replica) restart() {
	h := r.Host
	h.Controller = r
	r.keeper = newServer(&h, r, fakeAlerts{})
	r.keeper.tickets.dir = r.dir
}

// copyTickets has one controller copy from another.
func (o *office) copyTickets(from, to *server) {
	o.t.Helper()
	o.copyRound(&peer{client: from}, must(to.openStore()))
}

// erase has the admin sign that a customer's tickets are erased as of now.
func (o *office) erase(customer string) {
	o.t.Helper()
	time.Sleep(time.Second)
	body := must(proto.Marshal(&customerv1.Profile{Erased: time.Now().UnixMilli()}))
	draft := document.Draft{Kind: document.Customer, Name: customer, Customer: customer, Revision: 1, Body: body}
	var err error
	o.documents, _, err = o.documents.Put(must(draft.Sign(o.Log(), o.Owner)), o.Log(), time.Now())
	if err != nil {
		o.t.Fatal(err)
	}
	time.Sleep(time.Second)
}

func (o *office) record(e *event, key ed25519.PrivateKey, received time.Time) ticket.Record {
	signed := must(ticket.Sign(e, o.Log().Mesh(), key))
	return must(ticket.Decode(&deskv1.TicketRecord{Event: signed, Received: received.UnixMilli()}))
}

// alert opens the ticket of one alert of acme, and gives its id.
func (o *office) alert(kind string, started time.Time) string {
	e := &event{Kind: kind, Time: started.UnixMilli(), Alert: "disk", Customer: "acme", Title: "full"}
	must(o.desk.controllerClient().Alert(o.t.Context(), e))
	return ticket.IDOf(e, nil)
}

// request is a batch from the outbox of a machine of acme, with one ticket.
func (o *office) request(name string, clock time.Time) *fleetv1.Batch {
	e := &event{Kind: ticket.Requested, Time: clock.UnixMilli(), Title: "jam", Machine: o.machine(name, "acme"), Device: name, Customer: "acme"}
	body := must(proto.Marshal(must(ticket.Sign(e, o.Log().Mesh(), o.Node(name).Signer()))))
	return &fleetv1.Batch{Node: e.GetMachine(), Entries: []*fleetv1.Entry{{Sequence: 1, Body: body}}}
}

// wantFiles checks the kinds of the events in each file of a controller.
func wantFiles(t *testing.T, k *server, want map[string]string) {
	t.Helper()
	must(k.openStore())
	onDisk := must(ticket.OpenStore(k.tickets.dir))
	got := map[string]string{}
	for _, f := range must(os.ReadDir(k.tickets.dir)) {
		got[f.Name()] = kinds(ticket.FoldWithTimeline(ticket.Ordered(must(onDisk.Records(f.Name())))))
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the files have %v, want %v", got, want)
	}
}

func TestErasedTicketsLeaveAControllerThatWasDownAndStayAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		down := o.replica()
		fired := time.Now()
		outbox := o.request("kiosk", time.Now())
		must(o.desk.server.receiveBatch(outbox))
		must(o.desk.server.receiveBatch(o.request("fast-clock", time.Now().AddDate(1, 0, 0))))
		alert := o.alert(ticket.Alerted, fired)
		o.write(&event{Kind: ticket.Note, Ticket: alert, Text: "old"})
		o.machine("bolt-pc", "bolt")
		bolt := o.write(&event{Kind: ticket.Opened, Title: "stays", Device: "bolt-pc"}).GetId()
		own := o.write(&event{Kind: ticket.Opened, Title: "stays too"}).GetId()
		o.copyTickets(o.desk.server, down.keeper)
		if files := must(os.ReadDir(down.dir)); len(files) != 5 {
			t.Fatalf("the other controller has %d tickets", len(files))
		}

		o.erase("acme")
		want := map[string]string{bolt: "opened", own: "opened"}
		wantFiles(t, o.desk.server, want)

		// The other controller is back, and takes a note before it hears of the erasure.
		down.restart()
		late := &event{Kind: ticket.Note, Ticket: alert, Time: time.Now().UnixMilli(), Author: o.Log().Technicians()[0].Name, Text: "late"}
		if err := must(down.keeper.openStore()).Add(o.record(late, o.Owner, time.Now())); err != nil {
			t.Fatal(err)
		}
		o.restart()
		o.copyTickets(down.keeper, o.desk.server)
		if got := must(o.desk.server.receiveBatch(outbox)).GetSequence(); got != 1 {
			t.Errorf("%d entries of the outbox are acknowledged", got)
		}
		o.alert(ticket.Resolved, fired)
		wantFiles(t, o.desk.server, want)

		down.documents = o.documents
		wantFiles(t, down.keeper, want)
	})
}

func TestACustomerWhoReturnsHasNewTicketsFromTheSameAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		down := o.replica()
		id := o.alert(ticket.Alerted, time.Now())
		o.write(&event{Kind: ticket.Note, Ticket: id, Text: "old"})
		o.copyTickets(o.desk.server, down.keeper)
		o.erase("acme")

		o.alert(ticket.Alerted, time.Now())
		o.write(&event{Kind: ticket.Answer, Ticket: id, Text: "new"})
		o.copyTickets(o.desk.server, down.keeper)
		o.copyTickets(down.keeper, o.desk.server)
		down.documents = o.documents
		want := map[string]string{id: "alerted answer"}
		wantFiles(t, o.desk.server, want)
		wantFiles(t, down.keeper, want)
	})
}

func TestAControllerCannotEraseATicketByBackdatingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		liar := o.replica()
		o.erase("acme")
		id := o.alert(ticket.Alerted, time.Now())
		o.write(&event{Kind: ticket.Answer, Ticket: id, Text: "new"})

		forged := must(must(o.desk.server.openStore()).Records(id))
		for _, r := range forged {
			r.Received = 1
		}
		older := &event{Kind: ticket.Alerted, Time: 1, Alert: "disk", Customer: "acme", Title: "full"}
		forged = append(forged, o.record(older, o.Host.Machine.Key.Signer(), time.UnixMilli(1)))
		if err := must(liar.keeper.openStore()).Add(forged...); err != nil {
			t.Fatal(err)
		}
		o.copyTickets(liar.keeper, o.desk.server)
		wantFiles(t, o.desk.server, map[string]string{id: "alerted answer"})
	})
}

func TestAnErasureThatFailsIsReportedAndTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		path := filepath.Join(o.desk.server.tickets.dir, o.alert(ticket.Alerted, time.Now()))
		content := must(os.ReadFile(path))
		if os.Remove(path) != nil || os.Mkdir(path, 0o700) != nil {
			t.Fatal("the file was not made unreadable")
		}
		o.erase("acme")
		for range 2 {
			if warnings := fmt.Sprint(o.queue().GetNotes()); !strings.Contains(warnings, "not erased yet") {
				t.Errorf("the queue warns %s", warnings)
			}
		}
		if os.Remove(path) != nil || os.WriteFile(path, content, 0o600) != nil {
			t.Fatal("the file was not made readable")
		}
		wantFiles(t, o.desk.server, nil)
	})
}

func TestTheExportHasAllPagesAndNothingInternal(t *testing.T) {
	o := newOffice(t)
	admin := o.Log().Technicians()[0].Name
	o.machine("acme-pc", "acme")
	o.machine("bolt-pc", "bolt")
	o.write(&event{Kind: ticket.Opened, Title: "of bolt", Device: "bolt-pc"})
	id := o.write(&event{Kind: ticket.Opened, Title: "jam", Device: "acme-pc"}).GetId()
	o.write(&event{Kind: ticket.Note, Ticket: id, Text: "between us"})
	o.write(&event{Kind: ticket.Assigned, Ticket: id, Assignee: admin})
	o.write(&event{Kind: ticket.Closed, Ticket: id, Text: "it prints"})
	const long = maxResponseBytes/ticket.MaxText + 10
	for i := range long {
		e := &event{Kind: ticket.Opened, Title: fmt.Sprint(i), Author: admin, Customer: "acme", Text: strings.Repeat("x", ticket.MaxText)}
		if err := must(o.desk.server.openStore()).Add(o.record(e, o.Owner, time.Now())); err != nil {
			t.Fatal(err)
		}
	}

	acme := host.Customer{Code: "acme"}
	var file []byte
	err := o.desk.exportTickets(as(hosttest.Technician), acme, func(_ string, content []byte) error {
		file = content
		return nil
	})
	var exported []json.RawMessage
	if err != nil || json.Unmarshal(file, &exported) != nil || len(exported) != long+1 {
		t.Fatalf("%d of %d tickets are exported: %v", len(exported), long+1, err)
	}
	for text, want := range map[string]bool{"it prints": true, "between us": false, "assign": false, "bolt": false} {
		if strings.Contains(string(file), text) != want {
			t.Errorf("the export has %q: %t", text, !want)
		}
	}
	if left := must(o.desk.remainingTickets(as(hosttest.Technician), acme)); len(left) != 1 || left[0].Shown.GetName() != fmt.Sprint(long+1) {
		t.Errorf("the preview has %v", left)
	}

	me := o.roster.GetReaders()[0]
	me.Admin = false
	me.Confined = true
	me.Customers = []string{"bolt"}
	if page := must(o.desk.controllerClient().Export(t.Context(), &deskv1.ExportTicketsRequest{Customer: "acme"})); len(page.GetRecords()) > 0 {
		t.Errorf("a technician of another customer gets %d records", len(page.GetRecords()))
	}
}
