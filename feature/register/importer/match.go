package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/feature/register/book"
)

// matchKey identifies a row within its customer, by the folded value word of a field.
type matchKey struct{ customer, field, word string }

// keyFields returns the fields that identify a table's rows, the strongest first. Their values are
// what this package calls the keys of a line or row.
func keyFields(table string) []string {
	switch table {
	case book.Components:
		return []string{"tag", "serial"}
	case book.People, book.Vendors:
		return []string{"email"}
	}
	return nil
}

// keyWord returns the form in which a field's value is matched. It returns "" for a value that
// matches nothing.
func keyWord(field, text string) string {
	if field == "serial" && text != "" {
		return book.SerialKey(text)
	}
	return book.Fold(text)
}

// group is the lines that are about one row.
type group struct {
	lines []*line
	// row is the stored row that the lines are about, or a new row. It is nil until assign is
	// called.
	row *book.Row
	// values are the values of all the lines together, and fields are all that the row is to have.
	values   map[string]string
	fields   book.Fields
	heldBack bool
}

func (g *group) customer() string { return g.lines[0].customer }

func (g *group) isNew() bool { return g.row.Revision == 0 && !g.row.Automatic }

// partition is a union-find structure.
type partition []int

func (p *partition) add() int {
	*p = append(*p, len(*p))
	return len(*p) - 1
}

func (p partition) root(i int) int {
	for ; p[i] != i; i = p[i] {
		p[i] = p[p[i]]
	}
	return i
}

func (p partition) join(a, b int) { p[p.root(b)] = p.root(a) }

// keyIndex has the stored rows by their keys. typed has the rows that somebody has entered or
// imported.
type keyIndex struct {
	typed map[matchKey][]*book.Row
	// automatic rows match only where no typed row does, because a typed row that gets a device's
	// serial number takes the place of the device's automatic row.
	automatic map[matchKey][]*book.Row
}

func (p *planner) indexKeys() keyIndex {
	index := keyIndex{typed: map[matchKey][]*book.Row{}, automatic: map[matchKey][]*book.Row{}}
	fields := keyFields(p.table.Name)
	for r := range p.book.Rows(p.table.Name) {
		for _, field := range fields {
			k := matchKey{r.Customer, field, storedKey(r, field)}
			switch {
			case k.word == "":
			case r.Automatic:
				index.automatic[k] = append(index.automatic[k], r)
			default:
				index.typed[k] = append(index.typed[k], r)
			}
		}
	}
	return index
}

// storedKey returns the keyWord of a stored row's field. A row without a serial number has the one
// that its device reports.
func storedKey(r *book.Row, field string) string {
	word := keyWord(field, r.Get(field))
	if word == "" && field == "serial" {
		return keyWord(field, r.Facts.GetSerial())
	}
	return word
}

// match sorts the lines into groups, and gives each group its row. Lines with keys are matched
// first, so that the other lines are compared with the names that rows will have. A repeated import
// then matches alike.
func (p *planner) match(lines []*line) {
	var keyed, unkeyed []*line
	for _, l := range lines {
		if l.row != nil || l.foreignID != "" || p.hasKey(l.values) {
			keyed = append(keyed, l)
		} else {
			unkeyed = append(unkeyed, l)
		}
	}
	// Groups that are known to be different things are never merged by their name.
	distinct := p.matchKeys(keyed)
	var named, matchedByName []*group
	byName := map[matchKey]*group{}
	for _, l := range unkeyed {
		switch k := nameKey(l.customer, l.values["name"]); {
		case k.word == "" || l.lostKey:
			distinct = append(distinct, &group{lines: []*line{l}, values: l.values})
		case byName[k] == nil:
			byName[k] = &group{lines: []*line{l}}
			named = append(named, byName[k])
		default:
			byName[k].lines = append(byName[k].lines, l)
		}
	}
	for _, g := range named {
		// Contracts have no keys, so a name alone never says that a line is about a stored
		// contract.
		if groups, severalThings := p.splitNamesakes(g.lines); severalThings || p.table.Name == book.Contracts {
			distinct = append(distinct, groups...)
		} else {
			matchedByName = append(matchedByName, groups...)
		}
	}
	p.matchDistinct(distinct)
	p.matchNames(matchedByName)
}

func (p *planner) hasKey(values map[string]string) bool {
	return slices.ContainsFunc(keyFields(p.table.Name), func(field string) bool { return keyWord(field, values[field]) != "" })
}

func nameKey(customer, name string) matchKey { return matchKey{customer, "name", book.Fold(name)} }

