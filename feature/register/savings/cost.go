package savings

import (
	"cmp"
	"math"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/impact"
	"warren/feature/register/value"
)

// purchaseYears is how many years a purchase without a term is spread over, whatever its age.
const purchaseYears = 5

// part is a share of what one row costs a year, or of its purchase.
type part struct {
	row *book.Row
	// payer is the component that bears the share, or nil.
	payer        *book.Row
	share, whole value.Money
}

func scaled(m value.Money, times, over int) value.Money {
	m.Minor = int64(math.Round(float64(m.Minor) * float64(times) / float64(over)))
	return m
}

// purchase is what a row has cost once, or zero. An amount that no sum could hold is unknown.
func purchase(r *book.Row) value.Money {
	if m := r.Money("cost"); m.Minor >= 0 && m.Minor < 1<<44 {
		return m
	}
	return value.Money{}
}

// boughtOnce takes a licence that does not say how it is billed for a purchase.
func boughtOnce(contract *book.Row) bool {
	billed := contract.Get("billed")
	return billed == "once" || billed == "" && impact.IsLicence(contract)
}

// holds tells whether the firm has a contract today. It keeps a licence that it has bought:
// what ends with such a licence is often only its maintenance.
func (v *survey) holds(contract *book.Row) bool {
	c := due.ContractOf(contract.Fields, v.today)
	return c.Runs() || c.Ended && !c.Cancelled && impact.IsLicence(contract) && boughtOnce(contract)
}

// yearly is what a contract costs a year; zero where that is unknown. A single payment is
// spread over the term, and over at least a year.
func (v *survey) yearly(contract *book.Row) value.Money {
	if !boughtOnce(contract) {
		return due.ContractOf(contract.Fields, v.today).Yearly
	}
	months, _ := contract.Number("term_months")
	if start, expires := contract.Date("start"), contract.Date("expires"); start != 0 && expires > start {
		months = max(1, int(math.Round(float64(expires-start)/365.25*12)))
	}
	return scaled(purchase(contract), 12, max(12, cmp.Or(months, 12*purchaseYears)))
}

// recurs tells whether a row has to be paid for again.
func (v *survey) recurs(r *book.Row) bool {
	return r.Table == book.Contracts && (!boughtOnce(r) || due.ContractOf(r.Fields, v.today).Renews)
}

// charge adds a share of a row's yearly cost, which is zero where it is unknown. That share of a
// recurring cost can be saved, and that of a purchase is a one-off cost.
func (v *survey) charge(f *finding, row, payer *book.Row, whole value.Money, times, over int) {
	if whole.Currency == "" {
		f.unpriced = true
		return
	}
	yearly := part{row, payer, scaled(whole, times, over), whole}
	f.parts = append(f.parts, yearly)
	if v.recurs(row) {
		f.recurring = append(f.recurring, yearly)
	} else {
		f.oneOff = append(f.oneOff, part{row, payer, scaled(purchase(row), times, over), purchase(row)})
	}
}

// chargeComponents adds the purchases of components that are one thing, and their shares of their
// contracts.
func (v *survey) chargeComponents(f *finding, rows ...*book.Row) {
	before := len(f.parts)
	for _, r := range rows {
		if cost := purchase(r); cost.Currency != "" {
			v.charge(f, r, r, scaled(cost, 1, purchaseYears), 1, 1)
		}
		for _, contract := range v.Linked(r, "contract") {
			switch {
			case !v.holds(contract):
			case contract.Customer != r.Customer: // the provider's, which hidden customers may share
				f.unpriced = true
			default:
				v.charge(f, contract, r, v.yearly(contract), 1, v.sharing(contract))
			}
		}
	}
	f.unpriced = f.unpriced || len(f.parts) == before
}

// sharing counts the components in use that have a contract; at least 1.
func (v *survey) sharing(contract *book.Row) int {
	if v.sharers[contract] == 0 {
		n := 0
		for _, l := range v.Backlinks(contract) {
			if l.Key == "contract" && l.Row.Customer == contract.Customer && inUse(l.Row) {
				n++
			}
		}
		v.sharers[contract] = max(n, 1)
	}
	return v.sharers[contract]
}

// priced makes f a finding about a machine.
func (v *survey) priced(f *finding, m *machine) *finding {
	f.name = m.name
	f.customer = m.customer
	f.rows = m.rows
	v.chargeComponents(f, m.rows...)
	return f
}

// saved gives the parts of a finding's recurring costs that acting on it would end.
func (g *group) saved(f *finding) (parts []part) {
	if g.savesPercent == 0 {
		return nil
	}
	for _, p := range f.recurring {
		p.share = scaled(p.share, g.savesPercent, 100)
		parts = append(parts, p)
	}
	return parts
}

// sumOf adds up parts, each amount once.
func sumOf(parts []part) value.Sum { return newTotal().add(parts) }

// total is a sum into which each amount goes once.
type total struct {
	ledger ledger
	sum    value.Sum
}

func newTotal() *total { return &total{ledger: newLedger()} }

// add adds parts to the total, and returns the amounts that were not counted before.
func (t *total) add(parts []part) (added value.Sum) {
	for _, p := range parts {
		if amount, isNew := t.ledger.enter(p); isNew {
			t.sum.Add(amount)
			added.Add(amount)
		}
	}
	return added
}

// ledger lets each amount into the totals once.
type ledger struct {
	paid    map[[2]*book.Row]bool
	counted map[*book.Row]int64
}

func newLedger() ledger { return ledger{map[[2]*book.Row]bool{}, map[*book.Row]int64{}} }

// enter gives what is new of a part.
func (l ledger) enter(p part) (_ value.Money, isNew bool) {
	key := [2]*book.Row{p.row, p.payer}
	counted, seen := l.counted[p.row]
	if p.payer != nil && l.paid[key] || seen && counted >= p.whole.Minor {
		return value.Money{}, false
	}
	p.share.Minor = min(p.share.Minor, p.whole.Minor-counted)
	l.paid[key], l.counted[p.row] = true, counted+p.share.Minor
	return p.share, true
}
