package access

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/presence"
)

// fakeCatalogue has fixed summaries.
type fakeCatalogue struct {
	fleetv1connect.UnimplementedCatalogServiceHandler
	summaries []*fleetv1.DeviceSummary
}

func (c *fakeCatalogue) Summaries(context.Context, *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	return &fleetv1.SummariesResponse{All: true, Cursor: &fleetv1.CatalogCursor{}, Summaries: c.summaries}, nil
}

const testPolicy = `{"grants": [
	{"src": ["role:admin"], "dst": ["book", "printer"], "verbs": ["shell"], "users": ["root"]},
	{"src": ["role:admin"], "dst": ["lent"], "verbs": ["view"], "consent": true, "until": "2099-01-01"},
	{"src": ["nobody-yet"], "dst": ["*"], "verbs": ["*"]},
	{"src": ["book", "rival"], "dst": ["tower"], "ip": ["tcp:443"]}]}`

func newWorld(t *testing.T) *storetest.World {
	t.Helper()
	w, catalogue := storetest.New(t), &fakeCatalogue{}
	w.Mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(catalogue))
	locks := &fleetv1.ScreenLockRules{Desktop: "GNOME", IdleSeconds: 300, Enforced: true}
	add := func(name, customer, site string, inventory *fleetv1.Inventory) trust.Device {
		d := w.Device(name, name, func(d *warrenv1.DeviceRecord) { d.Customer, d.Site = customer, site })
		catalogue.summaries = append(catalogue.summaries, &fleetv1.DeviceSummary{Node: d.ID.String(), Inventory: inventory})
		return d
	}
	laptop := add("book", "acme", "HQ", &fleetv1.Inventory{Hardware: &fleetv1.Hardware{Chassis: "laptop"}, DiskEncrypted: new(false), ScreenLockRules: locks})
	tower := add("tower", "acme", "HQ", &fleetv1.Inventory{DiskEncrypted: new(false), ScreenLockRules: &fleetv1.ScreenLockRules{}})
	lent := add("lent", "acme", "HQ", &fleetv1.Inventory{DiskEncrypted: new(true)})
	add("rival", "bolt", "", &fleetv1.Inventory{DiskEncrypted: new(true), ScreenLockRules: locks})
	w.WithBranches()
	w.Meets(laptop, tower)
	w.Answers[laptop.ID] = true

	w.Devices = []*registerv1.Facts{{Device: lent.ID.String(), Name: "lent", Customer: "acme"}}
	w.AddRow(book.Loans, "acme", "state", "received", "component", w.Book().ComponentOfDevice(lent.ID.String()).ID.String())

	_, revision := w.Log().Policy()
	hash := sha256.Sum256([]byte(testPolicy))
	entry := w.Sign(&warrenv1.PolicyRecord{Revision: revision + 1, Hash: hash[:]})
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{entry}, Policy: []byte(testPolicy)})
	return w
}

func render(t *testing.T, w *storetest.World, req *registerv1.AccessReportRequest) *registerv1.AccessReportResponse {
	t.Helper()
	r, err := service{w.Register}.Render(w.Ctx, req)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTheReportOfACustomer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := render(t, w, &registerv1.AccessReportRequest{Customer: "acme", Format: "text"})
	var got []string
	for line := range strings.Lines(string(r.GetReport().GetContent())) {
		if words := strings.Fields(line); len(words) > 0 {
			got = append(got, strings.Join(words, " "))
		}
	}
	owner := w.Log().Technicians()[0].Name
	want := []string{
		"Technicians with access: 1. Remote machines: 2 of 3; without encryption or a screen lock: 1; unknown: 1.",
		"Remote machines that lack encryption or a screen lock",
		"MACHINE CUSTOMER REMOTE AS ENCRYPTION SCREEN LOCK",
		"book acme laptop no yes",
		"warren posture MACHINE says why, and what to do.",
		"Remote machines of which that is unknown",
		"MACHINE CUSTOMER REMOTE AS ENCRYPTION SCREEN LOCK",
		"lent acme on loan yes unknown",
		"Who can reach what",
		"WHO MAY ON WHEN",
		owner + " shell as root book always",
		owner + " view by consent lent until " + time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC).Local().Format("2006-01-02 15:04"),
		"Which machines can send packets",
		"WHO MAY ON WHEN",
		"book, (another customer) tcp:443 tower always",
		"Paths from hub",
		"MACHINE PATH VIA ROUND TRIP IN MS",
		"book direct - -",
		"lent unknown - -",
		"tower no answer - -",
		"Hosts and routes are reached through their site's gateways. Paths from other machines are unknown.",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for _, format := range []string{"html", "csv"} {
		all := string(render(t, w, &registerv1.AccessReportRequest{Format: format, Language: "de"}).GetReport().GetContent())
		if !strings.Contains(all, "printer.paris-nord") || !strings.Contains(all, "rival") || !strings.Contains(all, "ausgeliehen") {
			t.Errorf("the German %s of all customers is %s", format, all)
		}
	}
}

func TestWithoutAControllerNothingIsFine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	render(t, w, &registerv1.AccessReportRequest{Format: "text"})
	w.Controller = nil
	r := render(t, w, &registerv1.AccessReportRequest{Format: "text"})
	if len(r.GetWarnings()) != 2 || len(r.GetReach()) != 3 {
		t.Errorf("the warnings are %q, and the rights %v", r.GetWarnings(), r.GetReach())
	}
	for _, m := range r.GetMachines() {
		if m.GetEncryption() != "unknown" || m.GetScreenLock() != "unknown" {
			t.Errorf("%v", m)
		}
	}
}

func TestARelayIsNamedUnlessItIsAnotherCustomers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	far, _ := w.Log().DeviceByName("book")
	for relay, want := range map[string]string{"tower": "relayed tower 42", "rival": "relayed  42"} {
		path := presence.Path{Online: true, Pong: mesh.Pong{Kind: mesh.PathMemberTLS, Via: relay, RTT: 42 * time.Millisecond}}
		v, m := &reportInputs{trustLog: w.Log().Unfiltered(), scope: book.ScopeOf("acme"), paths: map[identity.NodeID]presence.Path{far.ID: path}}, &registerv1.ReachedMachine{}
		v.addPath(m, &policy.Device{ID: far.ID})
		if got := fmt.Sprintf("%s %s %g", m.GetPath(), m.GetVia(), m.GetRoundTripMs()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
