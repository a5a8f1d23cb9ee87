package alerting

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/store/storetest"
	"warren/feature/register/value"
	"warren/fleet"
)

// controller is a watcher of real rows, with a fake for monitoring.
type controller struct {
	*storetest.World
	watcher
	t        *testing.T
	machines []*fleetv1.Machine
	serials  map[string]string
	noLeader bool
	asked    int
	sent     []*fleetv1.RegisterDigest
}

func newController(t *testing.T) *controller {
	c := &controller{World: storetest.New(t, "acme"), t: t}
	c.watcher = watcher{
		monitoring:  c,
		replicaRows: func() rows.Set { signed, _ := c.Register.SignedRows(c.Ctx); return signed },
		roster:      func() *fleet.Roster { return fleet.NewRoster(&fleetv1.Roster{Machines: c.machines}) },
		confirmedRows: func(context.Context) (rows.Set, *registerv1.Freshness) {
			c.asked++
			if c.noLeader {
				return c.replicaRows(), &registerv1.Freshness{Stale: "no leader"}
			}
			return c.replicaRows(), nil
		},
	}
	return c
}

func (c *controller) Hardware(id string) *fleetv1.Hardware {
	return &fleetv1.Hardware{Serial: c.serials[id]}
}

func (c *controller) ApplyRegister(d *fleetv1.RegisterDigest) { c.sent = append(c.sent, d) }

func (c *controller) on(day string) *fleetv1.RegisterDigest {
	today, err := value.ParseDate(day)
	if err != nil {
		c.t.Fatal(err)
	}
	c.updateDigest(c.Ctx, today)
	return c.sent[len(c.sent)-1]
}

func TestDigestsFollowRowsAndDaysAndNothingElse(t *testing.T) {
	c := newController(t)
	c.on("2027-01-14")
	if d := c.on("2027-01-15"); c.asked != 1 || len(c.sent) != 1 || !d.GetConfirmed() {
		t.Errorf("an empty register was read %d times, and gave %v", c.asked, c.sent)
	}
	c.AddRow(book.Contracts, "acme", "name", "Line", "start", "2020-08-01", "term_months", "36", "renews_months", "12", "notice", "3 months")
	for _, step := range [][2]string{{"2027-03-30", ""}, {"2027-03-31", "2027-04-30"}, {"2027-05-01", ""}, {"2028-04-30", "2028-04-30"}} {
		var got string
		for _, d := range c.on(step[0]).GetDeadlines() {
			got += d.GetDate()
		}
		asked, digest := c.asked, c.digest
		c.on(step[0])
		if got != step[1] || c.asked != asked || c.digest != digest {
			t.Errorf("on %s the deadline is %q, and a second look read the rows %d times", step[0], got, c.asked-asked)
		}
	}
	c.noLeader = true
	if d := c.on("2029-04-20"); d.GetConfirmed() || len(d.GetDeadlines()) != 1 {
		t.Errorf("without a quorum: %v", d)
	}
	c.noLeader = false
	if d := c.on("2029-04-20"); !d.GetConfirmed() || d.GetDeadlines()[0].GetCustomer() != "acme" {
		t.Errorf("with a quorum again: %v", d)
	}
}

func TestTheDigestIsBoundedAndNamesNoPerson(t *testing.T) {
	c := newController(t)
	var edits []book.Edit
	for i := range 300 {
		edits = append(edits, book.NewRow(book.Components, "").Set(map[string]string{"name": strings.Repeat("x", 500), "warranty_ends": fmt.Sprintf("2027-01-%d", 16+i%15)}))
	}
	c.Write(edits...)
	person, laptop := c.AddRow(book.People, "", "name", "Zofia"), c.AddRow(book.Components, "", "name", "lt-1")
	c.AddRow(book.Loans, "", "name", "For Zofia", "person", person.ID.String(), "component", laptop.ID.String(), "due", "2027-02-14")
	c.AddRow(book.Decisions, "", "name", "Fax", "responsible", "Zofia", "due", "2027-02-14")
	c.AddRow(book.Components, "acme", "name", "theirs", "warranty_ends", "2027-02-14")
	d := c.on("2027-01-15")
	for _, list := range [][]*fleetv1.Deadline{d.GetDeadlines(), d.GetOutlook()} {
		if text := fmt.Sprint(list); len(list) != maxPerKind+4 || strings.Contains(text, "Zofia") || !strings.Contains(text, "lt-1") || len(text) > 8000 {
			t.Fatalf("%d deadlines: %s", len(list), text)
		}
	}
	if rest := d.GetDeadlines()[maxPerKind]; rest.GetCount() != 300-maxPerKind || rest.GetDate() != "2027-01-17" {
		t.Errorf("the rest is %v", rest)
	}
}

