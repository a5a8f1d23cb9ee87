package savings

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/fleet/job"
)

// outline has a line for each group that says anything, and one for each finding with its cost.
func outline(r *registerv1.SavingsResponse) (lines []string) {
	for _, g := range r.GetGroups() {
		if g.GetCount()+g.GetNotJudged() > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d not judged, %v", g.GetKind(), g.GetNotJudged(), g.GetTotal()))
		}
		for _, f := range g.GetFindings() {
			lines = append(lines, fmt.Sprint("  ", f.GetName(), " ", f.GetCost(), map[bool]string{true: " and unknown"}[f.GetUnpriced()]))
		}
	}
	return append(lines, fmt.Sprint(r.GetTotal()))
}

func same(t *testing.T, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func firm(t *testing.T) *fakeFleet {
	f := newFleet(t)
	measured := func(id string, days int, usual, peak, memory float64) {
		f.cpu[id], f.memory[id] = hours(days, usual, peak), hours(days, memory, memory)
	}
	measured(f.Self.String(), 30, 0.001, 0.01, 0.9) // a controller is never idle
	measured(f.member("archive", "server", "bash"), 30, 0.01, 0.05, 0.1)
	measured(f.member("big", "server", "bash"), 30, 0.1, 0.3, 0.2)
	measured(f.member("cache", "server", "bash"), 30, 0.15, 0.3, 0.8)   // its memory is needed
	measured(f.member("payroll", "server", "bash"), 30, 0.01, 0.9, 0.1) // busy once a month
	measured(f.member("render", "server", "bash"), 30, 0.7, 0.9, 0.5)
	measured(f.member("pve", "server", "bash"), 30, 0.3, 0.6, 0.7)
	measured(f.member("fresh", "hardware", "bash"), 13, 0.001, 0.001, 0.1)
	measured(f.member("inside", "server", "bash"), 30, 0.005, 0.01, 0.1)
	measured(f.guest("inside.lab", "pve", f.ids["inside"]), 30, 0.005, 0.01, 0.1)
	f.cpu[f.guest("test.lab", "pve.firm.example", "")] = hours(14, 0.001, 0.02)
	measured(f.member("desk1", "desktop", "office", "Sample Draw"), 30, 0.05, 0.2, 0.3)
	measured(f.member("desk2", "desktop", "office", "office-web", "Sample Draw"), 30, 0.05, 0.2, 0.3)
	measured(f.member("desk3", "desktop", "office-web", "cad"), 30, 0.05, 0.2, 0.3)
	measured(f.member("desk4", "desktop", "cad"), 30, 0.05, 0.2, 0.3)
	measured(f.member("acme-pc", "desktop", "office"), 30, 0.05, 0.2, 0.3)

	support := f.contract("", "Support", "cost", "GBP 100.00", "billed", "monthly").ID.String()
	ended := f.contract("", "Old support", "cost", "GBP 999.00", "billed", "yearly", "expires", daysAgo(5)).ID.String()
	f.describe("archive", "cost", "EUR 5000.00", "bought", daysAgo(2200), "warranty_ends", daysAgo(300), "contract", support+" "+ended)
	f.describe("big", "cost", "EUR 10000.00", "bought", daysAgo(731), "warranty_ends", daysAgo(-200))
	f.describe("render", "bought", daysAgo(3000), "warranty_ends", daysAgo(900), "contract", support)
	f.describe("pve", "bought", daysAgo(3000), "warranty_ends", daysAgo(900))
	f.describe("cache", "bought", daysAgo(0), "warranty_ends", daysAgo(-1000))

	person := func(name, days string) string {
		return f.AddRow(book.People, "", "name", name, "remote_days", days).ID.String()
	}
	f.describe("desk1", "holder", person("Ann", "3"), "cost", "EUR 800.00")
	f.describe("desk2", "holder", person("Ben", "1"), "bought", daysAgo(1500))
	f.describe("desk3", "holder", person("Cem", "1"), "bought", daysAgo(100))
	dora := person("Dora", "5")
	f.describe("desk4", "holder", dora)
	f.AddRow(book.Components, "", "name", "typed", "kind", "laptop", "holder", dora)
	f.AddRow(book.Components, "", "name", "spare", "kind", "laptop", "state", "in stock")

	f.contract("", "Example Office", "category", "Office", "program", "office, office-web", "seats", "25", "cost", "USD 1250.00", "billed", "yearly")
	f.contract("", "Sample Draw", "category", "Graphics", "department", "Sales", "seats", "5", "cost", "USD 90.00", "start", daysAgo(380), "expires", daysAgo(16))
	f.contract("", "Specimen Paint", "category", "graphics", "seats", "2", "cost", "USD 240.00")
	f.contract("", "Former Paint", "category", "Graphics", "seats", "2", "cost", "USD 9.00", "billed", "monthly", "expires", daysAgo(9))
	f.contract("", "CAD", "category", "CAD", "program", "cad", "seats", "1")
	f.contract("acme", "Acme Office", "category", "Office", "program", "office", "seats", "1")

	for _, days := range []int{40, 9, 2, 2} {
		f.run(days, command("sh", "-c", "rm -f /tmp/it's *.log"), "", "big", "archive")
	}
	f.run(1, command("uptime"), "", "big")
	f.run(1, command("uptime"), "", "big")
	return f
}

func TestTheFindingsAndSumsOfAFleet(t *testing.T) {
	t.Parallel()
	f := firm(t)
	r := f.report(&registerv1.SavingsRequest{Format: "text"})
	t.Log("\n" + string(r.GetRendered().GetContent()))
	same(t, outline(r), []string{
		"idle: 1 not judged, [EUR 1000.00 GBP 600.00]",
		"  test.lab [] and unknown",
		"  inside [] and unknown",
		"  archive [EUR 1000.00 GBP 600.00]",
		"oversized: 1 not judged, [EUR 2000.00]",
		"  big [EUR 2000.00]",
		// The programs of test.lab and of the typed laptop are unknown, so each keeps a seat.
		"unused seats: 1 not judged, [USD 1018.00]",
		"  Example Office [USD 1000.00]",
		"  Sample Draw [USD 18.00]",
		"too few seats: 1 not judged, []",
		"  CAD []",
		"overlap: 0 not judged, [USD 120.00]",
		"  Graphics [USD 138.00]",
		"virtualise: 0 not judged, []",
		"  archive [EUR 1000.00 GBP 600.00]",
		"  big [EUR 2000.00]",
		"  payroll [] and unknown",
		"laptop: 1 not judged, [EUR 160.00]",
		"  desk1 [EUR 160.00]",
		"  desk2 [] and unknown",
		"job: 0 not judged, []",
		`  sh -c "rm -f /tmp/it's *.log" []`,
		"[EUR 3160.00 GBP 600.00 USD 1138.00]",
	})
	same(t, r.GetSummary(), "At least GBP 600.00, USD 1000.00 a year can be saved. 14 findings. "+
		"One-off costs, which are paid and cannot be saved: EUR 15800.00, USD 330.00. Costs are missing for 4 findings. Not everything could be judged.")
	same(t, r.GetGroups()[4].GetFindings()[0].GetEvidence(), "2 products: Sample Draw (Sales), Specimen Paint.")
	same(t, r.GetGroups()[5].GetFindings()[0].GetFigures(), map[string]float64{"score": 99, "cpu_p95": 0.01, "age_years": 6})
	suggested := r.GetGroups()[7].GetFindings()[0]
	same(t, suggested.GetFigures(), map[string]float64{"runs": 3, "days": 2, "machines": 2})
	if runtime.GOOS != "windows" {
		same(t, suggested.GetCommand(), `warren job create archive big --every weekly --user root -- sh -c 'rm -f /tmp/it'\''s *.log'`)
	}
	same(t, []int{f.questions, len(r.GetUnchecked())}, []int{1, 0})

	acme := f.report(&registerv1.SavingsRequest{Customer: "acme", Format: "html", Language: "de"})
	same(t, outline(acme), []string{"laptop: 1 not judged, []", "[]"})
	same(t, acme.GetSummary(), "Keine Befunde. Nicht alles ließ sich beurteilen.")

	short := f.report(&registerv1.SavingsRequest{Limit: 1, Format: "csv", Language: "de"})
	same(t, []int{len(short.GetGroups()[0].GetFindings()), int(short.GetGroups()[0].GetCount())}, []int{1, 3})
	if csv := string(short.GetRendered().GetContent()); !strings.Contains(csv, ",GBP,600.00,yes,600.00,\r\n") || !strings.Contains(csv, ",,,no,,\r\n") || strings.Contains(csv, "%!") {
		t.Error(csv)
	}
}

func TestWithoutControllersTheRegisterStillSpeaks(t *testing.T) {
	t.Parallel()
	f := firm(t)
	f.Controller = nil
	r := f.report(&registerv1.SavingsRequest{Format: "text"})
	var kinds []string
	for _, g := range r.GetGroups() {
		if g.GetCount() > 0 {
			kinds = append(kinds, g.GetKind())
		}
	}
	same(t, kinds, []string{"overlap", "virtualise", "laptop"})
	for _, want := range []string{"Not checked: the load of machines (", "Not checked: the seats of licences (", "Not checked: commands that", "Its load is unknown.", "this machine's copy"} {
		if text := string(r.GetRendered().GetContent()); !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	office, _ := f.Book().Find(book.Scope{}, book.Contracts, "Example Office")
	if s := f.seats(office); s.Used != nil || s.Unused != nil || s.GetUnchecked() == "" || s.GetFreshness().GetStale() == "" {
		t.Errorf("seats %v", s)
	}
}

func TestSeats(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.member("a", "laptop", "office", "cad")
	f.member("b", "laptop", "office", "cad", "outdated")
	f.member("c", "laptop", "office", "cad")
	f.member("silent", "laptop")
	f.member("acme-pc", "laptop", "office")
	older := f.contract("", "Office 1", "program", "office", "seats", "2", "start", daysAgo(90))
	newer := f.contract("", "Office 2", "program", "office", "seats", "4", "start", daysAgo(9))
	for licence, want := range map[*book.Row]string{
		older:                               "used 2, unused 0, over 0, unknown 1",
		newer:                               "used 1, unused 2, over 0, unknown 1",
		f.contract("", "cad", "seats", "1"): "used 3, unused 0, over 2, unknown 1",
		f.contract("", "bash", "kind", "licence"):                                 "used 1, unused ?, over ?, unknown 2",
		f.contract("", "Web service", "seats", "9"):                               "used ?, unused ?, over ?, unknown 2",
		f.contract("acme", "office", "seats", "3"):                                "used 1, unused 2, over 0, unknown 0",
		f.contract("", "office", "seats", "9", "start", daysAgo(-1), "note", "x"): "used ?, unused ?, over ?, unknown 0",
	} {
		text := func(n *uint32) string {
			if n == nil {
				return "?"
			}
			return fmt.Sprint(*n)
		}
		s := f.seats(licence)
		same(t, fmt.Sprintf("%s: used %s, unused %s, over %s, unknown %d", licence.Name(), text(s.Used), text(s.Unused), text(s.Over), s.GetUnknownMachines()), licence.Name()+": "+want)
	}
	same(t, f.seats(f.contract("", "Fibre")).GetLicence(), false)
}

func TestAFindingNamesItsDecision(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	draw := f.AddRow(book.Components, "", "name", "Draw", "kind", "software", "category", "Graphics")
	f.contract("", "Paint", "kind", "licence", "category", "Graphics")
	licence := f.contract("", "Wiki Pro", "kind", "licence", "category", "Wiki")
	f.AddRow(book.Components, "", "name", "Our wiki", "kind", "service", "category", "Wiki", "contract", licence.ID.String())
	f.AddRow(book.Decisions, "", "name", "Keep Paint only", "action", "consolidate", "about", draw.ID.String())
	f.AddRow(book.Decisions, "", "name", "Script it", "action", "automate", "about", draw.ID.String())
	found := f.report(&registerv1.SavingsRequest{}).GetGroups()[4].GetFindings()
	if len(found) != 1 || found[0].GetDecision().GetName() != "Keep Paint only" || len(found[0].GetCost()) > 0 || !found[0].GetUnpriced() {
		t.Errorf("overlaps %v", found)
	}
}

func TestOnlySignedWorkBecomesACommandLine(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.member("web", "server")
	withVariable := command("deploy")
	withVariable.Parameters = map[string]string{"TO": "test"}
	for range minRuns {
		f.run(1, command("df"), "", "web").Summary = "rm -r /srv" // a machine lies
		f.run(1, command("hidden"), "", "web").Summary = ""
		f.run(1, withVariable, "", "web")
		f.run(1, command("echo", "two\nlines"), "", "web")
		f.run(1, command("automated"), "", "web")
		f.run(1, &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: "service.restart", Args: []string{"nginx"}}}}, "", "web")
	}
	f.run(0, command("automated"), "@daily", "web")
	g, lines := f.report(&registerv1.SavingsRequest{}).GetGroups()[7], map[string]string{}
	for _, found := range g.GetFindings() {
		lines[found.GetName()] = found.GetCommand()
	}
	same(t, lines, map[string]string{
		"rm -r /srv": "", "deploy": "", `echo "two\nlines"`: "",
		"service restart nginx": "warren job create web --every weekly --user root --action service.restart -- nginx",
	})
	same(t, g.GetNotJudged(), uint32(1))
}

func TestAShellReadsTheCommandLineAsItWasRun(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("the line is for cmd and PowerShell there")
	}
	words := []string{"", "a  b", "it's", `"`, `C:\x y`, "$(false)", "`false`", "*", ";", "'quoted'", "~", "#", "ä"}
	out, err := exec.Command("sh", "-c", `printf '%s\n' `+commandLine(splitSummary(job.Summary(command(words...))))).Output()
	if err != nil {
		t.Fatal(err)
	}
	same(t, strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"), words)
}

func FuzzWorkWords(f *testing.F) {
	f.Fuzz(func(t *testing.T, text string) {
		splitSummary(text)
		argv := strings.Split(text, "|")
		encoded, err := proto.Marshal(command(argv...))
		if summary, hash := job.Summary(command(argv...)), sha256.Sum256(encoded); err == nil && !strings.HasSuffix(summary, "...") {
			if got := workArguments(summary, hash[:]); got != nil && !slices.Equal(got[1:], argv) {
				t.Errorf("%q became %q", argv, got)
			}
		}
	})
}
