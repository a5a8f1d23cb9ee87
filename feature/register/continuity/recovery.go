package continuity

import (
	"cmp"
	"slices"
	"strconv"

	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// step is a component's place in the order of recovery. Those of one number can be done at once.
type step struct {
	row    *book.Row
	number int
	// cycle has the components that need each other with this one, itself included.
	cycle []*book.Row
}

// reached gives rows and all that they lead to.
func reached(rows []*book.Row, next func(*book.Row) []*book.Row) map[*book.Row]bool {
	all := map[*book.Row]bool{}
	for rows = slices.Clone(rows); len(rows) > 0; rows = rows[1:] {
		if r := rows[0]; !all[r] {
			all[r] = true
			rows = append(rows, next(r)...)
		}
	}
	return all
}

// needs are the components that have to run before r.
func (p *plan) needs(r *book.Row) (out []*book.Row) {
	for _, to := range p.graph.Needs(r) {
		if to.Table == book.Components && !impact.Gone(to) {
			out = append(out, to)
		}
	}
	return out
}

// after are the components that are recovered before r.
func (p *plan) after(r *book.Row) []*book.Row { return append(p.needs(r), p.stores[r]...) }

// findStores leaves out a store that itself has to wait for the machine, so that it adds no cycle.
func (p *plan) findStores() {
	p.stores = map[*book.Row][]*book.Row{}
	for _, b := range p.kept.GetBackups().GetRows() {
		r, store := p.book.OfDevice(b.GetNode()), p.book.OfDevice(b.GetStoreNode())
		if r != nil && store != nil && !impact.Gone(store) && book.MayLink(r.Customer, store) && !reached([]*book.Row{store}, p.after)[r] {
			p.stores[r] = append(p.stores[r], store)
		}
	}
}

// order puts each component after what it needs and after its stores, and all that is critical
// before the rest. It covers servers, operations, what is critical or has needs, and all that comes
// before those. A technician's machine is no server, even if it is a virtual one.
func (c *chapter) order() (steps []step) {
	numbers, last := map[*book.Row]int{}, 0
	var starts []*book.Row
	for _, r := range c.rows[book.Components] {
		server := r.Kind() == "server" && r.Facts.GetRole() != trust.RoleTechnician
		if (c.critical[r] || server || impact.IsOperation(r) || len(r.IDs("needs")) > 0) && c.atSite(r) {
			starts = append(starts, r)
		}
	}
	groups := groupsOf(starts, c.after)
	for _, critical := range []bool{true, false} {
		first := last + 1
		for _, group := range groups {
			if c.first[group[0]] != critical {
				continue
			}
			number := first
			for _, r := range group {
				for _, to := range c.after(r) {
					number = max(number, numbers[to]+1)
				}
			}
			impact.Sort(group)
			for _, r := range group {
				s := step{row: r, number: number}
				if len(group) > 1 || slices.Contains(c.needs(r), r) {
					s.cycle = group
				}
				numbers[r] = number
				last = max(last, number)
				steps = append(steps, s)
			}
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.number, b.number) })
	return steps
}

// atSite tells whether a component is at the site that was asked for. One without a place of its
// own, such as an operation, is wherever something is that it needs.
func (c *chapter) atSite(r *book.Row) bool {
	if c.site == "" || c.sites[c.label(siteOf(r))] != "" {
		return c.covers(siteOf(r))
	}
	return slices.ContainsFunc(impact.Walk(r, c.graph.Needs), func(s impact.Step) bool { return s.Row.Customer == c.customer && c.covers(siteOf(s.Row)) })
}

// groupsOf gives the strongly connected components that can be reached from starts, each after all
// that it leads to (Tarjan, 1972).
func groupsOf(starts []*book.Row, next func(*book.Row) []*book.Row) (groups [][]*book.Row) {
	const done = -1
	var stack []*book.Row
	places := map[*book.Row]int{} // in stack, or done
	var visit func(*book.Row) int
	visit = func(r *book.Row) (lowest int) {
		if place, seen := places[r]; seen {
			return place
		}
		own := len(stack)
		places[r] = own
		stack = append(stack, r)
		lowest = own
		for _, to := range next(r) {
			if place := visit(to); place != done {
				lowest = min(lowest, place)
			}
		}
		if lowest < own {
			return lowest
		}
		for _, member := range stack[own:] {
			places[member] = done
		}
		groups = append(groups, slices.Clone(stack[own:]))
		stack = stack[:own]
		return done
	}
	for _, r := range starts {
		visit(r)
	}
	return groups
}