func TestTheOutlookReachesFurtherThanTheAlerts(t *testing.T) {
	c := newController(t)
	for _, ends := range []string{"2027-02-14", "2027-04-15", "2027-04-16"} {
		c.AddRow(book.Components, "acme", "name", "pc", "warranty_ends", ends)
	}
	c.noLeader = true
	c.on("2027-01-15")
	c.noLeader = false
	if d := c.on("2027-01-15"); len(d.GetDeadlines()) != 1 || len(d.GetOutlook()) != 2 || d.GetOutlook()[1].GetCustomer() != "acme" {
		t.Errorf("the digest is %v", d)
	}
}

func TestDevicesAreMatchedToComponents(t *testing.T) {
	c := newController(t)
	bmc := fleet.DeviceID("00000000000000aa", "")
	c.machines = []*fleetv1.Machine{{Id: "db", Customer: "ACME"}, {Id: "twin"}, {Id: bmc, Customer: "ACME"}}
	server := c.AddRow(book.Components, "acme", "name", "Server", "serial", "SX 1")
	c.AddRow(book.Components, "acme", "name", "Billing", "kind", "operation", "critical", "yes", "needs", server.ID.String())
	if d := c.on("2027-01-15"); len(d.GetImpacts()) != 0 {
		t.Errorf("before any inventory: %v", d)
	}
	c.serials = map[string]string{"db": "sx1", "twin": "sx1", bmc: "sx1"}
	all := c.on("2027-01-15").GetImpacts()
	if db := all["db"]; len(all) != 2 || all[bmc] != db || !db.GetCritical() || db.GetOperations()[0].GetName() != "Billing" {
		t.Errorf("impacts: %v", all)
	}
}

func TestImpactsAgreeWithWalkingUpFromEachDevice(t *testing.T) {
	w, random := storetest.New(t), rand.New(rand.NewPCG(3, 4))
	var all []*book.Row
	for range 300 {
		all = append(all, book.NewRow(book.Components, ""))
	}
	var edits []book.Edit
	for i, r := range all {
		name, needs := fmt.Sprint("c", i), []book.ID{all[random.IntN(len(all))].ID, all[random.IntN(len(all))].ID}
		w.Devices = append(w.Devices, &registerv1.Facts{Device: name})
		edits = append(edits, r.Set(map[string]string{
			"name": name, "device": name, "needs": book.JoinIDs(needs[:random.IntN(3)]...),
			"kind": []string{"operation", "server"}[random.IntN(2)], "critical": []string{"yes", "no", "", ""}[random.IntN(4)],
		}))
	}
	w.Write(edits...)
	b, cut := w.Book(), 0
	got := deviceImpacts(b)
	for r := range b.Rows(book.Components) {
		e := impact.Graph{Book: b}.Effect(r)
		var want, names []string
		for _, op := range e.Operations {
			want = append(want, op.Name())
		}
		if len(want) > maxOperations {
			want = append(want[:maxOperations], "")
			cut++
		}
		for _, op := range got[r.Name()].GetOperations() {
			names = append(names, op.GetName())
		}
		if got[r.Name()].GetCritical() != e.Critical || !slices.Equal(names, want) {
			t.Fatalf("%s: got %v, want %t and %q", r.Name(), got[r.Name()], e.Critical, want)
		}
	}
	if cut == 0 {
		t.Error("no device has too many operations")
	}
}
