package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/feature/register/book"
)

// matchKey is a map key for finding a customer's rows by the value of one field. The value is
// folded (see book.Fold).
type matchKey struct{ customer, field, value string }

// identifierFields returns the fields whose values identify a row of the table, the most reliable
// first. This package calls their values identifiers, as distinct from the row's ID.
func identifierFields(table string) []string {
	switch table {
	case book.Components:
		return []string{"tag", "serial"}
	case book.People, book.Vendors:
		return []string{"email"}
	}
	return nil
}

// foldValue returns the form in which a field's value is compared. It returns "" for a value that
// must match nothing, such as a placeholder for a serial number.
func foldValue(field, text string) string {
	if field == "serial" && text != "" {
		return book.SerialKey(text)
	}
	return book.Fold(text)
}

// group is a set of lines that describe the same row.
type group struct {
	lines []*line
	// row is the stored row that the lines describe, or a new row. It is nil until assignRow is
	// called.
	row *book.Row
	// values holds the merged values of all the lines. fields holds all the fields that the row
	// will have after the import.
	values   map[string]string
	fields   book.Fields
	heldBack bool
}

func (g *group) customer() string { return g.lines[0].customer }

func (g *group) isNew() bool { return g.row.Revision == 0 && !g.row.Automatic }

// unionFind keeps disjoint sets of nodes. A node is an index, and the element at that index is the
// node's parent. The root of a set is its own parent.
type unionFind []int

func (u *unionFind) addNode() int {
	*u = append(*u, len(*u))
	return len(*u) - 1
}

func (u unionFind) findRoot(i int) int {
	for ; u[i] != i; i = u[i] {
		u[i] = u[u[i]]
	}
	return i
}

func (u unionFind) joinSets(a, b int) { u[u.findRoot(b)] = u.findRoot(a) }

// identifierIndex finds stored rows by their identifiers.
type identifierIndex struct {
	// manual holds the rows that somebody has entered or imported.
	manual map[matchKey][]*book.Row
	// automatic holds the rows that warren derives from devices. They match only if no manual row
	// does, because a manual row with a device's serial number replaces the device's automatic row.
	automatic map[matchKey][]*book.Row
}

func (p *planner) indexByIdentifier() identifierIndex {
	index := identifierIndex{manual: map[matchKey][]*book.Row{}, automatic: map[matchKey][]*book.Row{}}
	fields := identifierFields(p.table.Name)
	for r := range p.book.Rows(p.table.Name) {
		for _, field := range fields {
			k := matchKey{r.Customer, field, storedIdentifier(r, field)}
			switch {
			case k.value == "":
			case r.Automatic:
				index.automatic[k] = append(index.automatic[k], r)
			default:
				index.manual[k] = append(index.manual[k], r)
			}
		}
	}
	return index
}

// storedIdentifier returns the folded value of a stored row's field. If the row has no serial
// number, the serial number that its device reports is used.
func storedIdentifier(r *book.Row, field string) string {
	folded := foldValue(field, r.Get(field))
	if folded == "" && field == "serial" {
		return foldValue(field, r.Facts.GetSerial())
	}
	return folded
}

// matchLines sorts the lines into groups, and gives each group its row. Lines with an ID or an
// identifier are matched first, so that the other lines are compared with the names that rows will
// have after the import. That makes a repeated import match the same rows.
func (p *planner) matchLines(lines []*line) {
	var identified, unidentified []*line
	for _, l := range lines {
		if l.rowByID != nil || l.foreignID != "" || p.hasIdentifier(l.values) {
			identified = append(identified, l)
		} else {
			unidentified = append(unidentified, l)
		}
	}

	// distinct collects the groups that are known to be different things. They are never merged,
	// even if they have the same name.
	distinct := p.matchByIdentifiers(identified)

	// Group the remaining lines by name.
	var nameGroups, toMatchByName []*group
	byName := map[matchKey]*group{}
	for _, l := range unidentified {
		switch k := nameKey(l.customer, l.values["name"]); {
		case k.value == "" || l.hasDamagedIdentifier:
			distinct = append(distinct, &group{lines: []*line{l}, values: l.values})
		case byName[k] == nil:
			byName[k] = &group{lines: []*line{l}}
			nameGroups = append(nameGroups, byName[k])
		default:
			byName[k].lines = append(byName[k].lines, l)
		}
	}

	for _, g := range nameGroups {
		// Contracts have no identifiers, so the name alone never proves that a line describes a
		// stored contract.
		if groups, isSeveralThings := p.splitNamesakes(g.lines); isSeveralThings || p.table.Name == book.Contracts {
			distinct = append(distinct, groups...)
		} else {
			toMatchByName = append(toMatchByName, groups...)
		}
	}

	p.matchDistinct(distinct)
	p.matchByName(toMatchByName)
}

