package assess

import (
	"cmp"
	"fmt"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/fleet/report"
)

// readinessReport turns the response of Readiness into a report in one language.
type readinessReport struct {
	report.Language
	scope    book.Scope
	response *registerv1.ReadinessResponse
}

func (p readinessReport) buildDocument() report.Document {
	d := report.Document{
		Name: "readiness", Title: p.T("Readiness for remote work", "Bereitschaft für mobile Arbeit"), Summary: p.formatSummary(), Warnings: p.listWarnings(),
		Sections: []report.Section{p.operationSection(), p.undecidedSection(), p.decisionSection(), p.conflictSection(), p.stepSection()},
		Sheet: report.Section{
			Heading: []string{"operation", "customer", "critical", "percent", "ready", "not_ready", "unknown", "held_back_by", "not_assessed", "warning"},
			Numeric: []int{3, 4, 5, 6},
		},
	}
	if p.scope.OneCustomer {
		d.Selection = cmp.Or(p.scope.Customer, p.T("own firm", "eigene Firma"))
	}

	for _, scored := range p.response.GetOperations() {
		var isCritical, percent string
		if scored.GetOperation().GetCritical() {
			isCritical = yes
		}
		if scored.Percent != nil {
			percent = fmt.Sprint(scored.GetPercent())
		}
		d.Sheet.Rows = append(d.Sheet.Rows, []string{
			scored.GetOperation().GetName(), scored.GetOperation().GetCustomer(), isCritical, percent,
			fmt.Sprint(scored.GetReady()), fmt.Sprint(scored.GetNotReady()), fmt.Sprint(scored.GetUnknown()), p.blockerNames(scored), p.unassessedNames(scored), "",
		})
	}

	for _, warning := range d.Warnings {
		d.Sheet.Rows = append(d.Sheet.Rows, append(make([]string, len(d.Sheet.Heading)-1), warning))
	}
	return d
}

func (p readinessReport) formatSummary() string {
	operations := p.response.GetOperations()
	if len(operations) == 0 {
		return p.T("The register has no business operation yet, so readiness is not known.", "Das Register hat noch keinen Geschäftsprozess; die Bereitschaft ist daher unbekannt.")
	}

	var fullyReady, heldBack, notKnown int
	for _, scored := range operations {
		switch {
		case scored.GetNotReady() > 0:
			heldBack++
		case scored.GetUnknown() > 0 || scored.GetReady() == 0:
			notKnown++
		default:
			fullyReady++
		}
	}

	text := p.T("%d of %s can be carried out remotely in full.", "Vollständig aus der Ferne möglich: %d von %s.",
		fullyReady, p.Count(len(operations), "business operation", "Geschäftsprozess", "Geschäftsprozessen"))
	if heldBack > 0 {
		text += p.T(" Held back: %d.", " Aufgehalten: %d.", heldBack)
	}
	if notKnown > 0 {
		text += p.T(" Not known yet: %d.", " Noch unbekannt: %d.", notKnown)
	}
	return text
}

// listWarnings returns the warnings about a stale copy of the register, and about lists that were
// cut short.
func (p readinessReport) listWarnings() []string {
	r := p.response
	warnings := store.StaleWarnings(p.Language, r.GetFreshness())
	warnIfCut := func(listed int, total uint32, noun string) {
		if int(total) > listed {
			warnings = append(warnings, p.T("This report has the first %d of %d %s.", "Dieser Bericht nennt die ersten %d von %d %s.", listed, total, noun))
		}
	}

	warnIfCut(len(r.GetOperations()), r.GetTotalOperations(), p.T("business operations", "Geschäftsprozessen"))
	warnIfCut(len(r.GetUndecided()), r.GetTotalUndecided(), p.T("obstacles without a decision", "Hindernissen ohne Entscheidung"))
	warnIfCut(len(r.GetDecisions()), r.GetTotalDecisions(), p.T("decisions", "Entscheidungen"))
	warnIfCut(len(r.GetConflicts()), r.GetTotalConflicts(), p.T("conflicts", "Konflikten"))
	return warnings
}

// withCustomer adds a row's customer to its name, if the report covers several customers.
func (p readinessReport) withCustomer(name, customer string) string {
	if customer != "" && !p.scope.OneCustomer {
		return name + " (" + customer + ")"
	}
	return name
}

// joinNames joins names with commas. If there are fewer names than total, it adds how many more
// there are.
func (p readinessReport) joinNames(names []string, total uint32) string {
	text := strings.Join(names, ", ")
	if more := int(total) - len(names); more > 0 {
		text += p.T(" and %d more", " und %d weitere", more)
	}
	return text
}

// blockerNames lists the rows that an operation needs and that are not ready.
func (p readinessReport) blockerNames(scored *registerv1.OperationReadiness) string {
	var names []string
	for _, blocker := range scored.GetBlockers() {
		names = append(names, blocker.GetComponent().GetName())
	}
	return p.joinNames(names, scored.GetNotReady())
}

// unassessedNames lists the rows that an operation needs and whose readiness is unknown.
func (p readinessReport) unassessedNames(scored *registerv1.OperationReadiness) string {
	var names []string
	for _, row := range scored.GetUnassessed() {
		names = append(names, row.GetName())
	}
	text := p.joinNames(names, scored.GetUnknown()-scored.GetMissing())
	if n := int(scored.GetMissing()); n > 0 {
		text += p.T("; %s removed or hidden", "; %s entfernt oder verborgen", p.Count(n, "row", "Eintrag", "Einträge"))
	}
	return strings.TrimPrefix(text, "; ")
}

