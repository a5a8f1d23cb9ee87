package savings

import (
	"cmp"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/fleet/report"
)

// maxFindings bounds those of a group in an answer, and maxRows the rows of a finding.
const maxFindings, maxRows = 1000, 20

// group is the findings of one kind.
type group struct {
	kind, title, method string
	// action is that of a decision about one of them.
	action string
	// savesPercent is how much of a finding's recurring costs ends when it is acted on.
	savesPercent int
	findings     []*finding
	notJudged    int
}

func (g *group) add(f *finding) { g.findings = append(g.findings, f) }

// skip counts something that is no finding as not judged, if it might be one.
func (g *group) skip(might bool) {
	if might {
		g.notJudged++
	}
}

type finding struct {
	name, customer    string
	rows              []*book.Row
	evidence, command string
	figures           map[string]float64
	// parts are all its costs a year, and recurring are those of them that could be saved.
	// oneOff has the other parts at their purchase price, not spread over years.
	parts, recurring, oneOff []part
	unpriced                 bool
	// mixed says that more than recurring may be saved, because currencies could not be compared.
	mixed bool
	// rank orders a group, the highest first.
	rank float64
}

func (f *finding) say(sentence string) { f.evidence = strings.TrimSpace(f.evidence + " " + sentence) }

func amounts(s value.Sum) (out []string) {
	for _, m := range s {
		out = append(out, m.String())
	}
	return out
}

// answer orders the findings and adds up their costs.
func (v *survey) answer(groups []*group, req *registerv1.SavingsRequest) (out *registerv1.SavingsResponse, err error) {
	out = &registerv1.SavingsResponse{Unchecked: v.unchecked, Freshness: v.Freshness}
	cost := newTotal()
	saving := newTotal()
	oneOff := newTotal()
	for _, g := range groups {
		slices.SortFunc(g.findings, func(a, b *finding) int {
			return cmp.Or(cmp.Compare(b.rank, a.rank), book.CompareText(a.name, b.name), cmp.Compare(a.customer, b.customer))
		})
		shown := &registerv1.SavingsGroup{Kind: g.kind, Title: g.title, Method: g.method, Count: uint32(len(g.findings)), NotJudged: uint32(g.notJudged)}
		var costs, savings, oneOffs []part
		for _, f := range g.findings {
			costs = append(costs, f.parts...)
			savings = append(savings, g.saved(f)...)
			oneOffs = append(oneOffs, f.oneOff...)
			if f.unpriced {
				out.Unpriced++
			}
			shown.Findings = append(shown.Findings, v.message(g, f))
		}
		shown.Total = amounts(cost.add(costs))
		shown.Saving = amounts(saving.add(savings))
		shown.OneOff = amounts(oneOff.add(oneOffs))
		out.Groups = append(out.Groups, shown)
	}
	out.Total = amounts(cost.sum)
	out.Saving = amounts(saving.sum)
	out.OneOff = amounts(oneOff.sum)
	out.SavingIncomplete = slices.ContainsFunc(out.GetGroups(), savesMore)
	out.Summary = v.summary(out)
	if req.GetFormat() != "" {
		out.Rendered, err = v.document(out).Render(req.GetFormat(), v.Language, v.host.Machine.MeshName, v.now)
	}
	for _, g := range out.GetGroups() {
		g.Findings = g.GetFindings()[:min(g.GetCount(), cmp.Or(req.GetLimit(), maxFindings), maxFindings)]
	}
	return out, err
}

