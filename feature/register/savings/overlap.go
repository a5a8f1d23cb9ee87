package savings

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"

	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/value"
	"warren/node/fault"
)

// product is the licences and components of one name.
type product struct {
	rows        []*book.Row
	departments map[string]string // by their folded names
}

func isProduct(r *book.Row) bool {
	if r.Table == book.Contracts {
		return impact.IsLicence(r) || isSubscription(r)
	}
	return r.Table == book.Components && inUse(r) && slices.Contains([]string{"software", "network application", "service", "cdn", "identity provider"}, r.Kind())
}

// isSubscription tells whether a contract that is no licence pays for a program or an online
// service. Contracts of other kinds, such as lines, leases and insurances, are often needed side by
// side, and so are those for one site each.
func isSubscription(r *book.Row) bool {
	has := func(text, list string) bool {
		words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) })
		return slices.ContainsFunc(words, func(word string) bool { return value.OneOf(word, list) })
	}
	for key := range r.Fields.All() {
		if has(key, "site location branch address standort filiale adresse") {
			return false
		}
	}
	const programs = "software saas app apps video conferencing videoconferencing videokonferenz meetings chat messaging collaboration crm erp antivirus helpdesk"
	return has(r.Get("category"), programs) && !has(r.Name()+" "+r.Get("category"), "lease leasing rental miete maintenance wartung support")
}

// overlaps finds the categories in which a customer has several products.
func (v *survey) overlaps() *group {
	g := &group{kind: "overlap", action: "consolidate", savesPercent: 100, title: v.T("Products that overlap", "Produkte, die sich überschneiden"), method: v.T(
		"Several licences, programs or services have the same category. The saving assumes that the one with the highest recurring cost is kept.",
		"Mehrere Lizenzen, Programme oder Dienste haben dieselbe Kategorie. Die Ersparnis setzt voraus, dass das Produkt mit den höchsten laufenden Kosten bleibt.")}
	categories := map[[2]string]map[string]*product{}
	otherContracts := map[[2]string]int{}
	for r := range v.In(v.scope, "") {
		isContract := r.Table == book.Contracts
		if isContract && !v.holds(r) || !isContract && !isProduct(r) {
			continue
		}
		key, name := [2]string{r.Customer, book.Fold(r.Get("category"))}, r.Name()
		if !isProduct(r) {
			otherContracts[key]++
			continue
		}
		if key[1] == "" {
			g.notJudged++
			continue
		}
		for _, l := range v.Linked(r, "contract") { // a program and its licence are one product
			if isProduct(l) && book.Fold(l.Get("category")) == key[1] {
				name = l.Name()
			}
		}
		if categories[key] == nil {
			categories[key] = map[string]*product{}
		}
		p := cmp.Or(categories[key][book.Fold(name)], &product{departments: map[string]string{}})
		categories[key][book.Fold(name)] = p
		p.rows = append(p.rows, r)
		if department := r.Get("department"); department != "" {
			p.departments[book.Fold(department)] = department
		}
	}
	for key, n := range otherContracts {
		if n+len(categories[key]) > 1 {
			g.notJudged += n
		}
	}
	for _, products := range categories {
		if len(products) > 1 {
			g.add(v.overlap(products))
		}
	}
	return g
}

func (v *survey) overlap(products map[string]*product) *finding {
	f, departments := &finding{rank: float64(len(products))}, map[string]string{}
	var names []string
	var recurring [][]part // by product
	for _, key := range slices.Sorted(maps.Keys(products)) {
		p := products[key]
		maps.Copy(departments, p.departments)
		name := p.rows[0].Name()
		if len(p.departments) > 0 {
			name += " (" + fault.FirstNames(slices.Sorted(maps.Values(p.departments))) + ")"
		}
		names = append(names, name)
		f.rows = append(f.rows, p.rows...)
		licensed := slices.ContainsFunc(p.rows, func(r *book.Row) bool { return r.Table == book.Contracts })
		f.recurring = nil
		for _, r := range p.rows {
			if r.Table == book.Contracts {
				v.charge(f, r, nil, v.yearly(r), 1, 1)
			} else if !licensed {
				v.chargeComponents(f, r)
			}
		}
		recurring = append(recurring, f.recurring)
	}
	f.recurring, f.mixed = withoutDearest(recurring)
	if more := len(names) - maxRows; more > 0 {
		names = append(names[:maxRows], v.T("and %d more", "und %d weitere", more))
	}
	f.name, f.customer = f.rows[0].Get("category"), f.rows[0].Customer
	f.figures = map[string]float64{"products": float64(len(products)), "departments": float64(len(departments))}
	f.say(v.T("%d products: %s.", "%d Produkte: %s.", len(products), strings.Join(names, ", ")))
	return f
}

// withoutDearest returns the costs of all products but the dearest, which is the least that keeping
// one saves. Currencies cannot be compared, so it leaves out the dearest in each, and mixed tells
// that there are several currencies.
func withoutDearest(products [][]part) (rest []part, mixed bool) {
	type offer struct {
		product int
		cost    value.Money
	}
	dearest := map[string]offer{}
	for i, parts := range products {
		for _, cost := range sumOf(parts) {
			if known, ok := dearest[cost.Currency]; !ok || cost.Minor > known.cost.Minor {
				dearest[cost.Currency] = offer{i, cost}
			}
		}
	}
	for i, parts := range products {
		for _, p := range parts {
			if dearest[p.share.Currency].product != i {
				rest = append(rest, p)
			}
		}
	}
	return rest, len(dearest) > 1
}
