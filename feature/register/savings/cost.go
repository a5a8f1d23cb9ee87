package savings

import (
	"math"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/impact"
	"warren/feature/register/value"
)

// purchaseYears is the number of years over which the price of a purchase without a term is spread,
// however old the purchase is.
const purchaseYears = 5

// costShare is a part of one row's cost. The cost is either yearly or a purchase price.
type costShare struct {
	row *book.Row
	// payer is the component that bears the share, or nil if no single component does.
	payer *book.Row
	// amount is the share, and whole is the row's full cost.
	amount, whole value.Money
}

// scaleMoney returns m * numerator / denominator, rounded to the currency's smallest unit.
func scaleMoney(m value.Money, numerator, denominator int) value.Money {
	m.Minor = int64(math.Round(float64(m.Minor) * float64(numerator) / float64(denominator)))
	return m
}

// purchasePrice returns a row's field "cost". It returns the zero Money, which means unknown, for an
// amount that is negative or so large that a sum could overflow.
func purchasePrice(r *book.Row) value.Money {
	if m := r.Money("cost"); m.Minor >= 0 && m.Minor < 1<<44 {
		return m
	}
	return value.Money{}
}

// isBoughtOnce reports whether a contract is paid for only once. A licence that does not say how it
// is billed is assumed to be.
func isBoughtOnce(contract *book.Row) bool {
	billed := contract.Get("billed")
	if billed == "" {
		return impact.IsLicence(contract)
	}
	return billed == "once"
}

// holdsContract reports whether the firm has a contract today. A licence that was bought once still
// counts after its end date, because often only the maintenance has ended.
func (v *survey) holdsContract(contract *book.Row) bool {
	terms := due.ContractOf(contract.Fields, v.today)
	if terms.IsRunning() {
		return true
	}

	hasRunOut := terms.Ended && !terms.Cancelled
	return hasRunOut && impact.IsLicence(contract) && isBoughtOnce(contract)
}

// yearlyCost returns a contract's cost per year, or the zero Money if the cost is unknown. A single
// payment is spread over the contract's term, but over at least a year.
func (v *survey) yearlyCost(contract *book.Row) value.Money {
	if !isBoughtOnce(contract) {
		return due.ContractOf(contract.Fields, v.today).Yearly
	}

	months, _ := contract.Number("term_months")
	if start, expires := contract.Date("start"), contract.Date("expires"); start != 0 && expires > start {
		months = max(1, int(math.Round(float64(expires-start)/365.25*12)))
	}
	if months == 0 {
		months = 12 * purchaseYears
	}
	return scaleMoney(purchasePrice(contract), 12, max(12, months))
}

// isRecurring reports whether a row is a contract that has to be paid for again.
func (v *survey) isRecurring(r *book.Row) bool {
	return r.Table == book.Contracts && (!isBoughtOnce(r) || due.ContractOf(r.Fields, v.today).Renews)
}

// addCost adds the fraction numerator/denominator of a row's yearly cost to f. If the cost recurs,
// that share also counts as a possible saving. If the row is a purchase, the same fraction of its
// price counts as a one-off cost. If the yearly cost is unknown, addCost only marks f as unpriced.
func (v *survey) addCost(f *finding, row, payer *book.Row, yearly value.Money, numerator, denominator int) {
	if yearly.Currency == "" {
		f.unpriced = true
		return
	}

	share := costShare{row: row, payer: payer, amount: scaleMoney(yearly, numerator, denominator), whole: yearly}
	f.yearly = append(f.yearly, share)
	if v.isRecurring(row) {
		f.recurring = append(f.recurring, share)
		return
	}

	price := purchasePrice(row)
	f.oneOff = append(f.oneOff, costShare{row: row, payer: payer, amount: scaleMoney(price, numerator, denominator), whole: price})
}

// addComponentCosts adds to f the components' purchase prices, and the components' shares of their
// contracts. The components all describe one machine or product, so it is enough that one of them
// has a cost. If none has, f is marked as unpriced.
func (v *survey) addComponentCosts(f *finding, components ...*book.Row) {
	sharesBefore := len(f.yearly)
	for _, component := range components {
		if price := purchasePrice(component); price.Currency != "" {
			v.addCost(f, component, component, scaleMoney(price, 1, purchaseYears), 1, 1)
		}
		for _, contract := range v.Linked(component, "contract") {
			if !v.holdsContract(contract) {
				continue
			}
			// The component's share of a provider's contract is unknown, because customers that the
			// caller cannot see may use the contract too.
			if contract.Customer != component.Customer {
				f.unpriced = true
				continue
			}
			v.addCost(f, contract, component, v.yearlyCost(contract), 1, v.countSharers(contract))
		}
	}

	if len(f.yearly) == sharesBefore {
		f.unpriced = true
	}
}

// countSharers returns the number of components in use that share a contract's cost, or 1 if there
// are none.
func (v *survey) countSharers(contract *book.Row) int {
	if v.sharerCounts[contract] == 0 {
		n := 0
		for _, link := range v.Backlinks(contract) {
			if link.Key == "contract" && link.Row.Customer == contract.Customer && inUse(link.Row) {
				n++
			}
		}
		v.sharerCounts[contract] = max(n, 1)
	}
	return v.sharerCounts[contract]
}

// attachMachine gives f the name, the customer, the rows and the costs of a machine.
func (v *survey) attachMachine(f *finding, m *machine) {
	f.name = m.name
	f.customer = m.customer
	f.rows = m.rows
	v.addComponentCosts(f, m.rows...)
}

// savedShares returns the part of a finding's recurring costs that would be saved by acting on the
// finding.
func (g *group) savedShares(f *finding) (shares []costShare) {
	if g.savesPercent == 0 {
		return nil
	}
	for _, share := range f.recurring {
		share.amount = scaleMoney(share.amount, g.savesPercent, 100)
		shares = append(shares, share)
	}
	return shares
}

// sumOf adds up shares, counting each amount only once.
func sumOf(shares []costShare) value.Sum { return newTotal().addShares(shares) }

// total is a sum of cost shares that counts each amount only once, even if several findings include
// it.
type total struct {
	sum value.Sum
	// hasShare records which components' shares of which rows are in the sum.
	hasShare map[rowAndPayer]bool
	// countedByRow says how much of each row's cost is in the sum, in the currency's smallest unit.
	countedByRow map[*book.Row]int64
}

type rowAndPayer struct{ row, payer *book.Row }

func newTotal() *total {
	return &total{hasShare: map[rowAndPayer]bool{}, countedByRow: map[*book.Row]int64{}}
}

// addShares adds shares to the total, and returns the amounts that were not counted before.
func (t *total) addShares(shares []costShare) (added value.Sum) {
	for _, share := range shares {
		if amount, isNew := t.addOnce(share); isNew {
			added.Add(amount)
		}
	}
	return added
}

// addOnce adds a share to the total, and returns the amount that was not counted before. A component's
// share of a row counts once, and a row's shares never add up to more than its whole cost.
func (t *total) addOnce(share costShare) (_ value.Money, isNew bool) {
	key := rowAndPayer{share.row, share.payer}
	if share.payer != nil && t.hasShare[key] {
		return value.Money{}, false
	}
	counted, seen := t.countedByRow[share.row]
	if seen && counted >= share.whole.Minor {
		return value.Money{}, false
	}

	amount := share.amount
	amount.Minor = min(amount.Minor, share.whole.Minor-counted)
	t.hasShare[key] = true
	t.countedByRow[share.row] = counted + amount.Minor
	t.sum.Add(amount)
	return amount, true
}
