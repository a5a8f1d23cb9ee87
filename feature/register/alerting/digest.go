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
	// A customer gets up to maxPerKind alerts for each kind of date, and all customers together get
	// up to maxDeadlines. For each customer and kind, one more alert counts the remaining dates.
	maxPerKind   = 20
	maxDeadlines = 2000
	// maxOutlook takes the place of maxDeadlines for the monthly summaries, which look outlookDays
	// ahead.
	maxOutlook  = 10_000
	outlookDays = value.Date(report.Horizon / (24 * time.Hour))
	// maxOperations is the maximum number of operations that an alert names.
	maxOperations = 10
)

// listDeadlines returns a Deadline for each item that is overdue, due within the given number of
// days, or without a known date. It lists at most limit items by name. The remaining items are
// counted in one nameless Deadline for each customer and kind.
func listDeadlines(b *book.Book, items []due.Item, today, days value.Date, limit int) (list []*fleetv1.Deadline) {
	type group struct{ customer, kind string }
	countByGroup := map[group]int{}
	overflow := map[group]*fleetv1.Deadline{}

	for _, item := range items {
		if item.Date > today+days {
			continue
		}

		g := group{item.Row.Customer, string(item.Kind)}
		if item.Date == 0 {
			g.kind = fleet.UnknownDate
		}
		if deadline := overflow[g]; deadline != nil {
			deadline.Count++
			continue
		}

		deadline := &fleetv1.Deadline{Kind: g.kind, Customer: g.customer, Table: item.Row.Table, Row: item.Row.ID.String(), Date: item.Date.String(), Missing: item.Missing}
		if item.Date != 0 {
			deadline.Days = int32(item.Date - today)
		}

		countByGroup[g]++
		if countByGroup[g] > maxPerKind || len(list) >= limit {
			deadline.Count = 1
			overflow[g] = deadline
		} else {
			deadline.Name = item.PublicName(b)
		}
		list = append(list, deadline)
	}
	return list
}

// isCriticalOrOperation reports whether a row is a critical component or an operation, and is still
// in use. Such a row makes the alerts of the devices that it needs more important.
func isCriticalOrOperation(r *book.Row) bool {
	return r.Table == book.Components && (impact.IsCritical(r) || impact.IsOperation(r)) && !impact.IsGone(r)
}

// deviceImpacts maps a device's ID to the impact of the device's failure: whether anything critical
// stops, and which operations stop. It walks down from the critical components and operations, and
// visits no row more than a few times. A walk up from each device could take quadratic time.
func deviceImpacts(b *book.Book) map[string]*fleetv1.DeviceImpact {
	var roots []*book.Row
	for r := range b.Rows(book.Components) {
		if isCriticalOrOperation(r) {
			roots = append(roots, r)
		}
	}
	impact.Sort(roots)

	critical := map[*book.Row]bool{}
	operations := map[*book.Row][]*fleetv1.AffectedOperation{}
	for _, root := range roots {
		if impact.IsCritical(root) {
			walkNeeds(b, root, func(r *book.Row) bool {
				if critical[r] {
					return false
				}
				critical[r] = true
				return true
			})
		}
		if impact.IsOperation(root) {
			operation := &fleetv1.AffectedOperation{Name: due.ShortenName(root.Name()), Customer: root.Customer}
			walkNeeds(b, root, func(r *book.Row) bool {
				// If a row's list of operations is full, so are the lists of all rows that it
				// needs.
				if known := operations[r]; len(known) > maxOperations || slices.Contains(known, operation) {
					return false
				}
				operations[r] = append(operations[r], operation)
				return true
			})
		}
	}

	byDevice := map[string]*fleetv1.DeviceImpact{}
	for r := range b.Rows(book.Components) {
		if affected := operations[r]; r.Facts != nil && (critical[r] || affected != nil) {
			if len(affected) > maxOperations { // an operation without a name says that there are more
				affected[maxOperations] = &fleetv1.AffectedOperation{Customer: affected[maxOperations].GetCustomer()}
			}
			byDevice[r.Facts.GetDevice()] = &fleetv1.DeviceImpact{Critical: critical[r], Operations: affected}
		}
	}
	return byDevice
}

// walkNeeds calls visit for start and for the rows that start needs, directly or indirectly. If
// visit returns false for a row, walkNeeds does not follow that row's needs.
func walkNeeds(b *book.Book, start *book.Row, visit func(*book.Row) bool) {
	for stack := []*book.Row{start}; len(stack) > 0; {
		r := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if descend := visit(r); descend {
			for _, needed := range (impact.Graph{Book: b}).Needs(r) {
				stack = append(stack, needed)
			}
		}
	}
}
