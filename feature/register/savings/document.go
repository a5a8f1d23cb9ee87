package savings

import (
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/store"
	"warren/fleet/report"
)

// formatAmounts formats a list of amounts for a sentence or a table cell.
func (v *survey) formatAmounts(amounts []string) string {
	return v.Decimal(strings.Join(amounts, ", "))
}

// buildHeadline returns the sentence that says how much can be saved in total.
func (v *survey) buildHeadline(r *registerv1.SavingsResponse) string {
	switch saving := v.formatAmounts(r.GetSaving()); {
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

// savingCell formats a saving for a table cell. incomplete means that the real saving may be
// higher.
func (v *survey) savingCell(amounts []string, incomplete bool) string {
	switch saving := v.formatAmounts(amounts); {
	case incomplete && saving == "":
		return v.T("unknown", "unbekannt")
	case incomplete:
		return v.T("at least %s", "mindestens %s", saving)
	default:
		return saving
	}
}

// buildSummary returns the sentences at the top of the report.
func (v *survey) buildSummary(r *registerv1.SavingsResponse) string {
	findingCount := 0
	anyNotJudged := false
	for _, g := range r.GetGroups() {
		findingCount += int(g.GetCount())
		anyNotJudged = anyNotJudged || g.GetNotJudged() > 0
	}

	text := v.T("No findings.", "Keine Befunde.")
	if findingCount > 0 {
		text = v.buildHeadline(r) + " " + v.Count(findingCount, "finding", "Befund", "Befunde") + "."
	}
	if len(r.GetOneOff()) > 0 {
		text += v.T(" One-off costs, which are paid and cannot be saved: %s.", " Einmalige Kosten, die bezahlt sind und sich nicht einsparen lassen: %s.", v.formatAmounts(r.GetOneOff()))
	}
	if n := int(r.GetUnpriced()); n > 0 {
		text += v.T(" Costs are missing for %s.", " Bei %s fehlen Kosten.", v.Count(n, "finding", "Befund", "Befunden"))
	}
	if anyNotJudged || len(r.GetUnchecked()) > 0 {
		text += v.T(" Not everything could be judged.", " Nicht alles ließ sich beurteilen.")
	}
	return text
}

// buildDocument returns the report: an overview, and a table for each group of findings. The
// document's Sheet holds the same findings for the CSV format.
func (v *survey) buildDocument(r *registerv1.SavingsResponse) report.Document {
	d := report.Document{
		Name: "savings", Title: v.T("Savings report", "Einsparbericht"), Summary: r.GetSummary(), Selection: v.scope.Customer, Machines: len(v.machines), Warnings: slices.Clone(r.GetUnchecked()),
		Sheet: report.Section{Heading: []string{"kind", "name", "customer", "evidence", "currency", "cost_a_year", "cost_complete", "saving_a_year", "one_off"}, Numeric: []int{5, 7, 8}},
	}
	d.Warnings = append(d.Warnings, store.StaleWarnings(v.Language, r.GetFreshness())...)

	savingHeading := v.T("Saving a year", "Ersparnis im Jahr")
	oneOffHeading := v.T("One-off costs", "Einmalige Kosten")
	evidenceHeading := v.T("Evidence", "Begründung")
	overview := report.Section{
		Title: v.T("Overview", "Übersicht"), Numeric: []int{1, 2, 3, 4},
		Heading: []string{v.T("Kind", "Art"), v.T("Findings", "Befunde"), v.T("Not enough data", "Zu wenig Daten"), savingHeading, oneOffHeading},
		Note: v.T("Only recurring costs can be saved; one-off costs are purchases that are paid. An amount counts where it first appears. What a change itself costs is not included.",
			"Einsparen lassen sich nur laufende Kosten; einmalige Kosten sind bezahlte Käufe. Ein Betrag zählt dort, wo er zuerst vorkommt. Was eine Umstellung selbst kostet, ist nicht enthalten."),
	}

	for _, g := range r.GetGroups() {
		overview.Rows = append(overview.Rows, []string{g.GetTitle(), v.T("%d", "%d", g.GetCount()), v.T("%d", "%d", g.GetNotJudged()), v.savingCell(g.GetSaving(), maySaveMore(g)), v.formatAmounts(g.GetOneOff())})

		section := report.Section{Title: g.GetTitle(), Note: g.GetMethod(), Numeric: []int{1}, Heading: []string{"Name", savingHeading, evidenceHeading}}
		withOneOff := slices.ContainsFunc(g.GetFindings(), func(f *registerv1.Saving) bool { return len(f.GetOneOff()) > 0 })
		// Repeated commands have no cost, so their table shows the suggested command line instead.
		if g.GetKind() == "job" {
			section.Heading = []string{"Name", evidenceHeading, v.T("As a job", "Als Job")}
			section.Numeric = nil
		} else if withOneOff {
			section.Heading = []string{"Name", savingHeading, oneOffHeading, evidenceHeading}
			section.Numeric = []int{1, 2}
		}

		for _, f := range g.GetFindings() {
			section.Rows = append(section.Rows, v.tableCells(g, f, withOneOff))
			d.Sheet.Rows = append(d.Sheet.Rows, csvRecords(g, f)...)
		}
		if n := g.GetNotJudged(); n > 0 {
			d.Sheet.Rows = append(d.Sheet.Rows, []string{"not judged", g.GetKind(), "", v.T("%d", "%d", n), "", "", "", "", ""})
		}
		d.Sections = append(d.Sections, section)
	}

	for _, warning := range d.Warnings {
		d.Sheet.Rows = append(d.Sheet.Rows, []string{"warning", "", "", warning, "", "", "", "", ""})
	}
	d.Sections = slices.Insert(d.Sections, 0, overview)
	return d
}

// tableCells returns a finding as a row of its group's table.
func (v *survey) tableCells(g *registerv1.SavingsGroup, f *registerv1.Saving, withOneOff bool) []string {
	name := f.GetName()
	saving := v.savingCell(f.GetSaving(), f.GetSavingIncomplete())
	if f.GetCustomer() != "" && !v.scope.OneCustomer {
		name += " (" + f.GetCustomer() + ")"
	}

	switch {
	case g.GetKind() == "job":
		return []string{name, f.GetEvidence(), f.GetCommand()}
	case withOneOff:
		return []string{name, saving, v.formatAmounts(f.GetOneOff()), f.GetEvidence()}
	}
	return []string{name, saving, f.GetEvidence()}
}

// csvRecords returns a finding as rows of a spreadsheet, one row for each currency.
func csvRecords(g *registerv1.SavingsGroup, f *registerv1.Saving) (records [][]string) {
	costs := f.GetCost()
	if len(costs) == 0 {
		costs = []string{""}
	}
	complete := "yes"
	if f.GetUnpriced() {
		complete = "no"
	}

	for _, cost := range costs {
		currency, amount, _ := strings.Cut(cost, " ")
		records = append(records, []string{g.GetKind(), f.GetName(), f.GetCustomer(), f.GetEvidence(), currency, amount, complete, amountIn(f.GetSaving(), currency), amountIn(f.GetOneOff(), currency)})
	}
	return records
}

// amountIn finds the amount in the given currency, and returns its number: "12.50" for "EUR 12.50".
// It returns "" if there is no such amount.
func amountIn(amounts []string, currency string) string {
	for _, text := range amounts {
		if amount, found := strings.CutPrefix(text, currency+" "); found {
			return amount
		}
	}
	return ""
}
