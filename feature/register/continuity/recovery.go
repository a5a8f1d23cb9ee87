package continuity

import (
	"cmp"
	"slices"
	"strconv"

	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// recoveryStep is a component's position in the order of recovery. Steps with the same number can
// be done at the same time.
type recoveryStep struct {
	row    *book.Row
	number int
	// cycle lists the components that form a cycle of needs with this one, including this one. It
	// is nil if there is no such cycle.
	cycle []*book.Row
}

// reachableFrom returns the set of the given rows and of all rows that can be reached from them
// through next.
func reachableFrom(rows []*book.Row, next func(*book.Row) []*book.Row) map[*book.Row]bool {
	seen := map[*book.Row]bool{}
	for rows = slices.Clone(rows); len(rows) > 0; rows = rows[1:] {
		if r := rows[0]; !seen[r] {
			seen[r] = true
			rows = append(rows, next(r)...)
		}
	}
	return seen
}

// neededComponents returns the components in use that r directly needs.
func (p *plan) neededComponents(r *book.Row) (needed []*book.Row) {
	for _, target := range p.graph.Needs(r) {
		if target.Table == book.Components && !impact.IsGone(target) {
			needed = append(needed, target)
		}
	}
	return needed
}

// prerequisitesOf returns the components that have to be recovered before r: the components that r
// needs, and the stores of its backups.
func (p *plan) prerequisitesOf(r *book.Row) []*book.Row {
	return append(p.neededComponents(r), p.backupStores[r]...)
}

// findBackupStores fills in p.backupStores. It leaves out a store that cannot be recovered without
// the backed-up machine, so that stores add no cycles.
func (p *plan) findBackupStores() {
	p.backupStores = map[*book.Row][]*book.Row{}
	for _, backup := range p.cached.GetBackups().GetRows() {
		machine := p.book.ComponentOfDevice(backup.GetNode())
		store := p.book.ComponentOfDevice(backup.GetStoreNode())
		isUnknown := machine == nil || store == nil
		if isUnknown || impact.IsGone(store) || !book.MayLink(machine.Customer, store) {
			continue
		}
		if storePrerequisites := reachableFrom([]*book.Row{store}, p.prerequisitesOf); !storePrerequisites[machine] {
			p.backupStores[machine] = append(p.backupStores[machine], store)
		}
	}
}

// recoveryOrder returns the steps of the recovery. Each component comes after its prerequisites,
// and everything in recoverFirst comes before the rest. The steps cover servers, operations,
// components that are critical or have needs, and the prerequisites of all these. A technician's
// machine does not count as a server, even if it is virtual.
func (c *chapter) recoveryOrder() (steps []recoveryStep) {
	numbers := map[*book.Row]int{}
	lastNumber := 0
	var starts []*book.Row
	for _, r := range c.rows[book.Components] {
		isServer := r.Kind() == "server" && r.Facts.GetRole() != trust.RoleTechnician
		needsRecovery := c.critical[r] || isServer || impact.IsOperation(r) || len(r.IDs("needs")) > 0
		if needsRecovery && c.isAtSite(r) {
			starts = append(starts, r)
		}
	}

	// Number the steps in two passes, recoverFirst before the rest. The components of a cycle form
	// one group, and share a number.
	groups := stronglyConnected(starts, c.prerequisitesOf)
	for _, isFirstPass := range []bool{true, false} {
		firstNumber := lastNumber + 1
		for _, group := range groups {
			if c.recoverFirst[group[0]] != isFirstPass {
				continue
			}

			number := firstNumber
			for _, r := range group {
				for _, prerequisite := range c.prerequisitesOf(r) {
					number = max(number, numbers[prerequisite]+1)
				}
			}

			impact.Sort(group)
			for _, r := range group {
				s := recoveryStep{row: r, number: number}
				if len(group) > 1 || slices.Contains(c.neededComponents(r), r) {
					s.cycle = group
				}
				numbers[r] = number
				lastNumber = max(lastNumber, number)
				steps = append(steps, s)
			}
		}
	}

	slices.SortStableFunc(steps, func(a, b recoveryStep) int { return cmp.Compare(a.number, b.number) })
	return steps
}

// isAtSite reports whether a component is at the requested site. A component without a known site,
// such as an operation, counts as being at the site of any row that it needs.
func (c *chapter) isAtSite(r *book.Row) bool {
	if c.site == "" || c.sites[c.siteKey(siteOf(r))] != "" {
		return c.coversSite(siteOf(r))
	}
	return slices.ContainsFunc(impact.Walk(r, c.graph.Needs), func(s impact.Step) bool { return s.Row.Customer == c.customer && c.coversSite(siteOf(s.Row)) })
}

// stronglyConnected returns the strongly connected components of the graph that can be reached from
// starts, as groups of rows. Each group comes after all groups that it leads to (Tarjan, 1972).
func stronglyConnected(starts []*book.Row, next func(*book.Row) []*book.Row) (groups [][]*book.Row) {
	const done = -1
	var stack []*book.Row
	indexInStack := map[*book.Row]int{} // indexInStack holds done for a row that has been put into a group.

	// visit returns the lowest index in stack that r leads to, or done if r is in a group.
	var visit func(*book.Row) int
	visit = func(r *book.Row) (lowest int) {
		if index, seen := indexInStack[r]; seen {
			return index
		}

		ownIndex := len(stack)
		indexInStack[r] = ownIndex
		stack = append(stack, r)
		lowest = ownIndex
		for _, neighbour := range next(r) {
			if index := visit(neighbour); index != done {
				lowest = min(lowest, index)
			}
		}
		if lowest < ownIndex {
			return lowest
		}

		for _, member := range stack[ownIndex:] {
			indexInStack[member] = done
		}
		groups = append(groups, slices.Clone(stack[ownIndex:]))
		stack = stack[:ownIndex]
		return done
	}

	for _, r := range starts {
		visit(r)
	}
	return groups
}

// writeRecovery lists the order of recovery, and adds gaps for cycles and for needs that are
// missing.
func (c *chapter) writeRecovery() {
	addLine := c.addSection("recovery", c.T("Order of recovery", "Reihenfolge des Wiederanlaufs"),
		column{"step", "Step", "Schritt"}, column{"component", "Component", "Komponente"}, column{"critical", "Critical", "Kritisch"},
		column{"where", "Where", "Wo"}, column{"needs", "Needs", "Braucht"}, column{"runbooks", "Runbooks", "Anleitungen"})

	for _, s := range c.steps {
		r := s.row
		critical := c.T("no", "nein")
		where := []string{siteOf(s.row), s.row.Get("location")}
		if c.critical[r] {
			critical = c.T("yes", "ja")
		}
		needs := c.book.DisplayValue(r, "needs")
		if s.cycle != nil {
			needs = withRemarks(needs, c.T("in a cycle", "im Kreis"))
		}
		addLine(strconv.Itoa(s.number), r.Name(), critical, joinNonEmpty(", ", slices.Compact(where)...), needs, joinNames(c.runbooksAbout(r)))

		// A cycle gets one gap, unless a runbook is about one of its components.
		if len(s.cycle) > 0 && s.cycle[0] == r && !slices.ContainsFunc(s.cycle, func(r *book.Row) bool { return len(c.runbooksAbout(r)) > 0 }) {
			c.addGap("cycle", "", r, c.T("These need each other, so none can start first: %s.", "Diese brauchen einander, daher kann keine zuerst starten: %s.", joinNames(s.cycle)),
				c.T("Correct their needs, or write a runbook about one of them that says how to start.", "Korrigieren Sie die Abhängigkeiten, oder beschreiben Sie den Start in einer Anleitung zu einer davon."))
		}
		if len(c.graph.MissingNeeds(r)) > 0 || slices.ContainsFunc(c.book.Linked(r, "needs"), impact.IsGone) {
			c.addGap("missing_need", "", r, c.T("%s needs something that is retired, removed or hidden from you.", "%s braucht etwas, das ausgemustert, entfernt oder für Sie verborgen ist.", r.Name()),
				c.T("Check its needs in the register.", "Prüfen Sie die Abhängigkeiten im Register."))
		}
	}

	if c.site == "" && !slices.ContainsFunc(c.steps, func(s recoveryStep) bool { return c.critical[s.row] }) {
		c.addGap("nothing_critical", "", nil, c.T("No component is marked as critical.", "Keine Komponente ist als kritisch markiert."),
			c.T("Mark the critical operations in the register, and enter what they need.", "Markieren Sie im Register die kritischen Abläufe und was sie brauchen."))
	}
}

// writeUpdates lists the essential jobs of any crisis, and the components' standing deadlines for
// updates. The jobs of a crisis that affects all customers are listed only in the general chapter.
func (c *chapter) writeUpdates() {
	addLine := c.addSection("updates", c.T("Deadlines of essential updates", "Fristen für unverzichtbare Updates"),
		column{"what", "What", "Was"}, column{"deadline", "Deadline", "Frist"}, column{"progress", "Progress", "Stand"})

	for _, crisis := range c.cached.GetCrises().GetCrises() {
		// The general chapter and the provider's chapter both have the customer "". Only the
		// provider's has a title.
		isProviderChapter := c.customer == "" && c.title != ""
		if crisis.GetCustomer() != c.customer || isProviderChapter {
			continue
		}
		for _, job := range crisis.GetEssential() {
			addLine(withRemarks(job.GetTitle(), crisis.GetReason()), c.formatTime(job.GetDeadline()), c.T("done on %d of %d", "auf %d von %d erledigt", job.GetDone(), job.GetTargets()))
			if job.GetDeadline() < c.now.UnixMilli() && job.GetState() != "done" {
				c.addGap("update_late", job.GetTitle(), nil, c.T("The essential update %s is past its deadline, and is not known to be done.",
					"Das unverzichtbare Update %s ist überfällig und nicht als erledigt bekannt.", job.GetTitle()), c.T("Look at the job.", "Sehen Sie sich den Job an."))
			}
		}
	}

	hasDeadline := false
	for _, r := range c.rows[book.Components] {
		if within := r.Get("update_within"); within != "" {
			hasDeadline = true
			if c.isAtSite(r) {
				addLine(r.Name(), c.T("%s after an update is released", "%s nach Erscheinen eines Updates", within), "")
			}
		}
	}

	if !hasDeadline && slices.ContainsFunc(c.steps, func(s recoveryStep) bool { return c.critical[s.row] }) {
		c.addGap("no_update_deadline", "", nil, c.T("No component has a deadline for essential updates.", "Keine Komponente hat eine Frist für unverzichtbare Updates."),
			c.T("Enter one for the critical components in the register.", "Tragen Sie im Register eine für die kritischen Komponenten ein."))
	}
}