func (v *survey) message(g *group, f *finding) *registerv1.Saving {
	out := &registerv1.Saving{
		Name: f.name, Customer: f.customer, Evidence: f.evidence, Figures: f.figures, Cost: amounts(sumOf(f.parts)), Unpriced: f.unpriced, Command: f.command, Action: g.action,
		Saving: amounts(sumOf(g.saved(f))), OneOff: amounts(sumOf(f.oneOff)), SavingIncomplete: g.savesPercent > 0 && (f.unpriced || f.mixed),
	}
	var decision *book.Row
	program, _, _ := strings.Cut(f.name, " ")
	for _, r := range f.rows[:min(len(f.rows), maxRows)] {
		out.Rows = append(out.Rows, &registerv1.Row{Id: r.ID.String(), Table: r.Table, Customer: r.Customer, Name: r.Name()})
		for _, l := range v.Backlinks(r) {
			// A machine has many commands, so a decision is about one only if it names the program.
			if d := l.Row; d.Table == book.Decisions && l.Key == "about" && d.Get("action") == g.action && (g.kind != "job" || strings.Contains(d.Name(), program)) &&
				(decision == nil || d.Batch.Time.After(decision.Batch.Time)) {
				decision = d
			}
		}
	}
	out.Decision = v.Message(decision)
	return out
}

// money is amounts for a sentence or a cell.
func (v *survey) money(amounts []string) string { return v.Decimal(strings.Join(amounts, ", ")) }

// savesMore tells whether a finding of a group may save more than it says.
func savesMore(g *registerv1.SavingsGroup) bool {
	return slices.ContainsFunc(g.GetFindings(), (*registerv1.Saving).GetSavingIncomplete)
}

func (v *survey) headline(r *registerv1.SavingsResponse) string {
	switch saving := v.money(r.GetSaving()); {
	case saving == "" && r.GetSavingIncomplete():
		return v.T("What can be saved is not known.", "Was sich einsparen lässt, ist unbekannt.")
	case saving == "":
		return v.T("No recurring cost can be saved.", "Laufende Kosten lassen sich nicht einsparen.")
	case r.GetSavingIncomplete():
		return v.T("At least %s a year can be saved.", "Mindestens %s im Jahr lassen sich einsparen.", saving)
	default:
		return v.T("%s a year can be saved.", "%s im Jahr lassen sich einsparen.", saving)
	}
}

// savingCell is a saving for a table.
func (v *survey) savingCell(amounts []string, incomplete bool) string {
	switch saving := v.money(amounts); {
	case incomplete && saving == "":
		return v.T("unknown", "unbekannt")
	case incomplete:
		return v.T("at least %s", "mindestens %s", saving)
	default:
		return saving
	}
}

func (v *survey) summary(r *registerv1.SavingsResponse) string {
	found, notJudged := 0, false
	for _, g := range r.GetGroups() {
		found += int(g.GetCount())
		notJudged = notJudged || g.GetNotJudged() > 0
	}
	text := v.T("No findings.", "Keine Befunde.")
	if found > 0 {
		text = v.headline(r) + " " + v.Count(found, "finding", "Befund", "Befunde") + "."
	}
	if len(r.GetOneOff()) > 0 {
		text += v.T(" One-off costs, which are paid and cannot be saved: %s.", " Einmalige Kosten, die bezahlt sind und sich nicht einsparen lassen: %s.", v.money(r.GetOneOff()))
	}
	if n := int(r.GetUnpriced()); n > 0 {
		text += v.T(" Costs are missing for %s.", " Bei %s fehlen Kosten.", v.Count(n, "finding", "Befund", "Befunden"))
	}
	if notJudged || len(r.GetUnchecked()) > 0 {
		text += v.T(" Not everything could be judged.", " Nicht alles ließ sich beurteilen.")
	}
	return text
}