// matchKeys groups the lines that share a key or a stored row, directly or through other lines, and
// gives each group its row. It returns the groups that are left to be matched by name.
func (p *planner) matchKeys(lines []*line) (unmatched []*group) {
	if len(lines) == 0 {
		return nil
	}
	index := p.indexKeys()
	fields := keyFields(p.table.Name)
	// The partition has a node for each line, at the line's index, and one for each key and each
	// stored row that the lines reach.
	sets := make(partition, 0, 3*len(lines))
	keyNodes := map[matchKey]int{}
	rowNodes := map[*book.Row]int{}
	var reached []*book.Row
	for range lines {
		sets.add()
	}
	joinRow := func(node int, r *book.Row) {
		if _, ok := rowNodes[r]; !ok {
			rowNodes[r] = sets.add()
			reached = append(reached, r)
		}
		sets.join(node, rowNodes[r])
	}
	joinKey := func(node int, k matchKey) {
		if _, ok := keyNodes[k]; !ok {
			keyNodes[k] = sets.add()
			for _, r := range index.typed[k] {
				joinRow(keyNodes[k], r)
			}
		}
		sets.join(node, keyNodes[k])
	}
	for i, l := range lines {
		chosen := l.row
		if chosen != nil {
			joinRow(i, chosen)
		} else if l.foreignID != "" {
			joinKey(i, matchKey{l.customer, asID, l.foreignID})
		}
		for _, field := range fields {
			k := matchKey{l.customer, field, keyWord(field, l.values[field])}
			if k.word == "" || chosen != nil && storedKey(chosen, field) == k.word { // other rows may have the chosen row's key too
				continue
			}
			joinKey(i, k)
			if chosen == nil && len(index.typed[k]) == 1 {
				chosen = index.typed[k][0]
			}
		}
	}

	var groups []*group
	groupByRoot := map[int]*group{}
	rowsByRoot := map[int][]*book.Row{}
	for _, r := range reached {
		root := sets.root(rowNodes[r])
		rowsByRoot[root] = append(rowsByRoot[root], r)
	}
	for i, l := range lines {
		root := sets.root(i)
		if groupByRoot[root] == nil {
			groupByRoot[root] = &group{}
			groups = append(groups, groupByRoot[root])
		}
		l.setRoot = root
		groupByRoot[root].lines = append(groupByRoot[root].lines, l)
	}
	for _, g := range groups {
		rows := rowsByRoot[g.lines[0].setRoot]
		if len(rows) > 1 {
			p.holdBack(g, "several-rows", "", fmt.Sprintf("it is not clear whether %s or %s is meant", describeRow(rows[0]), describeRow(rows[1])))
			continue
		}
		if merged := p.mergeLines(g); !merged {
			continue
		}
		automatic := index.automatic[matchKey{g.customer(), "serial", keyWord("serial", g.values["serial"])}]
		if len(rows) == 0 && len(automatic) == 1 {
			if _, taken := rowNodes[automatic[0]]; !taken {
				rows = automatic
			}
		}
		switch {
		case len(rows) == 1:
			p.assign(g, rows[0])
		case p.hasKey(g.values) && p.table.Name != book.Vendors: // vendors are often added with a name alone
			p.assign(g, nil)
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
		if field := p.addValues(g.values, l.values); field != "" {
			p.holdBackContradiction(g, field)
			return false
		}
	}
	return true
}

func (p *planner) holdBackContradiction(g *group, field string, others ...*line) {
	p.holdBack(g, "contradiction", p.headingOf(field), "another line is about the same row, with a different "+field, others...)
}

// addValues adds to values the entries of more that it lacks. If the two differ in a field, it adds
// nothing and returns that field's key.
func (p *planner) addValues(values, more map[string]string) (differing string) {
	for _, field := range slices.Concat(keyFields(p.table.Name), slices.Sorted(maps.Keys(more))) {
		if a, b := values[field], more[field]; a != "" && b != "" && a != b && book.Fold(a) != book.Fold(b) {
			return field
		}
	}
	for field, text := range more {
		values[field] = cmp.Or(values[field], text)
	}
	return ""
}

// assign gives a group the row r, or a new row if r is nil, and adds the group to the plan.
func (p *planner) assign(g *group, r *book.Row) {
	if r == nil {
		r = book.NewRow(p.table.Name, g.customer())
	}
	g.row = r
	p.groupOf[r] = g
	p.groups = append(p.groups, g)
}

// valueOf returns the value that a row will have in a field, given the lines that are matched so
// far.
func (p *planner) valueOf(r *book.Row, field string) string {
	if g := p.groupOf[r]; g != nil && !g.heldBack && g.values[field] != "" {
		return g.values[field]
	}
	return r.Get(field)
}

// signature returns a key that is equal for rows and lines which agree in all the columns of the
// file, apart from links within the file. get returns the value of a field.
func (p *planner) signature(customer string, get func(field string) string) matchKey {
	var b strings.Builder
	for _, c := range p.columns {
		if c.key != "" && !p.linksToFile(c.field) {
			b.WriteString(keyWord(c.key, get(c.key)) + "\n")
		}
	}
	if len(p.licenceKeyColumns) > 0 {
		b.WriteString(get("fingerprint"))
	}
	return matchKey{customer: customer, word: book.Fold(get("name")) + "\n" + b.String()}
}

// namesakes returns the rows that have the name of one of the groups, indexed by nameKey and by
// signature. It includes the rows that have a group already only if matchedToo is set.
func (p *planner) namesakes(groups []*group, matchedToo bool) (byName, bySignature map[matchKey][]*book.Row) {
	byName = map[matchKey][]*book.Row{}
	bySignature = map[matchKey][]*book.Row{}
	if len(groups) == 0 {
		return byName, bySignature
	}
	for _, g := range groups {
		byName[nameKey(g.customer(), g.values["name"])] = nil
	}
	for r := range p.rowsAfterImport(p.table.Name) {
		k := nameKey(r.Customer, p.valueOf(r, "name"))
		if others, wanted := byName[k]; wanted && (matchedToo || p.groupOf[r] == nil) {
			s := p.signature(r.Customer, func(field string) string { return p.valueOf(r, field) })
			byName[k] = append(others, r)
			bySignature[s] = append(bySignature[s], r)
		}
	}
	return byName, bySignature
}

func (p *planner) signatureOf(g *group) matchKey {
	return p.signature(g.customer(), func(field string) string { return g.values[field] })
}

// matchDistinct gives rows to groups that are known to be different things, although they may share
// a name. It first pairs groups with rows that have their values already, and then compares their
// traits.
func (p *planner) matchDistinct(groups []*group) {
	if len(groups) == 0 {
		return
	}
	byName, bySignature := p.namesakes(groups, false)
	// pairBy gives each group the first free row under its key, and leaves only the other groups in
	// groups.
	pairBy := func(rows map[matchKey][]*book.Row, keyOf func(*group) matchKey) {
		left := groups[:0]
		for _, g := range groups {
			k := keyOf(g)
			for len(rows[k]) > 0 && g.row == nil {
				candidate := rows[k][0]
				rows[k] = rows[k][1:]
				if p.groupOf[candidate] == nil {
					p.assign(g, candidate)
				}
			}
			if g.row == nil {
				left = append(left, g)
			}
		}
		groups = left
	}
	linkColumns := p.columnsWhere(func(c *column) bool { return p.linksToFile(c.field) && c.example != "" })
	if len(linkColumns) > 0 {
		// Rows may differ only in their links.
		byLinks := map[matchKey][]*book.Row{}
		for s, rows := range bySignature {
			for _, r := range rows {
				k := s
				for _, c := range linkColumns {
					k.field += r.Get(c.key) + "\n"
				}
				byLinks[k] = append(byLinks[k], r)
			}
		}
		pairBy(byLinks, func(g *group) matchKey {
			k := p.signatureOf(g)
			for _, c := range linkColumns {
				stored, _, _ := p.resolveLinks(g.customer(), nil, c.field, g.values[c.key])
				k.field += stored + "\n"
			}
			return k
		})
		// resolveLinks has built these indexes before all lines were matched.
		delete(p.indexes, "")
		delete(p.indexes, p.table.Name)
	}
	pairBy(bySignature, p.signatureOf)
	if len(p.licenceKeyColumns) > 0 { // rows that were typed, or imported without their keys, have no fingerprint
		pairBy(bySignature, func(g *group) matchKey {
			k := p.signatureOf(g)
			k.word = strings.TrimSuffix(k.word, g.values["fingerprint"])
			return k
		})
	}
	var names []matchKey
	unpaired := map[matchKey][]*group{}
	for _, g := range groups {
		k := nameKey(g.customer(), g.values["name"])
		if k.word == "" || len(byName[k]) == 0 {
			p.assign(g, nil)
			continue
		}
		if unpaired[k] == nil {
			names = append(names, k)
		}
		unpaired[k] = append(unpaired[k], g)
	}
	compare := comparison{
		keys: p.traitKeys(), isContracts: p.table.Name == book.Contracts,
		startIsPurchase: hasAny(splitWords(p.headingOf("start")), "purchase purchased bought kaufdatum kauf gekauft"),
	}
	for _, k := range names {
		p.matchByTraits(compare, unpaired[k], byName[k])
	}
}

// matchNames gives each group the only row of its name or, among several such rows, the only one
// that has the group's values. A group whose name no row has gets a new row.
func (p *planner) matchNames(groups []*group) {
	byName, bySignature := p.namesakes(groups, true)
	for _, g := range groups {
		rows := byName[nameKey(g.customer(), g.values["name"])]
		if len(rows) == 0 {
			p.assign(g, nil)
			continue
		}
		if len(rows) > 1 {
			rows = bySignature[p.signatureOf(g)]
		}
		if len(rows) != 1 {
			p.holdBackNamesake(g)
			continue
		}
		other := p.groupOf[rows[0]]
		if other == nil {
			p.assign(g, rows[0])
			continue
		}
		// The row has a group already, which takes these lines unless they contradict it.
		differing := p.addValues(other.values, g.values)
		if differing != "" {
			p.holdBackContradiction(g, differing, other.lines...)
		} else {
			other.lines = append(other.lines, g.lines...)
		}
	}
}

func (p *planner) holdBackNamesake(g *group) {
	p.holdBack(g, "several-names", p.headingOf("name"), "several rows have this name, and the line has no ID, asset tag, serial number or e-mail address to choose one by; add one")
}
