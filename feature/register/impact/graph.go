package impact

import (
	"cmp"
	"iter"
	"slices"

	"warren/feature/register/book"
)

// Graph is the graph of dependencies among the rows of a Book.
type Graph struct {
	Book *book.Book
	// Scope limits the rows that NeededBy returns. It does not limit Needs, since a row may always
	// need one of the provider's rows.
	Scope book.Scope
}

// Edges returns the neighbours of a row in one direction, each with the key of the linking field.
// Graph.Needs and Graph.NeededBy are the two directions.
type Edges func(*book.Row) iter.Seq2[string, *book.Row]

// IsOperation reports whether a row is a business operation.
func IsOperation(r *book.Row) bool { return r.Table == book.Components && r.Kind() == "operation" }

// IsLicence reports whether a row is a licence: a contract of that kind, or one with seats or
// programs.
func IsLicence(r *book.Row) bool {
	return r.Table == book.Contracts && (r.Get("kind") == "licence" || r.Get("seats") != "" || r.Get("program") != "")
}

// IsGone reports whether a row is a component that is retired or lost.
func IsGone(r *book.Row) bool {
	state := r.Get("state")
	return r.Table == book.Components && (state == "retired" || state == "lost")
}

// isOwnedHardware reports whether a row is hardware that the firm owns, and that therefore runs
// without its vendor. A server, or a component of no clear kind, counts as rented unless one of its
// fields shows that it was bought.
func isOwnedHardware(r *book.Row) bool {
	if r.Table != book.Components || r.Facts.GetVirtual() {
		return false
	}

	switch r.Kind() {
	case "laptop", "desktop", "phone", "tablet", "network device", "printer", "hardware":
		return true
	case "server", "other", "":
		return cmp.Or(r.Get("serial"), r.Get("tag"), r.Get("bought"), r.Get("warranty_ends")) != ""
	}
	return false
}

// isSupplierField reports whether the field with this key links to a row's vendor or contract.
func isSupplierField(key string) bool { return key == "contract" || key == "vendor" }

// dependsThrough reports whether r depends on the rows that its field key links to.
func dependsThrough(r *book.Row, key string) bool {
	return (key == "needs" || isSupplierField(key) && !isOwnedHardware(r)) && !IsGone(r)
}

// Needs returns the rows that r directly depends on.
func (g Graph) Needs(r *book.Row) iter.Seq2[string, *book.Row] {
	return func(yield func(string, *book.Row) bool) {
		for key, target := range g.Book.Links(r) {
			if dependsThrough(r, key) && !yield(key, target) {
				return
			}
		}
	}
}

// NeededBy returns the rows that directly depend on r.
func (g Graph) NeededBy(r *book.Row) iter.Seq2[string, *book.Row] {
	return func(yield func(string, *book.Row) bool) {
		for _, l := range g.Book.Backlinks(r) {
			if g.Scope.Has(l.Row.Customer) && dependsThrough(l.Row, l.Key) && !yield(l.Key, l.Row) {
				return
			}
		}
	}
}

// MissingNeeds returns the IDs in the "needs" field of r whose rows are removed or hidden. The
// result is empty for a retired or lost component.
func (g Graph) MissingNeeds(r *book.Row) []book.ID {
	return slices.DeleteFunc(r.IDs("needs"), func(id book.ID) bool {
		target := g.Book.Row(id)
		return IsGone(r) || target != nil && book.MayLink(r.Customer, target)
	})
}

// Step is a row that a walk has reached.
type Step struct {
	Row *book.Row
	// From is the index of the step from which the walk reached this row, and Key is the key of the
	// field that links the two rows.
	From int
	Key  string
	// Depth is the number of links from the start.
	Depth int
}

// Walk searches the graph breadth first. It returns one step for each row that can be reached from
// start, the nearest first. The first step is start itself.
func Walk(start *book.Row, next Edges) []Step {
	steps := []Step{{Row: start}}
	seen := map[*book.Row]bool{start: true}
	for i := 0; i < len(steps); i++ {
		for key, r := range next(steps[i].Row) {
			if !seen[r] {
				seen[r] = true
				steps = append(steps, Step{r, i, key, steps[i].Depth + 1})
			}
		}
	}
	return steps
}

// Effect is what the failure of one row means for the business.
type Effect struct {
	// Critical says that the row, or a row that stops with it, is marked as critical.
	Critical bool
	// Operations are the business operations that stop, in the order of Sort.
	Operations []*book.Row
}

// Effect returns the effect of the failure of r. If r belongs to the provider, its failure can stop
// operations of any customer in the Scope.
func (g Graph) Effect(r *book.Row) Effect { return effectOf(Walk(r, g.NeededBy)) }

func effectOf(stopped []Step) (e Effect) {
	for _, s := range stopped {
		e.Critical = e.Critical || IsCritical(s.Row)
		if IsOperation(s.Row) {
			e.Operations = append(e.Operations, s.Row)
		}
	}
	Sort(e.Operations)
	return e
}

// IsCritical reports whether a row is marked as critical.
func IsCritical(r *book.Row) bool { return r.Get("critical") == "yes" }

// Sort puts the critical rows before the others, and orders both parts by name.
func Sort(rows []*book.Row) {
	SortBy(rows, func(r *book.Row) int {
		if IsCritical(r) {
			return 0
		}
		return 1
	})
}

// SortBy orders rows by a rank, and then by name. It reads each row's fields only once.
func SortBy(rows []*book.Row, rank func(*book.Row) int) {
	type sortable struct {
		row  *book.Row
		rank int
		name string
	}

	entries := make([]sortable, len(rows))
	for i, r := range rows {
		entries[i] = sortable{r, rank(r), r.Name()}
	}

	slices.SortFunc(entries, func(a, b sortable) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return cmp.Or(book.CompareText(a.name, b.name), cmp.Compare(a.row.ID, b.row.ID))
	})

	for i, entry := range entries {
		rows[i] = entry.row
	}
}

// findCycles returns up to maxCycles cycles that can be reached from start. In each cycle, every
// row leads to the next, and the last row leads to the first. If several cycles share rows, it may
// return only one of them.
func findCycles(start *book.Row, next Edges) (found [][]*book.Row) {
	const finished = -1
	var path []*book.Row
	indexInPath := map[*book.Row]int{} // holds finished for a row that has left the path

	var visit func(*book.Row)
	visit = func(r *book.Row) {
		indexInPath[r] = len(path)
		path = append(path, r)
		for _, neighbour := range next(r) {
			if index, seen := indexInPath[neighbour]; !seen {
				visit(neighbour)
			} else if index != finished && len(found) < maxCycles {
				found = append(found, slices.Clone(path[index:]))
			}
		}
		indexInPath[r] = finished
		path = path[:len(path)-1]
	}

	visit(start)
	return found
}
