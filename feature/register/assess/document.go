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

// readinessReport words the answer of Readiness as a report.
type readinessReport struct {
	report.Language
	scope  book.Scope
	answer *registerv1.ReadinessResponse
}

func (p readinessReport) document() report.Document {
	d := report.Document{
		Name: "readiness", Title: p.T("Readiness for remote work", "Bereitschaft für mobile Arbeit"), Summary: p.summary(), Warnings: p.warnings(),
		Sections: []report.Section{p.operations(), p.undecided(), p.decisions(), p.conflicts(), p.steps()},
		Sheet: report.Section{
			Heading: []string{"operation", "customer", "critical", "percent", "ready", "not_ready", "unknown", "held_back_by", "not_assessed", "warning"},
			Numeric: []int{3, 4, 5, 6},
		},
	}
	if p.scope.Only {
		d.Selection = cmp.Or(p.scope.Customer, p.T("own firm", "eigene Firma"))
	}
	for _, o := range p.answer.GetOperations() {
		var isCritical, percent string
		if o.GetOperation().GetCritical() {
			isCritical = yes
		}
		if o.Percent != nil {
			percent = fmt.Sprint(o.GetPercent())
		}
		d.Sheet.Rows = append(d.Sheet.Rows, []string{
			o.GetOperation().GetName(), o.GetOperation().GetCustomer(), isCritical, percent,
			fmt.Sprint(o.GetReady()), fmt.Sprint(o.GetNotReady()), fmt.Sprint(o.GetUnknown()), p.heldBackBy(o), p.unassessed(o), "",
		})
	}
	for _, warning := range d.Warnings {
		d.Sheet.Rows = append(d.Sheet.Rows, append(make([]string, len(d.Sheet.Heading)-1), warning))
	}
	return d
}

func (p readinessReport) summary() string {
	operations := p.answer.GetOperations()
	if len(operations) == 0 {
		return p.T("The register has no business operation yet, so readiness is not known.", "Das Register hat noch keinen Geschäftsprozess; die Bereitschaft ist daher unbekannt.")
	}
	var whole, heldBack, open int
	for _, o := range operations {
		switch {
		case o.GetNotReady() > 0:
			heldBack++
		case o.GetUnknown() > 0 || o.GetReady() == 0:
			open++
		default:
			whole++
		}
	}
	text := p.T("%d of %s can be carried out remotely in full.", "Vollständig aus der Ferne möglich: %d von %s.",
		whole, p.Count(len(operations), "business operation", "Geschäftsprozess", "Geschäftsprozessen"))
	if heldBack > 0 {
		text += p.T(" Held back: %d.", " Aufgehalten: %d.", heldBack)
	}
	if open > 0 {
		text += p.T(" Not known yet: %d.", " Noch unbekannt: %d.", open)
	}
	return text
}

func (p readinessReport) warnings() []string {
	r := p.answer
	out := store.StaleWarnings(p.Language, r.GetFreshness())
	cut := func(listed int, total uint32, what string) {
		if int(total) > listed {
			out = append(out, p.T("This report has the first %d of %d %s.", "Dieser Bericht nennt die ersten %d von %d %s.", listed, total, what))
		}
	}
	cut(len(r.GetOperations()), r.GetTotalOperations(), p.T("business operations", "Geschäftsprozessen"))
	cut(len(r.GetUndecided()), r.GetTotalUndecided(), p.T("obstacles without a decision", "Hindernissen ohne Entscheidung"))
	cut(len(r.GetDecisions()), r.GetTotalDecisions(), p.T("decisions", "Entscheidungen"))
	cut(len(r.GetConflicts()), r.GetTotalConflicts(), p.T("conflicts", "Konflikten"))
	return out
}

// named adds the customer where the report covers several.
func (p readinessReport) named(name, customer string) string {
	if customer != "" && !p.scope.Only {
		return name + " (" + customer + ")"
	}
	return name
}

// list joins names, and says how many of total it leaves out.
func (p readinessReport) list(names []string, total uint32) string {
	text := strings.Join(names, ", ")
	if more := int(total) - len(names); more > 0 {
		text += p.T(" and %d more", " und %d weitere", more)
	}
	return text
}

func (p readinessReport) heldBackBy(o *registerv1.OperationReadiness) string {
	var names []string
	for _, b := range o.GetBlockers() {
		names = append(names, b.GetComponent().GetName())
	}
	return p.list(names, o.GetNotReady())
}

func (p readinessReport) unassessed(o *registerv1.OperationReadiness) string {
	var names []string
	for _, row := range o.GetUnassessed() {
		names = append(names, row.GetName())
	}
	text := p.list(names, o.GetUnknown()-o.GetMissing())
	if n := int(o.GetMissing()); n > 0 {
		text += p.T("; %s removed or hidden", "; %s entfernt oder verborgen", p.Count(n, "row", "Eintrag", "Einträge"))
	}
	return strings.TrimPrefix(text, "; ")
}

