package savings

import (
	"math"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/impact"
	"warren/feature/register/value"
)

// purchaseYears is how many years a purchase without a term is spread over, whatever its age.
const purchaseYears = 5

// costShare is a share of what one row costs, either in a year or as a purchase.
type costShare struct {
	row *book.Row
	// payer is the component that bears the share, or nil if no single component does.
	payer *book.Row
	// amount is the share, and whole is the row's full cost.
	amount, whole value.Money
}

// scale returns m * numerator / denominator, rounded to the currency's smallest unit.
func scale(m value.Money, numerator, denominator int) value.Money {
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

// boughtOnce reports whether a contract is paid for only once. That is assumed of a licence that does
// not say how it is billed.
func boughtOnce(contract *book.Row) bool {
	billed := contract.Get("billed")
	if billed == "" {
		return impact.IsLicence(contract)
	}
	return billed == "once"
}

// holdsContract reports whether the firm has a contract today. The firm keeps a licence that it has
// bought, also after its end, because often only the maintenance has ended.
func (v *survey) holdsContract(contract *book.Row) bool {
	terms := due.ContractOf(contract.Fields, v.today)
	if terms.Runs() {
		return true
	}
	hasRunOut := terms.Ended && !terms.Cancelled
	return hasRunOut && impact.IsLicence(contract) && boughtOnce(contract)
}

// yearlyCost returns what a contract costs a year, or the zero Money if that is unknown. A single
// payment is spread over the term, and over at least a year.
func (v *survey) yearlyCost(contract *book.Row) value.Money {
	if !boughtOnce(contract) {
		return due.ContractOf(contract.Fields, v.today).Yearly
	}
	months, _ := contract.Number("term_months")
	if start, expires := contract.Date("start"), contract.Date("expires"); start != 0 && expires > start {
		months = max(1, int(math.Round(float64(expires-start)/365.25*12)))
	}
	if months == 0 {
		months = 12 * purchaseYears
	}
	return scale(purchasePrice(contract), 12, max(12, months))
}

// isRecurring reports whether a row has to be paid for again.
func (v *survey) isRecurring(r *book.Row) bool {
	return r.Table == book.Contracts && (!boughtOnce(r) || due.ContractOf(r.Fields, v.today).Renews)
}

// charge adds to f the share numerator/denominator of a row's yearly cost. If that cost is unknown, it
// marks f as unpriced instead. The share of a recurring cost can be saved. For a purchase, the same
// share of its price is a one-off cost.
func (v *survey) charge(f *finding, row, payer *book.Row, yearly value.Money, numerator, denominator int) {
	if yearly.Currency == "" {
		f.unpriced = true
		return
	}
	share := costShare{row: row, payer: payer, amount: scale(yearly, numerator, denominator), whole: yearly}
	f.yearly = append(f.yearly, share)
	if v.isRecurring(row) {
		f.recurring = append(f.recurring, share)
		return
	}
	price := purchasePrice(row)
	f.oneOff = append(f.oneOff, costShare{row: row, payer: payer, amount: scale(price, numerator, denominator), whole: price})
}

// chargeComponents adds to f the purchases of components, and their shares of their contracts. The
// components stand for one machine or product, so f is priced if any of them has a cost.
func (v *survey) chargeComponents(f *finding, components ...*book.Row) {
	sharesBefore := len(f.yearly)
	for _, component := range components {
		if price := purchasePrice(component); price.Currency != "" {
			v.charge(f, component, component, scale(price, 1, purchaseYears), 1, 1)
		}
		for _, contract := range v.Linked(component, "contract") {
			if !v.holdsContract(contract) {
				continue
			}
			// The share of a provider's contract is unknown, since hidden customers may use it too.
			if contract.Customer != component.Customer {
				f.unpriced = true
				continue
			}
			v.charge(f, contract, component, v.yearlyCost(contract), 1, v.countSharers(contract))
		}
	}
	if len(f.yearly) == sharesBefore {
		f.unpriced = true
	}
}

// countSharers returns the number of components in use among which a contract's cost is divided. That
// is at least 1.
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
	v.chargeComponents(f, m.rows...)
}

// savedShares returns the part of a finding's recurring costs that acting on it would end.
func (g *group) savedShares(f *finding) (shares []costShare) {
	if g.savesPercent == 0 {
		return nil
	}
	for _, share := range f.recurring {
		share.amount = scale(share.amount, g.savesPercent, 100)
		shares = append(shares, share)
	}
	return shares
}

// sumOf adds up shares, each amount once.
func sumOf(shares []costShare) value.Sum { return newTotal().add(shares) }

// total is a sum into which each amount goes once, however many findings have it.
type total struct {
	sum value.Sum
	// paid has the shares of components that are in the sum.
	paid map[rowAndPayer]bool
	// counted says how much of each row's cost is in the sum, in the currency's smallest unit.
	counted map[*book.Row]int64
}

type rowAndPayer struct{ row, payer *book.Row }

func newTotal() *total { return &total{paid: map[rowAndPayer]bool{}, counted: map[*book.Row]int64{}} }

// add adds shares to the total, and returns the amounts that were not counted before.
func (t *total) add(shares []costShare) (added value.Sum) {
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
	if share.payer != nil && t.paid[key] {
		return value.Money{}, false
	}
	counted, seen := t.counted[share.row]
	if seen && counted >= share.whole.Minor {
		return value.Money{}, false
	}
	amount := share.amount
	amount.Minor = min(amount.Minor, share.whole.Minor-counted)
	t.paid[key] = true
	t.counted[share.row] = counted + amount.Minor
	t.sum.Add(amount)
	return amount, true
}