func (v *survey) document(r *registerv1.SavingsResponse) report.Document {
	d := report.Document{
		Name: "savings", Title: v.T("Savings report", "Einsparbericht"), Summary: r.GetSummary(), Selection: v.scope.Customer, Machines: len(v.machines), Warnings: slices.Clone(r.GetUnchecked()),
		Sheet: report.Section{Heading: []string{"kind", "name", "customer", "evidence", "currency", "cost_a_year", "cost_complete", "saving_a_year", "one_off"}, Numeric: []int{5, 7, 8}},
	}
	d.Warnings = append(d.Warnings, store.StaleWarnings(v.Language, r.GetFreshness())...)
	saving := v.T("Saving a year", "Ersparnis im Jahr")
	oneOff := v.T("One-off costs", "Einmalige Kosten")
	evidence := v.T("Evidence", "Begründung")
	overview := report.Section{
		Title: v.T("Overview", "Übersicht"), Numeric: []int{1, 2, 3, 4},
		Heading: []string{v.T("Kind", "Art"), v.T("Findings", "Befunde"), v.T("Not judged", "Nicht beurteilt"), saving, oneOff},
		Note: v.T("Only recurring costs can be saved; one-off costs are purchases that are paid. An amount counts where it first appears. What a change itself costs is not included.",
			"Einsparen lassen sich nur laufende Kosten; einmalige Kosten sind bezahlte Käufe. Ein Betrag zählt dort, wo er zuerst vorkommt. Was eine Umstellung selbst kostet, ist nicht enthalten."),
	}
	for _, g := range r.GetGroups() {
		overview.Rows = append(overview.Rows, []string{g.GetTitle(), v.T("%d", "%d", g.GetCount()), v.T("%d", "%d", g.GetNotJudged()), v.savingCell(g.GetSaving(), savesMore(g)), v.money(g.GetOneOff())})
		s := report.Section{Title: g.GetTitle(), Note: g.GetMethod(), Numeric: []int{1}, Heading: []string{"Name", saving, evidence}}
		withOneOff := slices.ContainsFunc(g.GetFindings(), func(f *registerv1.Saving) bool { return len(f.GetOneOff()) > 0 })
		if g.GetKind() == "job" {
			s.Heading = []string{"Name", evidence, v.T("As a job", "Als Job")}
			s.Numeric = nil
		} else if withOneOff {
			s.Heading = []string{"Name", saving, oneOff, evidence}
			s.Numeric = []int{1, 2}
		}
		for _, f := range g.GetFindings() {
			s.Rows = append(s.Rows, v.cells(g, f, withOneOff))
			d.Sheet.Rows = append(d.Sheet.Rows, records(g, f)...)
		}
		if n := g.GetNotJudged(); n > 0 {
			d.Sheet.Rows = append(d.Sheet.Rows, []string{"not judged", g.GetKind(), "", v.T("%d", "%d", n), "", "", "", "", ""})
		}
		d.Sections = append(d.Sections, s)
	}
	for _, warning := range d.Warnings {
		d.Sheet.Rows = append(d.Sheet.Rows, []string{"warning", "", "", warning, "", "", "", "", ""})
	}
	d.Sections = slices.Insert(d.Sections, 0, overview)
	return d
}

// cells are a finding for people.
func (v *survey) cells(g *registerv1.SavingsGroup, f *registerv1.Saving, withOneOff bool) []string {
	name := f.GetName()
	saving := v.savingCell(f.GetSaving(), f.GetSavingIncomplete())
	if f.GetCustomer() != "" && !v.scope.Only {
		name += " (" + f.GetCustomer() + ")"
	}
	switch {
	case g.GetKind() == "job":
		return []string{name, f.GetEvidence(), f.GetCommand()}
	case withOneOff:
		return []string{name, saving, v.money(f.GetOneOff()), f.GetEvidence()}
	}
	return []string{name, saving, f.GetEvidence()}
}

// records are a finding for a spreadsheet, with one for each currency.
func records(g *registerv1.SavingsGroup, f *registerv1.Saving) (out [][]string) {
	costs, complete := f.GetCost(), "yes"
	if len(costs) == 0 {
		costs = []string{""}
	}
	if f.GetUnpriced() {
		complete = "no"
	}
	for _, cost := range costs {
		currency, amount, _ := strings.Cut(cost, " ")
		out = append(out, []string{g.GetKind(), f.GetName(), f.GetCustomer(), f.GetEvidence(), currency, amount, complete, amountIn(f.GetSaving(), currency), amountIn(f.GetOneOff(), currency)})
	}
	return out
}

// amountIn is the number of the amount that has a currency, or empty.
func amountIn(amounts []string, currency string) string {
	for _, text := range amounts {
		if amount, found := strings.CutPrefix(text, currency+" "); found {
			return amount
		}
	}
	return ""
}
