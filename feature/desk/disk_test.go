package desk

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	"warren/feature/desk/page"
	"warren/feature/desk/ticket"
	"warren/node/fault"
)

// blockRequests makes the folder of the users' tickets unwritable, also for root.
func (o *office) blockRequests() (mend func()) {
	dir := o.desk.localTickets.dir
	must(o.desk.localTickets.open())
	must(0, os.MkdirAll(dir, 0o700))
	must(0, os.Remove(dir))
	if err := os.Symlink(dir+"-missing/folder", dir); err != nil {
		o.t.Skip("this user cannot make links:", err)
	}
	return func() { must(0, os.Remove(dir)) }
}

func TestAFullDiskSendsATicketOnceAndSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		o.desk.saveNeeded = make(chan struct{}, 1)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = o.desk.flushLocalTickets(ctx) }() // ends with ctx
		mend := o.blockRequests()

		sent, err := o.requests().Send(as(ann), &event{Title: "The disk is full"})
		if err != nil || sent.GetUnsent() || !sent.GetUnsaved() || o.queue().GetTotal() != 1 {
			t.Fatalf("the answer is %v, %v", sent, err)
		}
		o.write(&event{Kind: ticket.Answer, Ticket: sent.GetId(), Text: "We see it."})
		must(o.requests().Send(as(ann), &event{Ticket: sent.GetId(), Text: "Thanks."}))

		o.World.Controller = nil
		if _, err := o.requests().Send(as(ann), &event{Title: "Nobody hears"}); fault.KindOf(err) != fault.Unavailable || len(o.outbox) != 2 {
			t.Errorf("with no controller, %d events are in the outbox: %v", len(o.outbox), err)
		}
		pageWarns := func() bool {
			p, w := page.New(o.requests(), func() {}), httptest.NewRecorder()
			p.ServeHTTP(w, httptest.NewRequestWithContext(as(ann), http.MethodGet, p.Path, nil))
			return strings.Contains(w.Body.String(), "disk is full or read-only")
		}
		if !pageWarns() {
			t.Error("the user's page does not warn of the full disk")
		}

		mend()
		time.Sleep(2 * flushRetryInterval)
		if pageWarns() {
			t.Error("the warning outlasts the full disk")
		}
		o.restart()
		o.World.Controller = nil
		if mine := must(o.requests().Mine(as(ann), &deskv1.TicketRequest{})).GetTickets(); len(mine) != 1 || kinds(mine[0]) != "requested answer reply" {
			t.Errorf("after a restart the user has %v", mine)
		}
	})
}

func TestATechniciansNodeVerifiesEachEventOnce(t *testing.T) {
	o := newOffice(t)
	id := o.write(&event{Kind: ticket.Opened, Title: "long"}).GetId()
	for _, text := range []string{"one", "two", "three"} {
		o.write(&event{Kind: ticket.Answer, Ticket: id, Text: text})
	}
	if got := o.desk.verifier.Checks(); got != 4 {
		t.Errorf("4 events took %d checks", got)
	}

	known := must(must(o.desk.server.openStore()).Records(id))[0].TicketRecord
	known.GetEvent().GetSignatures()[0].Signature[0] ^= 1
	if _, err := o.desk.verifier.FilterValid([]*deskv1.TicketRecord{known}, o.Log()); err == nil {
		t.Error("a known event passes with another signature")
	}
}
