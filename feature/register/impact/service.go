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

// These limits bound one response: the rows in each list, the number of cycles, and the rows that
// are listed for each cycle.
const (
	maxRows         = 1000
	maxCycles       = 10
	maxRowsPerCycle = 20
)

// service implements ImpactService.
type service struct{ register *store.Register }

// Feature serves ImpactService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterImpactServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// Get implements ImpactService.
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

	// A request for one customer may also name a row of the provider, to ask what stops at that
	// customer if, say, the provider's data centre fails.
	var row *book.Row
	if scope.OneCustomer {
		row, err = b.FindLink(scope.Customer, book.Field{To: table.Name}, req.GetName().GetRow())
	} else {
		row, err = b.Find(scope, table.Name, req.GetName().GetRow())
	}
	if err != nil {
		return nil, err
	}

	limit := int(min(cmp.Or(req.GetLimit(), maxRows), maxRows))
	return Graph{b, scope}.describeImpact(row, limit), nil
}

// Brief returns a row's short description for the local API, or nil for a nil row.
func Brief(r *book.Row) *registerv1.Dependency {
	if r == nil {
		return nil
	}
	return &registerv1.Dependency{Id: r.ID.String(), Table: r.Table, Name: r.Name(), Customer: r.Customer, Kind: r.Kind(), Critical: IsCritical(r)}
}

// firstBriefs returns the Briefs of the first limit rows, and the total number of rows.
func firstBriefs(rows []*book.Row, limit int) (messages []*registerv1.Dependency, total uint32) {
	for _, r := range rows[:min(len(rows), limit)] {
		messages = append(messages, Brief(r))
	}
	return messages, uint32(len(rows))
}

// describeImpact builds the response about row, with at most limit rows in each list.
func (g Graph) describeImpact(row *book.Row, limit int) *registerv1.GetImpactResponse {
	stopped := Walk(row, g.NeededBy)
	needed := Walk(row, g.Needs)
	effect := effectOf(stopped)

	response := &registerv1.GetImpactResponse{
		Row: Brief(row), Critical: effect.Critical, Freshness: g.Book.Freshness,
		Stops: preorderTree(stopped, limit), TotalStops: uint32(len(stopped) - 1), Needs: preorderTree(needed, limit), TotalNeeds: uint32(len(needed) - 1),
	}
	response.Operations, response.TotalOperations = firstBriefs(effect.Operations, limit)
	response.Unsupported, response.TotalUnsupported = firstBriefs(g.unsupportedHardware(stopped), limit)

	missing := map[book.ID]bool{}
	for _, s := range needed {
		for _, id := range g.MissingNeeds(s.Row) {
			missing[id] = true
		}
	}
	response.Missing = uint32(len(missing))

	for _, cycle := range g.cyclesAround(row) {
		message := &registerv1.DependencyCycle{}
		message.Rows, message.Length = firstBriefs(cycle, maxRowsPerCycle)
		response.Cycles = append(response.Cycles, message)
	}
	return response
}

// unsupportedHardware returns the hardware that goes on running, but whose vendor or contract is
// among the stopped rows.
func (g Graph) unsupportedHardware(stopped []Step) (hardware []*book.Row) {
	seen := make(map[*book.Row]bool, len(stopped))
	for _, s := range stopped {
		seen[s.Row] = true
	}

	for _, s := range stopped {
		for _, link := range g.Book.Backlinks(s.Row) {
			isNewDependant := isSupplierField(link.Key) && !seen[link.Row]
			if isNewDependant && g.Scope.Has(link.Row.Customer) && !IsGone(link.Row) {
				seen[link.Row] = true
				hardware = append(hardware, link.Row)
			}
		}
	}

	Sort(hardware)
	return hardware
}

// cyclesAround returns the cycles among the rows that row needs and among the rows that need row.
// In each cycle, every row needs the next one, and the row with the lowest ID comes first.
func (g Graph) cyclesAround(row *book.Row) (cycles [][]*book.Row) {
	amongDependants := findCycles(row, g.NeededBy)
	for _, cycle := range amongDependants {
		slices.Reverse(cycle)
	}

	for _, cycle := range append(amongDependants, findCycles(row, g.Needs)...) {
		first := slices.Index(cycle, slices.MinFunc(cycle, func(a, b *book.Row) int { return cmp.Compare(a.ID, b.ID) }))
		cycle = slices.Concat(cycle[first:], cycle[:first])
		if len(cycles) < maxCycles && !slices.ContainsFunc(cycles, func(known []*book.Row) bool { return slices.Equal(known, cycle) }) {
			cycles = append(cycles, cycle)
		}
	}
	return cycles
}

// preorderTree returns at most limit steps of a walk as a tree in preorder, without the walk's
// start. The branches that lead to an operation come first, and are the last to be cut off by the
// limit.
func preorderTree(steps []Step, limit int) (nodes []*registerv1.Dependency) {
	// Rank the steps by whether they lead to an operation.
	const toOperation, other = 0, 1
	rank := slices.Repeat([]int{other}, len(steps))
	for i, s := range slices.Backward(steps) {
		if rank[i] == toOperation || IsOperation(s.Row) {
			rank[i] = toOperation
			rank[s.From] = toOperation
		}
	}

	// Choose the steps to keep, the lower rank first. A step's parent comes earlier in steps and
	// has no higher rank, so the parent is kept whenever the step is.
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
			node := Brief(steps[i].Row)
			node.Depth = uint32(steps[i].Depth)
			node.Key = steps[i].Key
			nodes = append(nodes, node)
			emit(i)
		}
	}
	emit(0)
	return nodes
}
