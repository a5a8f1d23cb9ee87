package loans

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/fleet/report"
	"warren/node/fault"
)

// hardwarePlan turns the response of WhatIf into a report in one language.
type hardwarePlan struct {
	report.Language
	scope    book.Scope
	request  *registerv1.WhatIfRequest
	response *registerv1.WhatIfResponse
	staff    staffIndex
	// unequipped lists all people who may get a laptop and are not known to hold one. response.Who
	// has only the first maxListed of them.
	unequipped []*book.Row
}

// buildDocument returns the report. As a side effect, it sorts p.unequipped.
func (p hardwarePlan) buildDocument() report.Document {
	d := report.Document{
		Name: "hardware", Title: p.T("Hardware plan for remote work", "Hardwareplan für mobile Arbeit"),
		Summary: p.buildSummary(), Selection: p.describeSelection(), Warnings: p.listWarnings(),
		Sheet: report.Section{Heading: []string{"kind", "name", "customer", "role", "department", "location", "laptop", "by_the_rules", "count", "currency", "price"}, Numeric: []int{8, 10}},
	}

	impact.SortBy(p.unequipped, p.staff.rankByNeed)
	d.Sections = []report.Section{p.overviewSection(), p.purchaseSection(), p.unequippedSection()}

	// The sheet, which is the CSV form of the report, lists purchases, people and warnings.
	for _, purchase := range p.response.GetPurchases() {
		currency, amount, _ := strings.Cut(purchase.GetPrice(), " ")
		d.Sheet.Rows = append(d.Sheet.Rows, []string{"to buy", "", purchase.GetCustomer(), "", "", "", "", "", fmt.Sprint(purchase.GetLaptops()), currency, amount})
	}
	for _, person := range p.unequipped {
		d.Sheet.Rows = append(d.Sheet.Rows, []string{
			"person", person.Name(), person.Customer, person.Get("role"), person.Get("department"), person.Get("location"),
			string(p.staff.holdsLaptop(person)), string(p.staff.isEligible(person)), "", "", "",
		})
	}
	for _, warning := range d.Warnings {
		d.Sheet.Rows = append(d.Sheet.Rows, []string{"warning", warning, "", "", "", "", "", "", "", "", ""})
	}
	return d
}

// ownerName returns a customer's code, or the words for the provider's own firm.
func (p hardwarePlan) ownerName(customer string) string {
	return cmp.Or(customer, p.T("own firm", "eigene Firma"))
}

// describeSelection returns the criteria that select the plan's people, as one line.
func (p hardwarePlan) describeSelection() string {
	criteria := []string{p.request.GetDepartment(), p.request.GetRole(), p.request.GetLocation()}
	if p.scope.OneCustomer {
		criteria = slices.Insert(criteria, 0, p.ownerName(p.scope.Customer))
	}
	return strings.Join(slices.DeleteFunc(criteria, func(word string) bool { return word == "" }), " · ")
}

func (p hardwarePlan) formatHeadcount(n uint32) string {
	if n == 1 {
		return p.T("1 person", "1 Person")
	}
	return p.T("%d people", "%d Personen", n)
}

// buildSummary returns the sentences at the top of the report: how many laptops are missing, and
// their cost.
func (p hardwarePlan) buildSummary() string {
	r := p.response
	people := p.formatHeadcount(r.GetPeople())
	switch {
	case r.GetPeople() == 0:
		return p.T("Nobody in the register matches.", "Niemand im Register passt zur Auswahl.")
	case r.GetShortfall() == 0 && r.GetUnknown() > 0:
		return p.T("No laptop is known to be missing for %s.", "Für %s fehlt, soweit bekannt, kein Laptop.", people)
	case r.GetShortfall() == 0:
		return p.T("No laptop is missing for %s.", "Für %s fehlt kein Laptop.", people)
	}

	missing := p.T("%d laptops are missing for %s.", "Für %[2]s fehlen %[1]d Laptops.", r.GetShortfall(), people)
	if r.GetShortfall() == 1 {
		missing = p.T("1 laptop is missing for %s.", "Für %s fehlt 1 Laptop.", people)
	}

	cost := p.Decimal(strings.Join(r.GetCost(), " + "))
	switch {
	case cost == "":
		return missing + p.T(" No price is known.", " Ein Preis ist nicht bekannt.")
	case r.GetUnpriced() > 0:
		return missing + p.T(" That costs about %s, without the %d for which no price is known.", " Das kostet etwa %s, ohne die %d, deren Preis unbekannt ist.", cost, r.GetUnpriced())
	}
	return missing + p.T(" That costs about %s.", " Das kostet etwa %s.", cost)
}

