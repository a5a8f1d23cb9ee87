package alerting

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/impact"
	"warren/feature/register/value"
	"warren/fleet"
	"warren/fleet/report"
)

const (
	// A customer gets maxOfKind alerts for each kind of date, and all together get maxDeadlines.
	// One more alert counts the rest of each kind.
	maxOfKind, maxDeadlines = 20, 2000
	// maxOutlook is maxDeadlines for the monthly summaries, which look outlookDays ahead.
	maxOutlook  = 10_000
	outlookDays = value.Date(report.Horizon / (24 * time.Hour))
	// maxOperations is how many an alert names.
	maxOperations = 10
)

// deadlines lists the items that are overdue, due within days, or without a known date. It names
// no more than most of them, and counts the rest.
func deadlines(b *book.Book, items []due.Item, today, days value.Date, most int) (out []*fleetv1.Deadline) {
	type group struct{ customer, kind string }
	listed, rest := map[group]int{}, map[group]*fleetv1.Deadline{}
	for _, it := range items {
		if it.Date > today+days {
			continue
		}
		g := group{it.Row.Customer, string(it.Kind)}
		if it.Date == 0 {
			g.kind = fleet.UnknownDate
		}
		if d := rest[g]; d != nil {
			d.Count++
			continue
		}
		d := &fleetv1.Deadline{Kind: g.kind, Customer: g.customer, Table: it.Row.Table, Row: it.Row.ID.String(), Date: it.Date.String(), Missing: it.Missing}
		if it.Date != 0 {
			d.Days = int32(it.Date - today)
		}
		if listed[g]++; listed[g] > maxOfKind || len(out) >= most {
			d.Count, rest[g] = 1, d
		} else {
			d.Name = it.PublicName(b)
		}
		out = append(out, d)
	}
	return out
}

// matters tells whether a row gives weight to the alerts of what it needs.
func matters(r *book.Row) bool {
	return r.Table == book.Components && (impact.Critical(r) || impact.IsOperation(r)) && !impact.Gone(r)
}

// impacts gives what stops with each device. It walks down from the rows that matter and passes
// no row more than a few times, whereas a walk up from each device could take quadratic time.
func impacts(b *book.Book) map[string]*fleetv1.DeviceImpact {
	var sources []*book.Row
	for r := range b.Rows(book.Components) {
		if matters(r) {
			sources = append(sources, r)
		}
	}
	impact.Sort(sources)
	critical, operations := map[*book.Row]bool{}, map[*book.Row][]*fleetv1.AffectedOperation{}
	for _, source := range sources {
		if impact.Critical(source) {
			descend(b, source, func(r *book.Row) (isNew bool) {
				isNew, critical[r] = !critical[r], true
				return isNew
			})
		}
		if impact.IsOperation(source) {
			op := &fleetv1.AffectedOperation{Name: due.Shorten(source.Name()), Customer: source.Customer}
			descend(b, source, func(r *book.Row) bool {
				// What a row with enough operations needs has enough, too.
				if has := operations[r]; len(has) > maxOperations || slices.Contains(has, op) {
					return false
				}
				operations[r] = append(operations[r], op)
				return true
			})
		}
	}
	out := map[string]*fleetv1.DeviceImpact{}
	for r := range b.Rows(book.Components) {
		if all := operations[r]; r.Facts != nil && (critical[r] || all != nil) {
			if len(all) > maxOperations {
				all[maxOperations] = &fleetv1.AffectedOperation{Customer: all[maxOperations].GetCustomer()}
			}
			out[r.Facts.GetDevice()] = &fleetv1.DeviceImpact{Critical: critical[r], Operations: all}
		}
	}
	return out
}

// descend visits a row and what it needs. It goes on from those for which visit is true.
func descend(b *book.Book, from *book.Row, visit func(*book.Row) bool) {
	for stack := []*book.Row{from}; len(stack) > 0; {
		r := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if visit(r) {
			for _, needed := range (impact.Graph{Book: b}).Needs(r) {
				stack = append(stack, needed)
			}
		}
	}
}
