package summary

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestACustomersSummaryListsWhatIsDueOfTheirsAlone(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.add("db", "zebra")
	f.roster.Readers = append(f.roster.Readers, &fleetv1.Reader{Node: "anna", Name: "anna", All: true, Registers: []string{"zebra"}})
	f.fill(at(1, 0, 0), at(31, 0, 0))
	contains(t, f.november(), "the register has nothing that is due within 90 days", "nothing is open")

	f.register.Outlook = []*fleetv1.Deadline{
		{Kind: "loan", Customer: "acme", Name: "lt-1", Date: "2025-11-20", Days: -11},
		{Kind: "notice", Customer: "acme", Name: "Fibre <b> %d", Date: "2026-01-31", Days: 61},
		{Kind: "notice", Customer: "zebra", Name: "Stripes", Date: "2026-01-31", Days: 61},
		{Kind: "notice", Name: "Provider's own", Date: "2026-01-31", Days: 61},
		{Kind: "warranty", Customer: "acme", Date: "2026-02-01", Days: 62, Count: 7},
		{Kind: fleet.UnknownDate, Customer: "acme", Name: "Phones"},
	}
	page := f.november()
	contains(t, page, "a few points are open", "8 due dates are coming up. One due date has passed.", "2025 (past)</td><td>Loan is due back</td><td>lt-1<",
		"<td>31\u00a0January\u00a02026</td><td>Last day to give notice</td><td>Fibre &lt;b&gt; %d</td>", "<td>7 more</td>", "<td>Phones</td>")
	lacks(t, page, "Stripes", "Provider", "out of date")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Month: "2025-09", Language: "de"}, "acme"), "keine Aufzeichnungen", "Letzter Tag für die Kündigung")

	month := &fleetv1.RenderReportRequest{Month: "2025-11"}
	for _, req := range []*fleetv1.RenderSummaryRequest{{}, {Customers: []string{"acme", "zebra"}}, {Nodes: []string{"web"}}} {
		req.Request = month
		lacks(t, f.render("admin", req), "What is due", "Fibre", "Stripes", "Provider")
	}
	page = f.page("anna", month, "acme")
	contains(t, page, "The register could not be read for lack of access")
	lacks(t, page, "Fibre", "Stripes", "due date")

	f.register.Confirmed = false
	contains(t, f.november(), "may be out of date", "Fibre")
	for _, f.register = range []*fleetv1.RegisterDigest{nil, {}} {
		contains(t, f.november(), "The register could not be read, so it is unknown what is due.")
	}
}