func (p hardwarePlan) listWarnings() []string {
	r := p.response
	warnings := store.StaleWarnings(p.Language, r.GetFreshness())
	if r.GetMatching() == 0 && r.GetPeople() > 0 {
		warnings = append(warnings, p.T("Nobody in the register matches, so all are taken to have no laptop.", "Niemand im Register passt zur Auswahl. Daher gelten alle als ohne Laptop."))
	}
	if n := r.GetUndecided(); n > 0 {
		warnings = append(warnings, p.T("No rule decides on %s without a laptop. They are counted as needing one.", "Für %s ohne Laptop greift keine Regel. Hier wird Bedarf angenommen.", p.formatHeadcount(n)))
	}

	var rules []string
	for _, rule := range r.GetUnmatched() {
		rules = append(rules, rule.GetName())
	}
	if len(rules) > 0 {
		warnings = append(warnings, p.T("Rules that match nobody: %s.", "Regeln, die zu niemandem passen: %s.", fault.FirstNames(rules)))
	}
	return warnings
}

func (p hardwarePlan) overviewSection() report.Section {
	r := p.response
	s := report.Section{Title: p.T("Overview", "Übersicht"), Heading: []string{p.T("What", "Was"), p.T("Number", "Anzahl")}, Numeric: []int{1}}
	add := func(label string, n uint32) { s.Rows = append(s.Rows, []string{label, fmt.Sprint(n)}) }
	addIfAny := func(label string, n uint32) {
		if n > 0 {
			add(label, n)
		}
	}

	add(p.T("People who work from home", "Personen, die zu Hause arbeiten"), r.GetPeople())
	add(p.T("With a laptop", "Mit Laptop"), r.GetEquipped())
	addIfAny(p.T("With one reserved", "Mit Reservierung"), r.GetReserved())
	addIfAny(p.T("With a machine of unknown kind", "Mit Gerät unbekannter Art"), r.GetUnknown())
	addIfAny(p.T("Get none by the rules", "Bekommen nach den Regeln keinen"), r.GetIneligible())
	add(p.T("Need a laptop", "Brauchen einen Laptop"), r.GetLacking())
	addIfAny(p.T("Not in the register, and taken to need one", "Nicht im Register; Bedarf wird angenommen"), r.GetUnlisted())
	add(p.T("Laptops in stock", "Laptops auf Lager"), r.GetStock())
	addIfAny(p.T("Stock of unknown kind, which is not counted", "Lagerbestand unbekannter Art, nicht mitgezählt"), r.GetUnknownStock())
	add(p.T("Laptops missing", "Fehlende Laptops"), r.GetShortfall())

	if r.GetPeople() < r.GetMatching() {
		s.Note = p.T("This is the worst case: of %s, those who need a laptop stay at home first.",
			"Dies ist der ungünstigste Fall: Von %s bleiben zuerst die zu Hause, die einen Laptop brauchen.", p.formatHeadcount(r.GetMatching()))
	}
	return s
}

func (p hardwarePlan) purchaseSection() report.Section {
	s := report.Section{
		Title: p.T("What to buy", "Was zu kaufen ist"), Numeric: []int{1, 2, 3},
		Heading: []string{p.T("For", "Für"), "Laptops", p.T("Price of one", "Stückpreis"), p.T("Cost", "Kosten")},
		Note: p.T("The price is the median cost of the laptops that were bought last. It is unknown where the register has no laptop with a cost.",
			"Der Preis ist der Median der zuletzt gekauften Laptops. Er ist unbekannt, wenn das Register keinen Laptop mit Kosten hat."),
	}

	for _, purchase := range p.response.GetPurchases() {
		row := []string{p.ownerName(purchase.GetCustomer()), fmt.Sprint(purchase.GetLaptops())}
		if price, err := value.ParseMoney(purchase.GetPrice()); err == nil {
			price.Minor *= int64(purchase.GetLaptops())
			row = append(row, p.Decimal(purchase.GetPrice()), p.Decimal(price.String()))
		} else {
			row = append(row, p.T("unknown", "unbekannt"), p.T("unknown", "unbekannt"))
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

func (p hardwarePlan) unequippedSection() report.Section {
	s := report.Section{
		Title:   p.T("Who has no laptop", "Wer keinen Laptop hat"),
		Heading: []string{"Person", p.T("Role", "Rolle"), p.T("Department", "Abteilung"), p.T("Location", "Ort"), p.T("State", "Stand")},
	}

	for _, person := range p.unequipped {
		name := person.Name()
		if person.Customer != "" && !p.scope.OneCustomer {
			name += " (" + person.Customer + ")"
		}

		state := p.T("needs one", "braucht einen")
		switch holdsLaptop := p.staff.holdsLaptop(person); {
		case holdsLaptop == reserved:
			state = p.T("one is reserved", "einer ist reserviert")
		case holdsLaptop == unknown:
			state = p.T("holds a machine of unknown kind", "hat ein Gerät unbekannter Art")
		case p.staff.isEligible(person) == unknown:
			state = p.T("no rule decides", "keine Regel greift")
		}
		s.Rows = append(s.Rows, []string{name, person.Get("role"), person.Get("department"), person.Get("location"), state})
	}
	return s
}
