package desk

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature/desk/ticket"
)

// countingSource counts the tickets that a controller lists, and that are asked of it.
type countingSource struct {
	*server
	listed, fetched int
}

func (c *countingSource) Index(ctx context.Context, req *deskv1.TicketIndexRequest) (*deskv1.TicketIndex, error) {
	page, err := c.server.Index(ctx, req)
	c.listed += len(page.GetTickets())
	return page, err
}

func (c *countingSource) Fetch(ctx context.Context, req *deskv1.TicketDigests) (*deskv1.TicketRecords, error) {
	c.fetched += len(req.GetTickets())
	return c.server.Fetch(ctx, req)
}

func (o *office) copyRound(from *peer, to *ticket.Store) {
	o.t.Helper()
	if err := from.copyChanges(o.t.Context(), to, o.Log()); err != nil {
		o.t.Fatal(err)
	}
}

func TestALostFileComesBackFromAnotherController(t *testing.T) {
	o := newOffice(t)
	id := o.write(&event{Kind: ticket.Opened, Title: "one"}).GetId()
	o.write(&event{Kind: ticket.Opened, Title: "two"})
	want := must(o.desk.server.openStore()).Summary(id).Digest
	dir := t.TempDir()
	other := must(ticket.OpenStore(dir))
	from := &peer{client: o.desk.server}
	o.copyRound(from, other)

	for name, lose := range map[string]func(path string) error{
		"damaged": func(path string) error { return os.WriteFile(path, []byte("rubbish"), 0o600) },
		"deleted": os.Remove,
	} {
		if err := lose(filepath.Join(dir, id)); err != nil || len(must(other.Records(id))) != 0 {
			t.Fatal(name, err)
		}
		o.copyRound(from, other)
		if got := other.Summary(id); got.Digest != want || got.Damaged {
			t.Errorf("the file that was %s is %+v", name, got)
		}
	}
}

func TestOneRoundCopiesAllPagesAndTheNextOnlyWhatHasChanged(t *testing.T) {
	o := newOffice(t)
	const tickets = indexPageSize + 1
	var last string
	for i := range tickets { // the tickets of a page do not fit one answer
		e := &event{Kind: ticket.Opened, Title: fmt.Sprint(i), Author: o.Log().Technicians()[0].Name, Text: strings.Repeat("x", ticket.MaxText)}
		if err := must(o.desk.server.openStore()).Add(o.record(e, o.Owner, time.Now())); err != nil {
			t.Fatal(err)
		}
		last = e.GetTicket()
	}
	dir := t.TempDir()
	other := must(ticket.OpenStore(dir))
	source := &countingSource{server: o.desk.server}
	from := &peer{client: source}
	o.copyRound(from, other)
	if files := must(os.ReadDir(dir)); len(files) != tickets {
		t.Fatalf("%d of %d tickets are copied", len(files), tickets)
	}

	o.write(&event{Kind: ticket.Closed, Ticket: last})
	*source = countingSource{server: o.desk.server}
	o.copyRound(from, other)
	if source.listed != 1 || source.fetched != 1 || other.Summary(last).GetState() != ticket.StateClosed {
		t.Errorf("after one change, %d are listed and %d fetched", source.listed, source.fetched)
	}

	o.restart()
	o.write(&event{Kind: ticket.Reopened, Ticket: last})
	*source = countingSource{server: o.desk.server}
	o.copyRound(from, other)
	if source.listed != tickets || source.fetched != 1 || other.Summary(last).GetState() != ticket.StateOpen {
		t.Errorf("after a restart, %d are listed and %d fetched", source.listed, source.fetched)
	}
}

func TestAnEventThatCannotBeVerifiedYetIsTriedAgain(t *testing.T) {
	o := newOffice(t)
	key := o.Node("kiosk")
	e := &event{Kind: ticket.Requested, Title: "jam", Machine: key.ID().String()}
	if err := must(o.desk.server.openStore()).Add(o.record(e, key.Signer(), time.Now())); err != nil {
		t.Fatal(err)
	}
	other := must(ticket.OpenStore(t.TempDir()))
	from := &peer{client: o.desk.server}
	o.copyRound(from, other)
	if other.Summary(e.GetTicket()).Ticket != nil {
		t.Fatal("the ticket of an unknown machine is copied")
	}
	o.machine("kiosk", "")
	o.copyRound(from, other)
	if other.Summary(e.GetTicket()).Ticket == nil {
		t.Error("the ticket is not copied once its machine is known")
	}
}

func TestTheQueueWarnsWhileAnotherControllerLacksTheIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		second := o.MemberAt("hub-2", trust.RoleController, "")
		o.Add(&warrenv1.ControllerRecord{Key: second.Key})
		warningsWith := func(other http.Handler) string {
			o.World.Controller = other
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := o.desk.server.copyFromOthers(ctx); err != nil {
				t.Fatal(err)
			}
			o.World.Controller = o.store
			return fmt.Sprint(o.queue().GetWarnings())
		}
		if got := warningsWith(http.NotFoundHandler()); !strings.Contains(got, "another controller does not answer") {
			t.Errorf("beside an older controller, the queue warns %s", got)
		}
		if got := warningsWith(o.store); got != "[]" {
			t.Errorf("after its upgrade, the queue warns %s", got)
		}
	})
}