func (p *planner) hasIdentifier(values map[string]string) bool {
	return slices.ContainsFunc(identifierFields(p.table.Name), func(field string) bool { return foldValue(field, values[field]) != "" })
}

func nameKey(customer, name string) matchKey { return matchKey{customer, "name", book.Fold(name)} }

// matchByIdentifiers groups the lines that share an identifier or a stored row, directly or through
// other lines, and gives each group its row. It returns the groups that still have to be matched by
// name.
func (p *planner) matchByIdentifiers(lines []*line) (unmatched []*group) {
	if len(lines) == 0 {
		return nil
	}

	index := p.indexByIdentifier()
	fields := identifierFields(p.table.Name)
	// sets has a node for each line, at the line's index. It gains a node for each identifier and
	// each stored row that the lines lead to.
	sets := make(unionFind, 0, 3*len(lines))
	identifierNodes := map[matchKey]int{}
	rowNodes := map[*book.Row]int{}
	var reachedRows []*book.Row
	for range lines {
		sets.addNode()
	}

	joinRow := func(node int, r *book.Row) {
		if _, ok := rowNodes[r]; !ok {
			rowNodes[r] = sets.addNode()
			reachedRows = append(reachedRows, r)
		}
		sets.joinSets(node, rowNodes[r])
	}
	joinIdentifier := func(node int, k matchKey) {
		if _, ok := identifierNodes[k]; !ok {
			identifierNodes[k] = sets.addNode()
			for _, r := range index.manual[k] {
				joinRow(identifierNodes[k], r)
			}
		}
		sets.joinSets(node, identifierNodes[k])
	}

	// Join each line with its identifiers, and through them with the stored rows.
	for i, l := range lines {
		matchedRow := l.rowByID
		if matchedRow != nil {
			joinRow(i, matchedRow)
		} else if l.foreignID != "" {
			joinIdentifier(i, matchKey{l.customer, targetID, l.foreignID})
		}
		for _, field := range fields {
			k := matchKey{l.customer, field, foldValue(field, l.values[field])}
			// Skip an identifier that the matched row already has, because other rows may have it
			// too.
			if k.value == "" || matchedRow != nil && storedIdentifier(matchedRow, field) == k.value {
				continue
			}
			joinIdentifier(i, k)
			if matchedRow == nil && len(index.manual[k]) == 1 {
				matchedRow = index.manual[k][0]
			}
		}
	}

	// Make one group of the lines in each set.
	var groups []*group
	groupByRoot := map[int]*group{}
	rowsByRoot := map[int][]*book.Row{}
	for _, r := range reachedRows {
		root := sets.findRoot(rowNodes[r])
		rowsByRoot[root] = append(rowsByRoot[root], r)
	}
	for i, l := range lines {
		root := sets.findRoot(i)
		if groupByRoot[root] == nil {
			groupByRoot[root] = &group{}
			groups = append(groups, groupByRoot[root])
		}
		l.setRoot = root
		groupByRoot[root].lines = append(groupByRoot[root].lines, l)
	}

	// Give each group the stored row in its set, or else an automatic row or a new row.
	for _, g := range groups {
		rows := rowsByRoot[g.lines[0].setRoot]
		if len(rows) > 1 {
			p.holdBackGroup(g, "several-rows", "", fmt.Sprintf("it is not clear whether %s or %s is meant", describeRow(rows[0]), describeRow(rows[1])))
			continue
		}
		if merged := p.mergeLines(g); !merged {
			continue
		}

		automatic := index.automatic[matchKey{g.customer(), "serial", foldValue("serial", g.values["serial"])}]
		if len(rows) == 0 && len(automatic) == 1 {
			if _, taken := rowNodes[automatic[0]]; !taken {
				rows = automatic
			}
		}

		switch {
		case len(rows) == 1:
			p.assignRow(g, rows[0])
		case p.hasIdentifier(g.values) && p.table.Name != book.Vendors:
			// Vendors are excluded because a stored vendor often has only a name. They go on to be
			// matched by name.
			p.assignRow(g, nil)
		default:
			unmatched = append(unmatched, g)
		}
	}
	return unmatched
}

