package impact

import (
	"cmp"
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/internal/rpc"
	"warren/node/host"
)

// The bounds of one answer.
const (
	maxRows    = 1000
	maxCycles  = 10
	maxInCycle = 20
)

// service implements ImpactService.
type service struct{ register *store.Register }

// Feature serves ImpactService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterImpactServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

func (s service) Get(ctx context.Context, req *registerv1.GetImpactRequest) (_ *registerv1.GetImpactResponse, err error) {
	var table book.Table
	if name := req.GetName().GetTable(); name != "" {
		if table, err = book.TableOf(name); err != nil {
			return nil, err
		}
	}
	b, scope, err := s.register.OpenFor(ctx, req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	// With a customer, the row may be the provider's: what stops there if our data centre fails?
	var row *book.Row
	if scope.Only {
		row, err = b.FindLink(scope.Customer, book.Field{To: table.Name}, req.GetName().GetRow())
	} else {
		row, err = b.Find(scope, table.Name, req.GetName().GetRow())
	}
	if err != nil {
		return nil, err
	}
	return Graph{b, scope}.describe(row, int(min(cmp.Or(req.GetLimit(), maxRows), maxRows))), nil
}

// Brief is a row as the local API names it; nil for nil.
func Brief(r *book.Row) *registerv1.Dependency {
	if r == nil {
		return nil
	}
	return &registerv1.Dependency{Id: r.ID.String(), Table: r.Table, Name: r.Name(), Customer: r.Customer, Kind: r.Kind(), Critical: Critical(r)}
}

func briefs(all []*book.Row, limit int) (out []*registerv1.Dependency, total uint32) {
	for _, r := range all[:min(len(all), limit)] {
		out = append(out, Brief(r))
	}
	return out, uint32(len(all))
}

func (g Graph) describe(row *book.Row, limit int) *registerv1.GetImpactResponse {
	stopped, needed := Walk(row, g.NeededBy), Walk(row, g.Needs)
	effect := effectOf(stopped)
	out := &registerv1.GetImpactResponse{
		Row: Brief(row), Critical: effect.Critical, Freshness: g.Book.Freshness,
		Stops: tree(stopped, limit), TotalStops: uint32(len(stopped) - 1), Needs: tree(needed, limit), TotalNeeds: uint32(len(needed) - 1),
	}
	out.Operations, out.TotalOperations = briefs(effect.Operations, limit)
	out.Unsupported, out.TotalUnsupported = briefs(g.unsupported(stopped), limit)
	missing := map[book.ID]bool{}
	for _, s := range needed {
		for _, id := range g.Missing(s.Row) {
			missing[id] = true
		}
	}
	out.Missing = uint32(len(missing))
	for _, cycle := range g.cyclesAround(row) {
		m := &registerv1.DependencyCycle{}
		m.Rows, m.Length = briefs(cycle, maxInCycle)
		out.Cycles = append(out.Cycles, m)
	}
	return out
}

// unsupported gives the hardware that runs on while its vendor or contract is among the stopped.
func (g Graph) unsupported(stopped []Step) (out []*book.Row) {
	seen := make(map[*book.Row]bool, len(stopped))
	for _, s := range stopped {
		seen[s.Row] = true
	}
	for _, s := range stopped {
		for _, l := range g.Book.Backlinks(s.Row) {
			if supplies(l.Key) && !seen[l.Row] && g.Scope.Has(l.Row.Customer) && !Gone(l.Row) {
				seen[l.Row] = true
				out = append(out, l.Row)
			}
		}
	}
	Sort(out)
	return out
}

// cyclesAround gives those among what a row needs and what needs it, each in the direction of
// the needs and beginning with its lowest ID.
func (g Graph) cyclesAround(row *book.Row) (out [][]*book.Row) {
	above := cycles(row, g.NeededBy)
	for _, cycle := range above {
		slices.Reverse(cycle)
	}
	for _, cycle := range append(above, cycles(row, g.Needs)...) {
		first := slices.Index(cycle, slices.MinFunc(cycle, func(a, b *book.Row) int { return cmp.Compare(a.ID, b.ID) }))
		cycle = slices.Concat(cycle[first:], cycle[:first])
		if len(out) < maxCycles && !slices.ContainsFunc(out, func(known []*book.Row) bool { return slices.Equal(known, cycle) }) {
			out = append(out, cycle)
		}
	}
	return out
}

// tree gives at most limit steps of a walk in preorder, without its start.
func tree(steps []Step, limit int) (out []*registerv1.Dependency) {
	const toOperation, other = 0, 1
	rank := slices.Repeat([]int{other}, len(steps))
	for i, s := range slices.Backward(steps) {
		if rank[i] == toOperation || IsOperation(s.Row) {
			rank[i], rank[s.From] = toOperation, toOperation
		}
	}
	// A step's parent is earlier and of no later rank, so it is kept whenever the step is.
	children := map[int][]int{}
	for _, wanted := range []int{toOperation, other} {
		for i := 1; i < len(steps) && limit > 0; i++ {
			if rank[i] == wanted {
				from := steps[i].From
				children[from] = append(children[from], i)
				limit--
			}
		}
	}
	var emit func(parent int)
	emit = func(parent int) {
		slices.SortFunc(children[parent], func(a, b int) int {
			return cmp.Or(rank[a]-rank[b], book.CompareText(steps[a].Row.Name(), steps[b].Row.Name()))
		})
		for _, i := range children[parent] {
			m := Brief(steps[i].Row)
			m.Depth, m.Key = uint32(steps[i].Depth), steps[i].Key
			out = append(out, m)
			emit(i)
		}
	}
	emit(0)
	return out
}