func (p readinessReport) operationSection() report.Section {
	s := report.Section{
		Title: p.T("Business operations", "Geschäftsprozesse"), Numeric: []int{1},
		Heading: []string{p.T("Operation", "Prozess"), p.T("Readiness", "Bereitschaft"), p.T("Held back by", "Aufgehalten durch"), p.T("Not assessed", "Nicht bewertet")},
		Note: p.T("Readiness is the share of all that an operation needs which can be both managed and reached remotely. What nobody has assessed does not count as ready.",
			"Die Bereitschaft ist der Anteil dessen, was ein Prozess braucht und aus der Ferne verwaltet und erreicht werden kann. Was niemand bewertet hat, gilt nicht als bereit."),
	}

	for _, scored := range p.response.GetOperations() {
		name := p.withCustomer(scored.GetOperation().GetName(), scored.GetOperation().GetCustomer())
		if scored.GetOperation().GetCritical() {
			name += p.T(" (critical)", " (kritisch)")
		}

		score := p.Decimal(fmt.Sprint(scored.GetPercent(), "%"))
		switch {
		case scored.Percent == nil:
			score = p.T("unknown", "unbekannt")
		case scored.GetUnknown() > 0:
			score = p.T("at least %s", "mindestens %s", score)
		}

		unassessed := p.unassessedNames(scored)
		if scored.Percent == nil && scored.GetUnknown() == 0 {
			unassessed = p.T("what it needs is not recorded", "was er braucht, ist nicht erfasst")
		}
		s.Rows = append(s.Rows, []string{name, score, p.blockerNames(scored), unassessed})
	}
	return s
}

func (p readinessReport) undecidedSection() report.Section {
	s := report.Section{
		Title:   p.T("What needs a decision", "Was eine Entscheidung braucht"),
		Heading: []string{p.T("What", "Was"), p.T("Why it is not ready", "Warum es nicht bereit ist"), p.T("Proposal", "Vorschlag")},
	}
	for _, blocker := range p.response.GetUndecided() {
		var reasons []string
		for _, reason := range blocker.GetReasons() {
			reasons = append(reasons, p.translate(reason))
		}
		s.Rows = append(s.Rows, []string{p.withCustomer(blocker.GetComponent().GetName(), blocker.GetComponent().GetCustomer()), strings.Join(reasons, ", "), p.translate(blocker.GetProposal())})
	}
	return s
}

func (p readinessReport) decisionSection() report.Section {
	s := report.Section{
		Title:   p.T("Decisions", "Entscheidungen"),
		Heading: []string{p.T("Decision", "Entscheidung"), p.T("State", "Stand"), p.T("Responsible", "Zuständig"), p.T("Due", "Fällig")},
	}
	for _, d := range p.response.GetDecisions() {
		fields := d.GetFields()
		state := p.translate(cmp.Or(fields["state"], "proposed"))
		s.Rows = append(s.Rows, []string{p.withCustomer(d.GetName(), d.GetCustomer()), state, fields["responsible"], fields["due"]})
	}
	return s
}

func (p readinessReport) conflictSection() report.Section {
	s := report.Section{Title: p.T("Conflicts", "Konflikte"), Heading: []string{p.T("Component", "Komponente"), p.T("Conflicts with", "Verträgt sich nicht mit")}}
	for _, row := range p.response.GetConflicts() {
		var others []string
		for id := range strings.FieldsSeq(row.GetFields()["conflicts_with"]) {
			if name := row.GetNames()[id]; name != "" {
				others = append(others, name)
			}
		}
		s.Rows = append(s.Rows, []string{p.withCustomer(row.GetName(), row.GetCustomer()), strings.Join(others, ", ")})
	}
	return s
}

func (p readinessReport) stepSection() report.Section {
	s := report.Section{Title: p.T("Progress", "Fortschritt"), Heading: []string{p.T("Step", "Schritt"), p.T("Done", "Erledigt")}, Numeric: []int{1}}
	labels := map[string]string{
		"map":        p.T("Operations that say what they need", "Prozesse, die nennen, was sie brauchen"),
		"assess":     p.T("Questions that are answered", "Beantwortete Fragen"),
		"hardware":   p.T("People who should have a laptop and have one", "Personen, denen ein Laptop zusteht und die einen haben"),
		"continuity": p.T("Critical operations that have a runbook", "Kritische Prozesse mit einer Anleitung"),
	}

	for _, step := range p.response.GetSteps() {
		done := ""
		if step.GetTotal() > 0 {
			done = p.T("%d of %d", "%d von %d", step.GetDone(), step.GetTotal())
		}
		s.Rows = append(s.Rows, []string{labels[step.GetName()], done})
	}
	return s
}

// translate returns a reason, a proposal or a decision's state in the report's language.
func (p readinessReport) translate(key string) string {
	translations, known := map[string][2]string{
		manageable:              {"cannot be managed remotely", "nicht aus der Ferne verwaltbar"},
		reachable:               {"cannot be reached remotely", "nicht aus der Ferne erreichbar"},
		"retired":               {"retired", "ausgemustert"},
		"lost":                  {"lost", "verloren"},
		"replace":               {"replace", "ersetzen"},
		"virtualise":            {"virtualise", "virtualisieren"},
		"improve remote access": {"improve remote access", "Fernzugriff verbessern"},
		"proposed":              {"proposed", "vorgeschlagen"},
		"approved":              {"approved", "genehmigt"},
		"in progress":           {"in progress", "in Arbeit"},
		"done":                  {"done", "erledigt"},
		"rejected":              {"rejected", "abgelehnt"},
	}[key]

	if !known {
		return key
	}
	return p.T(translations[0], translations[1])
}