func describeRow(r *book.Row) string { return fmt.Sprintf("%.60q (%s)", r.Name(), r.ID) }

// mergeLines sets a group's values from its lines. If the lines contradict each other, it holds the
// group back and returns false.
func (p *planner) mergeLines(g *group) bool {
	g.values = g.lines[0].values
	if len(g.lines) > 1 {
		g.values = maps.Clone(g.values)
	}

	for _, l := range g.lines[1:] {
		if field := p.mergeValues(g.values, l.values); field != "" {
			p.holdBackContradiction(g, field)
			return false
		}
	}
	return true
}

func (p *planner) holdBackContradiction(g *group, field string, others ...*line) {
	p.holdBackGroup(g, "contradiction", p.headingOf(field), "another line is about the same row, with a different "+field, others...)
}

// mergeValues copies into values the entries of additions that values lacks. If the two maps have
// different values for a field, it copies nothing and returns that field's key.
func (p *planner) mergeValues(values, additions map[string]string) (conflictingField string) {
	for _, field := range slices.Concat(identifierFields(p.table.Name), slices.Sorted(maps.Keys(additions))) {
		if a, b := values[field], additions[field]; a != "" && b != "" && a != b && book.Fold(a) != book.Fold(b) {
			return field
		}
	}

	for field, text := range additions {
		values[field] = cmp.Or(values[field], text)
	}
	return ""
}

// assignRow gives a group the row r, or a new row if r is nil, and adds the group to the plan.
func (p *planner) assignRow(g *group, r *book.Row) {
	if r == nil {
		r = book.NewRow(p.table.Name, g.customer())
	}
	g.row = r
	p.groupByRow[r] = g
	p.groups = append(p.groups, g)
}

// valueAfterImport returns the value that a row's field will have, given the lines that have been
// matched so far.
func (p *planner) valueAfterImport(r *book.Row, field string) string {
	if g := p.groupByRow[r]; g != nil && !g.heldBack && g.values[field] != "" {
		return g.values[field]
	}
	return r.Get(field)
}

// makeSignature returns the signature of a row or a group. Two signatures are equal if the values
// agree in all the file's columns, ignoring links that may refer to other lines. getValue returns
// the value of a field.
func (p *planner) makeSignature(customer string, getValue func(field string) string) matchKey {
	var b strings.Builder
	for _, c := range p.columns {
		if c.fieldKey != "" && !p.mayLinkWithinFile(c.field) {
			b.WriteString(foldValue(c.fieldKey, getValue(c.fieldKey)) + "\n")
		}
	}
	if len(p.licenceKeyColumns) > 0 {
		b.WriteString(getValue("fingerprint"))
	}
	return matchKey{customer: customer, value: book.Fold(getValue("name")) + "\n" + b.String()}
}

// indexNamesakes returns the rows that have the same name as one of the groups, indexed by nameKey
// and by signature. Rows that already belong to a group are left out unless includeMatched is set.
func (p *planner) indexNamesakes(groups []*group, includeMatched bool) (byName, bySignature map[matchKey][]*book.Row) {
	byName = map[matchKey][]*book.Row{}
	bySignature = map[matchKey][]*book.Row{}
	if len(groups) == 0 {
		return byName, bySignature
	}

	for _, g := range groups {
		byName[nameKey(g.customer(), g.values["name"])] = nil
	}
	for r := range p.rowsAfterImport(p.table.Name) {
		k := nameKey(r.Customer, p.valueAfterImport(r, "name"))
		if others, isNamesake := byName[k]; isNamesake && (includeMatched || p.groupByRow[r] == nil) {
			signature := p.makeSignature(r.Customer, func(field string) string { return p.valueAfterImport(r, field) })
			byName[k] = append(others, r)
			bySignature[signature] = append(bySignature[signature], r)
		}
	}
	return byName, bySignature
}

func (p *planner) signatureOf(g *group) matchKey {
	return p.makeSignature(g.customer(), func(field string) string { return g.values[field] })
}

