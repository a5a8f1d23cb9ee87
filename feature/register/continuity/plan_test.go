package continuity

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	continuityv1 "warren/api/warren/continuity/v1"
	crisisv1 "warren/api/warren/crisis/v1"
	registerv1 "warren/api/warren/register/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/fleet/report"
	"warren/node/fault"
)

// firm is a register with the customers acme and globex, and what controllers have said of it.
type firm struct {
	*storetest.World
	in inputs
	t  *testing.T
}

func newFirm(t *testing.T) *firm {
	f := &firm{World: storetest.New(t, "acme", "globex"), t: t}
	f.in = inputs{
		now: time.Date(2027, 1, 10, 12, 0, 0, 0, time.UTC), scope: book.ScopeOf("acme"), customers: []string{"acme", "globex"}, isAdmin: true, seesAllCustomers: true,
		cached: &continuityv1.Kept{Backups: &snapshotv1.ListResponse{}}, freshness: map[string]*registerv1.Freshness{},
	}
	for _, part := range []string{registerPart, secretsPart, customersPart, backupsPart, updatesPart} {
		f.in.freshness[part] = &registerv1.Freshness{Confirmed: f.at(0)}
	}
	return f
}

func (f *firm) at(hours int) int64 { return f.in.now.Add(time.Duration(hours) * time.Hour).UnixMilli() }

func ids(rows ...*book.Row) string {
	var all []book.ID
	for _, r := range rows {
		all = append(all, r.ID)
	}
	return book.JoinIDs(all...)
}

// component adds one of acme's.
func (f *firm) component(name string, fields ...string) *book.Row {
	return f.AddRow(book.Components, "acme", append([]string{"name", name}, fields...)...)
}

// server adds a member of acme's.
func (f *firm) server(name, site string, fields ...string) *book.Row {
	f.Devices = append(f.Devices, &registerv1.Facts{Device: name, Name: name, Customer: "acme", Role: "device", Site: "acme/" + site, Kind: "hardware"})
	return f.component(name, append(fields, "device", name)...)
}

func (f *firm) plan() *continuityv1.ContinuityPlan {
	f.t.Helper()
	f.in.book = f.Book()
	plan, err := composePlan(f.in)
	if err != nil {
		f.t.Fatal(err)
	}
	return plan
}

