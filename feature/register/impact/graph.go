package impact

import (
	"cmp"
	"iter"
	"slices"

	"warren/feature/register/book"
)

// Graph is the dependencies among the rows of a Book.
type Graph struct {
	Book *book.Book
	// Scope narrows the rows that need another. What a row needs may always be the provider's.
	Scope book.Scope
}

// Edges gives the neighbours of a row in one direction, each with the key of the linking field.
type Edges func(*book.Row) iter.Seq2[string, *book.Row]

// IsOperation tells whether a row is a business operation.
func IsOperation(r *book.Row) bool { return r.Table == book.Components && r.Kind() == "operation" }

// IsLicence tells whether a row is a licence: a contract of that kind, or one with seats or programs.
func IsLicence(r *book.Row) bool {
	return r.Table == book.Contracts && (r.Get("kind") == "licence" || r.Get("seats") != "" || r.Get("program") != "")
}

// Gone tells whether a row is a component that is retired or lost.
func Gone(r *book.Row) bool {
	state := r.Get("state")
	return r.Table == book.Components && (state == "retired" || state == "lost")
}

// owned tells whether a row is hardware that runs without its vendor. A server, or a component
// of no clear kind, counts as rented until something shows that it was bought.
func owned(r *book.Row) bool {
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

// supplies tells whether a field links to who supplies its row.
func supplies(key string) bool { return key == "contract" || key == "vendor" }

// stops tells whether r stops with the rows that one of its fields links to.
func stops(r *book.Row, key string) bool {
	return (key == "needs" || supplies(key) && !owned(r)) && !Gone(r)
}

// Needs gives the rows that r stops with.
func (g Graph) Needs(r *book.Row) iter.Seq2[string, *book.Row] {
	return func(yield func(string, *book.Row) bool) {
		for key, to := range g.Book.Links(r) {
			if stops(r, key) && !yield(key, to) {
				return
			}
		}
	}
}

// NeededBy gives the rows that stop with r.
func (g Graph) NeededBy(r *book.Row) iter.Seq2[string, *book.Row] {
	return func(yield func(string, *book.Row) bool) {
		for _, l := range g.Book.Backlinks(r) {
			if g.Scope.Has(l.Row.Customer) && stops(l.Row, l.Key) && !yield(l.Key, l.Row) {
				return
			}
		}
	}
}

// Missing gives the needs of r that are rows which are gone or hidden.
func (g Graph) Missing(r *book.Row) []book.ID {
	return slices.DeleteFunc(r.IDs("needs"), func(id book.ID) bool {
		to := g.Book.Row(id)
		return Gone(r) || to != nil && book.MayLink(r.Customer, to)
	})
}

// Step is a row that a walk has reached.
type Step struct {
	Row *book.Row
	// From is the index of the step that led here, and Key the field that links the two.
	From int
	Key  string
	// Depth is the number of links from the start.
	Depth int
}

// Walk visits once each row that can be reached from start, the nearest first. The first
// step is start itself.
func Walk(start *book.Row, next Edges) []Step {
	steps, seen := []Step{{Row: start}}, map[*book.Row]bool{start: true}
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
	// Critical says that the row is marked as critical, or one that stops with it.
	Critical bool
	// Operations are those that stop, the critical ones first and then by name.
	Operations []*book.Row
}

// Effect is that of a row of the Book. A row of the provider's can stop operations of any
// customer in the Scope.
func (g Graph) Effect(r *book.Row) Effect { return effectOf(Walk(r, g.NeededBy)) }

func effectOf(stopped []Step) (e Effect) {
	for _, s := range stopped {
		e.Critical = e.Critical || Critical(s.Row)
		if IsOperation(s.Row) {
			e.Operations = append(e.Operations, s.Row)
		}
	}
	Sort(e.Operations)
	return e
}

// Critical tells whether a row is marked as critical.
func Critical(r *book.Row) bool { return r.Get("critical") == "yes" }

// Sort puts the critical rows before the others, and each by name.
func Sort(rows []*book.Row) {
	SortBy(rows, func(r *book.Row) int {
		if Critical(r) {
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
	all := make([]sortable, len(rows))
	for i, r := range rows {
		all[i] = sortable{r, rank(r), r.Name()}
	}
	slices.SortFunc(all, func(a, b sortable) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return cmp.Or(book.CompareText(a.name, b.name), cmp.Compare(a.row.ID, b.row.ID))
	})
	for i, s := range all {
		rows[i] = s.row
	}
}

// cycles gives at most maxCycles of those that can be reached from start. In each, a row
// leads to the next and the last to the first. Where cycles share rows, it gives at least one.
func cycles(start *book.Row, next Edges) (found [][]*book.Row) {
	const left = -1
	var path []*book.Row
	places := map[*book.Row]int{} // in path, or left
	var visit func(*book.Row)
	visit = func(r *book.Row) {
		places[r] = len(path)
		path = append(path, r)
		for _, to := range next(r) {
			if at, seen := places[to]; !seen {
				visit(to)
			} else if at != left && len(found) < maxCycles {
				found = append(found, slices.Clone(path[at:]))
			}
		}
		places[r], path = left, path[:len(path)-1]
	}
	visit(start)
	return found
}