// matchDistinct gives a row to each of the groups, which are known to be different things although
// they may share a name. It first pairs groups with rows that already have the same values, and
// leaves the rest to matchByTraits.
func (p *planner) matchDistinct(groups []*group) {
	if len(groups) == 0 {
		return
	}

	byName, bySignature := p.indexNamesakes(groups, false)
	// pairBy assigns to each group the first unmatched row under the group's key. It removes the
	// paired groups from groups.
	pairBy := func(rows map[matchKey][]*book.Row, keyOf func(*group) matchKey) {
		remaining := groups[:0]
		for _, g := range groups {
			k := keyOf(g)
			for len(rows[k]) > 0 && g.row == nil {
				candidate := rows[k][0]
				rows[k] = rows[k][1:]
				if p.groupByRow[candidate] == nil {
					p.assignRow(g, candidate)
				}
			}
			if g.row == nil {
				remaining = append(remaining, g)
			}
		}
		groups = remaining
	}

	linkColumns := p.columnsWhere(func(c *column) bool { return p.mayLinkWithinFile(c.field) && c.firstValue != "" })
	if len(linkColumns) > 0 {
		// Rows may differ only in their links, so first pair by signature and links together.
		byLinks := map[matchKey][]*book.Row{}
		for signature, rows := range bySignature {
			for _, r := range rows {
				k := signature
				for _, c := range linkColumns {
					k.field += r.Get(c.fieldKey) + "\n"
				}
				byLinks[k] = append(byLinks[k], r)
			}
		}

		pairBy(byLinks, func(g *group) matchKey {
			k := p.signatureOf(g)
			for _, c := range linkColumns {
				stored, _, _ := p.resolveLinks(g.customer(), nil, c.field, g.values[c.fieldKey])
				k.field += stored + "\n"
			}
			return k
		})
		// resolveLinks has cached these indexes before all lines were matched, so they are stale.
		delete(p.linkIndexes, "")
		delete(p.linkIndexes, p.table.Name)
	}

	pairBy(bySignature, p.signatureOf)
	// Try again without the fingerprint, which a row lacks if it was entered by hand or imported
	// without its licence key.
	if len(p.licenceKeyColumns) > 0 {
		pairBy(bySignature, func(g *group) matchKey {
			k := p.signatureOf(g)
			k.value = strings.TrimSuffix(k.value, g.values["fingerprint"])
			return k
		})
	}

	// Give a group a new row if no stored row has its name. Collect the other groups by name.
	var names []matchKey
	unpaired := map[matchKey][]*group{}
	for _, g := range groups {
		k := nameKey(g.customer(), g.values["name"])
		if k.value == "" || len(byName[k]) == 0 {
			p.assignRow(g, nil)
			continue
		}
		if unpaired[k] == nil {
			names = append(names, k)
		}
		unpaired[k] = append(unpaired[k], g)
	}

	comparer := traitComparer{
		keys: p.traitKeys(), isContracts: p.table.Name == book.Contracts,
		startIsPurchase: hasAnyWord(splitWords(p.headingOf("start")), "purchase purchased bought kaufdatum kauf gekauft"),
	}
	for _, k := range names {
		p.matchByTraits(comparer, unpaired[k], byName[k])
	}
}

// matchByName gives each group the row that has its name. If several rows have that name, exactly
// one of them must have the group's values, or the group is held back. If no row has the name, the
// group gets a new row.
func (p *planner) matchByName(groups []*group) {
	byName, bySignature := p.indexNamesakes(groups, true)
	for _, g := range groups {
		rows := byName[nameKey(g.customer(), g.values["name"])]
		if len(rows) == 0 {
			p.assignRow(g, nil)
			continue
		}

		if len(rows) > 1 {
			rows = bySignature[p.signatureOf(g)]
		}
		if len(rows) != 1 {
			p.holdBackNamesake(g)
			continue
		}

		other := p.groupByRow[rows[0]]
		if other == nil {
			p.assignRow(g, rows[0])
			continue
		}

		// The row already has a group. Add these lines to that group unless they contradict it.
		conflictingField := p.mergeValues(other.values, g.values)
		if conflictingField != "" {
			p.holdBackContradiction(g, conflictingField, other.lines...)
		} else {
			other.lines = append(other.lines, g.lines...)
		}
	}
}

func (p *planner) holdBackNamesake(g *group) {
	p.holdBackGroup(g, "several-names", p.headingOf("name"), "several rows have this name, and the line has no ID, asset tag, serial number or e-mail address to choose one by; add one")
}