// wantLines compares the first cells of the sections of a kind.
func (f *firm) wantLines(kind string, cells int, want ...string) {
	f.t.Helper()
	var got []string
	for _, s := range f.plan().GetSections() {
		for _, line := range s.GetLines() {
			if s.GetKind() == kind {
				got = append(got, strings.Join(line.GetCells()[:cells], "|"))
			}
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		f.t.Errorf("%s (-want +got):\n%s", kind, diff)
	}
}

// wantGaps compares the gaps whose kind has one of the words, or without words all.
func (f *firm) wantGaps(words string, want ...string) {
	f.t.Helper()
	var got []string
	for _, g := range f.plan().GetGaps() {
		if words == "" || slices.ContainsFunc(strings.Fields(words), func(w string) bool { return strings.Contains(g.GetKind(), w) }) {
			got = append(got, joinNonEmpty(" ", g.GetKind(), g.GetSubject()))
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		f.t.Errorf("gaps (-want +got):\n%s", diff)
	}
}

func TestOrderOfRecovery(t *testing.T) {
	f := newFirm(t)
	power := f.AddRow(book.Components, "", "name", "power")
	dns := f.component("dns")
	directory := f.server("directory", "Paris", "needs", ids(dns, power))
	f.Write(dns.Set(map[string]string{"needs": ids(directory)}))
	db := f.server("db", "Lyon", "needs", ids(directory))
	f.component("billing", "kind", "operation", "critical", "yes", "needs", ids(db, power))
	f.component("archive", "kind", "server", "location", "Lyon")
	f.component("wiki", "needs", ids(power, f.component("old", "state", "retired")))
	f.component("mouse")
	f.AddRow(book.Components, "globex", "name", "theirs", "critical", "yes", "needs", ids(power))

	f.wantLines("recovery", 3, "1|power|yes", "2|directory|yes", "2|dns|yes", "3|db|yes", "4|billing|yes", "5|archive|no", "5|wiki|no")
	f.wantGaps("cycle need critical", "cycle directory", "missing_need wiki")
	f.AddRow(book.Runbooks, "acme", "name", "Cold start", "about", ids(dns), "text", "Use the hosts file.\n\nThen start DNS.")
	f.wantGaps("cycle")
	f.wantLines("runbook", 1, "Use the hosts file.", "Then start DNS.")

	f.in.site = "lyon"
	f.wantLines("recovery", 2, "1|power", "2|directory", "2|dns", "3|db", "4|billing", "5|archive")
	f.wantLines("access", 1, "Lyon")
	f.in.site = "Rome"
	if _, err := composePlan(f.in); fault.KindOf(err) != fault.NotFound {
		t.Errorf("an unknown site: %v", err)
	}
}

func TestStoresComeBeforeTheirMachines(t *testing.T) {
	f := newFirm(t)
	f.server("db", "Paris", "critical", "yes")
	f.server("nas", "Lyon", "needs", ids(f.server("dns", "Lyon")))
	f.server("anna", "Paris", "kind", "server")
	f.Devices[len(f.Devices)-1].Role = "technician"
	for _, name := range []string{"db", "dns", "nas"} {
		f.in.cached.Backups.Rows = append(f.in.cached.Backups.Rows, &snapshotv1.Row{Node: name, StoreNode: "nas"})
	}
	f.wantLines("recovery", 3, "1|dns|no", "2|nas|no", "3|db|yes")
	f.wantGaps("cycle")
}

func TestWideTablesBreakBetweenWords(t *testing.T) {
	long := strings.Repeat("word ", 14)
	got := fitToTerminal(report.Section{Heading: []string{"Machine", "Plan", "Where"}, Rows: [][]string{{"db", "", long + "last"}}})
	if diff := cmp.Diff([][]string{{"db"}, {"  Where: " + strings.TrimSpace(long)}, {"    last"}}, got.Rows); diff != "" {
		t.Error(diff)
	}
}

func TestANewCrisisRefreshesTheCopy(t *testing.T) {
	f := newFirm(t)
	k := &answerCache{Register: f.Register}
	crises := &crisisv1.Crises{}
	asked := 0
	questions := map[string]fetcher{
		customersPart: func(context.Context, *continuityv1.Kept) error { return nil },
		backupsPart:   func(context.Context, *continuityv1.Kept) error { asked++; return nil },
		updatesPart:   func(_ context.Context, into *continuityv1.Kept) error { into.Crises = crises; return nil },
	}
	k.refreshIfDue(f.Ctx, questions)
	k.refreshIfDue(f.Ctx, questions)
	crises = &crisisv1.Crises{Crises: []*crisisv1.Crisis{{Reason: "flood"}}}
	k.refreshIfDue(f.Ctx, questions)
	if asked != 2 || len(k.answers.GetCrises().GetCrises()) != 1 {
		t.Errorf("after %d refreshes the copy has %v", asked, k.answers.GetCrises())
	}
}

func TestEveryGapCanBeClosed(t *testing.T) {
	f := newFirm(t)
	f.wantGaps("", "no_controller_backup", "no_drill", "no_key_holder", "no_access", "no_contact", "nothing_critical", "no_break_glass")

	vendor, kim := f.AddRow(book.Vendors, "", "name", "Fibre"), f.AddRow(book.People, "acme", "name", "Kim", "emergency", "yes")
	contract := f.AddRow(book.Contracts, "acme", "name", "Care", "vendor", ids(vendor), "service_level", "4 hours")
	f.AddRow(book.Contracts, "globex", "name", "Theirs", "vendor", ids(vendor))
	db := f.server("db", "Paris", "critical", "yes", "contract", ids(contract))
	f.AddRow(book.Runbooks, "acme", "name", "Keys", "key_holders", ids(kim))
	f.in.secrets = []*continuityv1.Secret{
		{Name: "root", Customer: "acme", Needs: 2, Readers: []string{"anna"}},
		{Name: "wifi", Customer: "acme", Needs: 1, Readers: []string{"anna"}, ExposedTo: []string{"eve"}},
		{Name: "theirs", Customer: "globex", Needs: 2},
	}
	f.in.cached.Backups.ControllerCopies, f.in.cached.Backups.LastDrill = []*snapshotv1.ControllerCopy{{Store: "vault", Time: f.at(-1)}}, &snapshotv1.DrillRecord{Time: f.at(-9000)}
	job := &crisisv1.EssentialJob{Title: "patch", Deadline: f.at(-1), State: "running", Done: 1, Targets: 2}
	f.in.cached.Crises = &crisisv1.Crises{Crises: []*crisisv1.Crisis{{Customer: "acme", Reason: "flood", Essential: []*crisisv1.EssentialJob{job}}}}
	f.wantGaps("", "old_drill", "no_phone Kim", "no_access Paris", "no_engagement Fibre", "no_backup db", "secret_locked root", "secret_exposed wifi", "update_late patch", "no_update_deadline")

	f.Write(kim.Set(map[string]string{"phone": "101"}), db.Set(map[string]string{"update_within": "2 days", "backup": "tapes"}))
	f.Write(vendor.Set(map[string]string{"phone": "202", "engage": "Quote 4711."}))
	f.AddRow(book.Runbooks, "acme", "name", "Door", "site", "paris", "access", "Back door.")
	f.in.secrets[0].Readers = []string{"anna", "ben"}
	f.in.secrets[1].ExposedTo = nil
	job.Deadline = f.at(1)
	f.in.cached.Backups.LastDrill.Time = f.at(-24)
	backups := f.in.cached.GetBackups()
	backups.ControllerCopies[0].OnOnlyController = true
	f.wantGaps("", "no_controller_backup")
	backups.MemberCopies = []*snapshotv1.ControllerCopy{{StoreDevice: "db", Time: f.at(-49)}}
	f.in.secrets[1].Recovery = "replaced"
	f.wantGaps("", "old_controller_backup", "secret_old_key wifi")
	backups.MemberCopies[0].Time = f.at(-1)
	f.in.secrets[1].Recovery = "sealed"
	f.wantGaps("")
	f.wantLines("access", 3, "Paris|Kim (101)|Back door.")
	f.wantLines("contacts", 3, "Kim||101")
	f.wantLines("providers", 5, "Fibre|202||Care (4 hours)|Quote 4711.")
	f.wantLines("secrets", 4, "root||2|anna, ben")
	f.wantLines("updates", 3, "patch (flood)|2027-01-10 13:00 UTC|done on 1 of 2", "db|2 days after an update is released|")
	f.wantLines("drill", 1, "2027-01-09 12:00 UTC")

	for _, f.in.Language = range []report.Language{"en", report.German} {
		if text := fmt.Sprint(f.plan()); strings.Contains(text, "%!") {
			t.Errorf("a text is malformed: %s", text)
		}
	}
}

func TestBackupsOfCriticalServers(t *testing.T) {
	f := newFirm(t)
	for name, b := range map[string]*snapshotv1.Row{
		"good":   {State: "ok", Due: f.at(1), StoreSite: "acme/Lyon"},
		"bucket": {State: "ok", Due: f.at(1), StoreSite: "acme/Paris", Location: "https://s3.example/b"},
		"near":   {State: "ok", Due: f.at(1), StoreSite: "acme/Paris"},
		"old":    {State: "ok", Due: f.at(-1), StoreSite: "acme/Lyon"},
		"wiped":  {State: "ok", Due: f.at(1), StoreSite: "acme/Lyon", ShrunkFrom: 9},
		"torn":   {State: "partial", Due: f.at(1), StoreSite: "acme/Lyon"},
	} {
		f.server(name, "Paris", "critical", "yes")
		b.Node = name
		b.Device = name
		b.Customer = "acme"
		b.Site = "acme/Paris"
		b.StoreNode = "nas"
		f.in.cached.Backups.Rows = append(f.in.cached.Backups.Rows, b)
	}
	f.component("billing", "kind", "operation", "critical", "yes", "needs", ids(f.server("bare", "Paris")))
	f.server("spare", "Paris", "kind", "server")
	f.wantGaps("no_backup bad_backup on_site", "no_backup bare", "backup_on_site near", "bad_backup old", "bad_backup torn")
	f.wantGaps("shrunk", "shrunk_backup wiped")

	f.in.cached.Backups, f.in.freshness[backupsPart] = nil, &registerv1.Freshness{Stale: "no controller answers"}
	f.wantGaps("backup drill unknown", "unknown backups")
}

func TestAShrunkBackupIsAGapAlsoOfAServerThatIsNotCritical(t *testing.T) {
	f := newFirm(t)
	f.server("db", "Paris")
	for _, state := range []string{"shrunk", "ok"} { // a copy that an older version has kept says "ok"
		f.in.cached.Backups.Rows = []*snapshotv1.Row{{Node: "db", Device: "db", Plan: "files", Customer: "acme", Store: "nas", State: state, Due: f.at(1), ShrunkFrom: 9}}
		f.wantLines("backups", 4, "db|files|nas|shrunk")
		f.wantGaps("shrunk bad_backup", "shrunk_backup db")
	}
}

func TestBackupsOfAStoreThatHasNotReported(t *testing.T) {
	f := newFirm(t)
	f.server("db", "Paris", "critical", "yes")
	f.in.cached.Backups.Rows = []*snapshotv1.Row{
		{Node: "db", Device: "db", Customer: "acme", Plan: "files", State: "unverified", Reason: "nas has not reported", Unreported: true},
		{Node: "db", Device: "db", Customer: "acme", Plan: "new", State: "never"},
	}
	f.wantLines("backups", 6, "db|files||unverified|unknown|unknown", "db|new||never||")
	hasReason := func(g *continuityv1.Gap) bool {
		return g.GetKind() == "bad_backup" && strings.HasSuffix(g.GetText(), "unverified (nas has not reported).")
	}
	if gaps := f.plan().GetGaps(); !slices.ContainsFunc(gaps, hasReason) {
		t.Errorf("no gap gives the reason: %v", gaps)
	}
}

func TestAnswersAreKeptWithTheirAge(t *testing.T) {
	f := newFirm(t)
	var failure error
	questions := map[string]fetcher{}
	for _, part := range []string{customersPart, updatesPart} {
		questions[part] = func(context.Context, *continuityv1.Kept) error { return nil }
	}
	questions[backupsPart] = func(_ context.Context, into *continuityv1.Kept) error {
		if failure == nil {
			into.Backups = &snapshotv1.ListResponse{Rows: []*snapshotv1.Row{{Device: "db", Customer: "acme", Plan: "daily", Store: "vault", Location: "/srv/db"}}}
		}
		return failure
	}
	restart := func() {
		f.in.cached, f.in.freshness = (&answerCache{Register: f.Register}).refresh(f.Ctx, questions, time.Minute)
	}
	restart()
	read := f.in.freshness[backupsPart].GetConfirmed()
	failure = fault.New(fault.Unavailable, "down")
	restart()
	restart()
	f.in.now = time.UnixMilli(read).Add(73 * time.Hour)
	f.wantLines("backups", 3, "db|daily|vault: /srv/db")
	if w := f.plan().GetWarnings(); len(w) != 1 || !strings.Contains(w[0], "Backups and drills: this machine's copy of") || !strings.Contains(w[0], "3 days old") {
		t.Errorf("warnings: %q", w)
	}
}