func (p readinessReport) operations() report.Section {
	s := report.Section{
		Title: p.T("Business operations", "Geschäftsprozesse"), Numeric: []int{1},
		Heading: []string{p.T("Operation", "Prozess"), p.T("Readiness", "Bereitschaft"), p.T("Held back by", "Aufgehalten durch"), p.T("Not assessed", "Nicht bewertet")},
		Note: p.T("Readiness is the share of all that an operation needs which can be both managed and reached remotely. What nobody has assessed does not count as ready.",
			"Die Bereitschaft ist der Anteil dessen, was ein Prozess braucht und aus der Ferne verwaltet und erreicht werden kann. Was niemand bewertet hat, gilt nicht als bereit."),
	}
	for _, o := range p.answer.GetOperations() {
		name := p.named(o.GetOperation().GetName(), o.GetOperation().GetCustomer())
		if o.GetOperation().GetCritical() {
			name += p.T(" (critical)", " (kritisch)")
		}
		score := p.Decimal(fmt.Sprint(o.GetPercent(), "%"))
		switch {
		case o.Percent == nil:
			score = p.T("unknown", "unbekannt")
		case o.GetUnknown() > 0:
			score = p.T("at least %s", "mindestens %s", score)
		}
		open := p.unassessed(o)
		if o.Percent == nil && o.GetUnknown() == 0 {
			open = p.T("what it needs is not recorded", "was er braucht, ist nicht erfasst")
		}
		s.Rows = append(s.Rows, []string{name, score, p.heldBackBy(o), open})
	}
	return s
}

func (p readinessReport) undecided() report.Section {
	s := report.Section{
		Title:   p.T("What needs a decision", "Was eine Entscheidung braucht"),
		Heading: []string{p.T("What", "Was"), p.T("Why it is not ready", "Warum es nicht bereit ist"), p.T("Proposal", "Vorschlag")},
	}
	for _, b := range p.answer.GetUndecided() {
		var reasons []string
		for _, reason := range b.GetReasons() {
			reasons = append(reasons, p.word(reason))
		}
		s.Rows = append(s.Rows, []string{p.named(b.GetComponent().GetName(), b.GetComponent().GetCustomer()), strings.Join(reasons, ", "), p.word(b.GetProposal())})
	}
	return s
}

func (p readinessReport) decisions() report.Section {
	s := report.Section{
		Title:   p.T("Decisions", "Entscheidungen"),
		Heading: []string{p.T("Decision", "Entscheidung"), p.T("State", "Stand"), p.T("Responsible", "Zuständig"), p.T("Due", "Fällig")},
	}
	for _, d := range p.answer.GetDecisions() {
		f := d.GetFields()
		s.Rows = append(s.Rows, []string{p.named(d.GetName(), d.GetCustomer()), p.word(cmp.Or(f["state"], "proposed")), f["responsible"], f["due"]})
	}
	return s
}

func (p readinessReport) conflicts() report.Section {
	s := report.Section{Title: p.T("Conflicts", "Konflikte"), Heading: []string{p.T("Component", "Komponente"), p.T("Conflicts with", "Verträgt sich nicht mit")}}
	for _, row := range p.answer.GetConflicts() {
		var others []string
		for id := range strings.FieldsSeq(row.GetFields()["conflicts_with"]) {
			if name := row.GetNames()[id]; name != "" {
				others = append(others, name)
			}
		}
		s.Rows = append(s.Rows, []string{p.named(row.GetName(), row.GetCustomer()), strings.Join(others, ", ")})
	}
	return s
}

func (p readinessReport) steps() report.Section {
	s := report.Section{Title: p.T("Progress", "Fortschritt"), Heading: []string{p.T("Step", "Schritt"), p.T("Done", "Erledigt")}, Numeric: []int{1}}
	counted := map[string]string{
		"map":        p.T("Operations that say what they need", "Prozesse, die nennen, was sie brauchen"),
		"assess":     p.T("Questions that are answered", "Beantwortete Fragen"),
		"hardware":   p.T("People who should have a laptop and have one", "Personen, denen ein Laptop zusteht und die einen haben"),
		"continuity": p.T("Critical operations that have a runbook", "Kritische Prozesse mit einer Anleitung"),
	}
	for _, step := range p.answer.GetSteps() {
		done := ""
		if step.GetTotal() > 0 {
			done = p.T("%d of %d", "%d von %d", step.GetDone(), step.GetTotal())
		}
		s.Rows = append(s.Rows, []string{counted[step.GetName()], done})
	}
	return s
}

// word gives a reason, a proposal or a decision's state in the report's language.
func (p readinessReport) word(key string) string {
	words, known := map[string][2]string{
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
	return p.T(words[0], words[1])
}
