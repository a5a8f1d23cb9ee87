package savings

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/value"
	"warren/node/fault"
)

// product groups the licences and components that stand for one program or service.
type product struct {
	rows []*book.Row
	// departments holds the names of the departments that use the product, keyed by book.Fold of
	// the name.
	departments map[string]string
}

// category identifies one customer's category of products. name is normalised with book.Fold.
type category struct{ customer, name string }

// isProduct reports whether a row is a licence, a subscription, or a program or service in use.
func isProduct(r *book.Row) bool {
	if r.Table == book.Contracts {
		return impact.IsLicence(r) || isSubscription(r)
	}
	return r.Table == book.Components && inUse(r) && slices.Contains([]string{"software", "network application", "service", "cdn", "identity provider"}, r.Kind())
}

// isSubscription reports whether a contract, other than a licence, pays for a program or an online
// service. Only such contracts can overlap. A firm often needs several lines, leases or insurances
// side by side. The same is true of contracts for one site each, which have a field that names a
// location.
func isSubscription(r *book.Row) bool {
	for key := range r.Fields.All() {
		if hasAnyWord(key, "site location branch address standort filiale adresse") {
			return false
		}
	}

	const softwareWords = "software saas app apps video conferencing videoconferencing videokonferenz meetings chat messaging collaboration crm erp antivirus helpdesk"
	return hasAnyWord(r.Get("category"), softwareWords) && !hasAnyWord(r.Name()+" "+r.Get("category"), "lease leasing rental miete maintenance wartung support")
}

// hasAnyWord reports whether text contains any word of list. The words in list are in lower case,
// and separated by spaces.
func hasAnyWord(text, list string) bool {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.ContainsFunc(words, func(word string) bool { return value.OneOf(word, list) })
}

// findOverlaps finds the categories in which a customer has several products.
func (v *survey) findOverlaps() *group {
	g := &group{kind: "overlap", action: "consolidate", savesPercent: 100, title: v.T("Products that overlap", "Produkte, die sich überschneiden"), method: v.T(
		"Several licences, programs or services have the same category. The saving assumes that the one with the highest recurring cost is kept.",
		"Mehrere Lizenzen, Programme oder Dienste haben dieselbe Kategorie. Die Ersparnis setzt voraus, dass das Produkt mit den höchsten laufenden Kosten bleibt.")}

	products := map[category]map[string]*product{} // by category, then by folded product name
	// otherContracts counts, for each category, the contracts that are not products.
	otherContracts := map[category]int{}
	for r := range v.RowsIn(v.scope, "") {
		// Consider only the contracts that the firm holds today, and the other rows that are
		// products.
		isContract := r.Table == book.Contracts
		if isContract && !v.holdsContract(r) {
			continue
		}
		if !isContract && !isProduct(r) {
			continue
		}

		key := category{r.Customer, book.Fold(r.Get("category"))}
		if !isProduct(r) {
			otherContracts[key]++
			continue
		}
		if key.name == "" {
			g.notJudged++
			continue
		}

		if products[key] == nil {
			products[key] = map[string]*product{}
		}
		name := book.Fold(v.productName(r, key))
		if products[key][name] == nil {
			products[key][name] = &product{departments: map[string]string{}}
		}
		products[key][name].addRow(r)
	}

	// A contract that is not recognised as a product may still overlap with the rest of its
	// category, so it counts as not judged.
	for key, n := range otherContracts {
		if n+len(products[key]) > 1 {
			g.notJudged += n
		}
	}

	for _, sameCategory := range products {
		if len(sameCategory) > 1 {
			g.addFinding(v.overlapFinding(sameCategory))
		}
	}
	return g
}

// productName returns the name of the product that a row belongs to. A program and its licence form
// one product if they are in the same category. That product has the licence's name.
func (v *survey) productName(r *book.Row, productCategory category) string {
	name := r.Name()
	for _, contract := range v.Linked(r, "contract") {
		if isProduct(contract) && book.Fold(contract.Get("category")) == productCategory.name {
			name = contract.Name()
		}
	}
	return name
}

func (p *product) addRow(r *book.Row) {
	p.rows = append(p.rows, r)
	if department := r.Get("department"); department != "" {
		p.departments[book.Fold(department)] = department
	}
}

// overlapFinding returns the finding about the products of one category.
func (v *survey) overlapFinding(products map[string]*product) *finding {
	f := &finding{rank: float64(len(products))}
	departments := map[string]string{}
	var names []string
	var recurringByProduct [][]costShare

	for _, key := range slices.Sorted(maps.Keys(products)) {
		p := products[key]
		maps.Copy(departments, p.departments)
		name := p.rows[0].Name()
		if len(p.departments) > 0 {
			name += " (" + fault.FirstNames(slices.Sorted(maps.Values(p.departments))) + ")"
		}
		names = append(names, name)
		f.rows = append(f.rows, p.rows...)

		f.recurring = nil // reset, to collect the shares of this product alone
		v.addProductCosts(f, p)
		recurringByProduct = append(recurringByProduct, f.recurring)
	}

	f.recurring, f.mixedCurrencies = withoutMostExpensive(recurringByProduct)
	if more := len(names) - maxRowsPerFinding; more > 0 {
		names = append(names[:maxRowsPerFinding], v.T("and %d more", "und %d weitere", more))
	}

	f.name = f.rows[0].Get("category")
	f.customer = f.rows[0].Customer
	f.figures = map[string]float64{"products": float64(len(products)), "departments": float64(len(departments))}
	f.addEvidence(v.T("%d products: %s.", "%d Produkte: %s.", len(products), strings.Join(names, ", ")))
	return f
}

// addProductCosts adds to f the costs of a product's contracts. If the product has no contract, it
// adds the costs of the product's components.
func (v *survey) addProductCosts(f *finding, p *product) {
	hasContract := slices.ContainsFunc(p.rows, func(r *book.Row) bool { return r.Table == book.Contracts })
	for _, r := range p.rows {
		if r.Table == book.Contracts {
			v.addCost(f, r, nil, v.yearlyCost(r), 1, 1)
		} else if !hasContract {
			v.addComponentCosts(f, r)
		}
	}
}

// withoutMostExpensive returns the costs of all products except the most expensive one. Keeping
// only one product saves at least those costs. Amounts in different currencies cannot be compared,
// so it leaves out the most expensive product in each currency, and reports whether there were
// several currencies.
func withoutMostExpensive(byProduct [][]costShare) (rest []costShare, mixedCurrencies bool) {
	type productCost struct {
		index int
		cost  value.Money
	}
	highest := map[string]productCost{} // by currency
	for i, shares := range byProduct {
		for _, cost := range sumOf(shares) {
			if known, ok := highest[cost.Currency]; !ok || cost.Minor > known.cost.Minor {
				highest[cost.Currency] = productCost{i, cost}
			}
		}
	}

	for i, shares := range byProduct {
		for _, share := range shares {
			if highest[share.amount.Currency].index != i {
				rest = append(rest, share)
			}
		}
	}
	return rest, len(highest) > 1
}