func (c *chapter) recovery() {
	add := c.section("recovery", c.T("Order of recovery", "Reihenfolge des Wiederanlaufs"),
		column{"step", "Step", "Schritt"}, column{"component", "Component", "Komponente"}, column{"critical", "Critical", "Kritisch"},
		column{"where", "Where", "Wo"}, column{"needs", "Needs", "Braucht"}, column{"runbooks", "Runbooks", "Anleitungen"})
	for _, s := range c.steps {
		r := s.row
		critical := c.T("no", "nein")
		where := []string{siteOf(s.row), s.row.Get("location")}
		if c.critical[r] {
			critical = c.T("yes", "ja")
		}
		needs := c.book.Shown(r, "needs")
		if s.cycle != nil {
			needs = remark(needs, c.T("in a cycle", "im Kreis"))
		}
		add(strconv.Itoa(s.number), r.Name(), critical, join(", ", slices.Compact(where)...), needs, names(c.runbooksAbout(r)))
		if len(s.cycle) > 0 && s.cycle[0] == r && !slices.ContainsFunc(s.cycle, func(r *book.Row) bool { return len(c.runbooksAbout(r)) > 0 }) {
			c.gap("cycle", "", r, c.T("These need each other, so none can start first: %s.", "Diese brauchen einander, daher kann keine zuerst starten: %s.", names(s.cycle)),
				c.T("Correct their needs, or write a runbook about one of them that says how to start.", "Korrigieren Sie die Abhängigkeiten, oder beschreiben Sie den Start in einer Anleitung zu einer davon."))
		}
		if len(c.graph.Missing(r)) > 0 || slices.ContainsFunc(c.book.Linked(r, "needs"), impact.Gone) {
			c.gap("missing_need", "", r, c.T("%s needs something that is retired, removed or hidden from you.", "%s braucht etwas, das ausgemustert, entfernt oder für Sie verborgen ist.", r.Name()),
				c.T("Check its needs in the register.", "Prüfen Sie die Abhängigkeiten im Register."))
		}
	}
	if c.site == "" && !slices.ContainsFunc(c.steps, func(s step) bool { return c.critical[s.row] }) {
		c.gap("nothing_critical", "", nil, c.T("No component is marked as critical.", "Keine Komponente ist als kritisch markiert."),
			c.T("Mark the critical operations in the register, and enter what they need.", "Markieren Sie im Register die kritischen Abläufe und was sie brauchen."))
	}
}

// updates lists the deadlines that components have at all times, and the essential jobs of a crisis.
// The chapter for all has only the jobs of a crisis for everybody.
func (c *chapter) updates() {
	add := c.section("updates", c.T("Deadlines of essential updates", "Fristen für unverzichtbare Updates"),
		column{"what", "What", "Was"}, column{"deadline", "Deadline", "Frist"}, column{"progress", "Progress", "Stand"})
	for _, crisis := range c.kept.GetCrises().GetCrises() {
		if crisis.GetCustomer() != c.customer || c.customer == "" && c.title != "" {
			continue
		}
		for _, job := range crisis.GetEssential() {
			add(remark(job.GetTitle(), crisis.GetReason()), c.time(job.GetDeadline()), c.T("done on %d of %d", "auf %d von %d erledigt", job.GetDone(), job.GetTargets()))
			if job.GetDeadline() < c.now.UnixMilli() && job.GetState() != "done" {
				c.gap("update_late", job.GetTitle(), nil, c.T("The essential update %s is past its deadline, and is not known to be done.",
					"Das unverzichtbare Update %s ist überfällig und nicht als erledigt bekannt.", job.GetTitle()), c.T("Look at the job.", "Sehen Sie sich den Job an."))
			}
		}
	}
	found := false
	for _, r := range c.rows[book.Components] {
		if within := r.Get("update_within"); within != "" {
			found = true
			if c.atSite(r) {
				add(r.Name(), c.T("%s after an update is released", "%s nach Erscheinen eines Updates", within), "")
			}
		}
	}
	if !found && slices.ContainsFunc(c.steps, func(s step) bool { return c.critical[s.row] }) {
		c.gap("no_update_deadline", "", nil, c.T("No component has a deadline for essential updates.", "Keine Komponente hat eine Frist für unverzichtbare Updates."),
			c.T("Enter one for the critical components in the register.", "Tragen Sie im Register eine für die kritischen Komponenten ein."))
	}
}
