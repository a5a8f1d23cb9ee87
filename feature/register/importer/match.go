package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/feature/register/book"
)

// key is something that identifies a row within its customer.
type key struct{ customer, field, word string }

// keyFields identify a table's rows, the strongest first.
func keyFields(table string) []string {
	switch table {
	case book.Components:
		return []string{"tag", "serial"}
	case book.People, book.Vendors:
		return []string{"email"}
	}
	return nil
}

// keyWord is what a value is matched by. It is empty for one that matches nothing.
func keyWord(field, text string) string {
	if field == "serial" && text != "" {
		return book.SerialKey(text)
	}
	return book.Fold(text)
}

// group is the lines that are about one row.
type group struct {
	lines []*line
	// row is the stored one, or a new one.
	row *book.Row
	// values are those of all its lines, and fields what the row is to have.
	values map[string]string
	fields book.Fields
	held   bool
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

// keyIndex has the stored rows by their keys.
type keyIndex struct {
	typed map[key][]*book.Row
	// automatic rows match only where no typed row does: a typed row that gets a device's serial
	// number takes the place of its automatic one.
	automatic map[key][]*book.Row
}

func (p *planner) indexKeys() keyIndex {
	x, fields := keyIndex{map[key][]*book.Row{}, map[key][]*book.Row{}}, keyFields(p.table.Name)
	for r := range p.book.Rows(p.table.Name) {
		for _, field := range fields {
			k := key{r.Customer, field, storedKey(r, field)}
			switch {
			case k.word == "":
			case r.Automatic:
				x.automatic[k] = append(x.automatic[k], r)
			default:
				x.typed[k] = append(x.typed[k], r)
			}
		}
	}
	return x
}

func storedKey(r *book.Row, field string) string {
	word := keyWord(field, r.Get(field))
	if word == "" && field == "serial" {
		return keyWord(field, r.Facts.GetSerial())
	}
	return word
}

// match sorts the lines into groups, and gives each its row. Lines with keys come first, so
// that the others see the names that rows will have, as a repeated import does.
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
	var named, plain []*group
	byName := map[key]*group{}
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
		// Contracts have no keys, so a name alone never says that a line is about a stored one.
		if groups, apart := p.split(g.lines); apart || p.table.Name == book.Contracts {
			distinct = append(distinct, groups...)
		} else {
			plain = append(plain, groups...)
		}
	}
	p.matchDistinct(distinct)
	p.matchNames(plain)
}

func (p *planner) hasKey(values map[string]string) bool {
	return slices.ContainsFunc(keyFields(p.table.Name), func(field string) bool { return keyWord(field, values[field]) != "" })
}

func nameKey(customer, name string) key { return key{customer, "name", book.Fold(name)} }

// matchKeys groups the lines that share a key or a stored row, also through other lines. It
// returns the groups that are left to be matched by name.
func (p *planner) matchKeys(lines []*line) (unmatched []*group) {
	if len(lines) == 0 {
		return nil
	}
	index, fields := p.indexKeys(), keyFields(p.table.Name)
	sets := make(partition, 0, 3*len(lines))
	keyNodes := map[key]int{}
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
	joinKey := func(node int, k key) {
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
			joinKey(i, key{l.customer, asID, l.foreignID})
		}
		for _, field := range fields {
			k := key{l.customer, field, keyWord(field, l.values[field])}
			if k.word == "" || chosen != nil && storedKey(chosen, field) == k.word { // other rows may have it too
				continue
			}
			joinKey(i, k)
			if chosen == nil && len(index.typed[k]) == 1 {
				chosen = index.typed[k][0]
			}
		}
	}

	var groups []*group
	byRoot, stored := map[int]*group{}, map[int][]*book.Row{}
	for _, r := range reached {
		root := sets.root(rowNodes[r])
		stored[root] = append(stored[root], r)
	}
	for i, l := range lines {
		root := sets.root(i)
		if byRoot[root] == nil {
			byRoot[root] = &group{}
			groups = append(groups, byRoot[root])
		}
		l.set = root
		byRoot[root].lines = append(byRoot[root].lines, l)
	}
	for _, g := range groups {
		rows := stored[g.lines[0].set]
		if len(rows) > 1 {
			p.hold(g, "several-rows", "", fmt.Sprintf("it is not clear whether %s or %s is meant", describe(rows[0]), describe(rows[1])))
			continue
		}
		if !p.merge(g) {
			continue
		}
		if devices := index.automatic[key{g.customer(), "serial", keyWord("serial", g.values["serial"])}]; len(rows) == 0 && len(devices) == 1 {
			if _, taken := rowNodes[devices[0]]; !taken {
				rows = devices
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

func describe(r *book.Row) string { return fmt.Sprintf("%.60q (%s)", r.Name(), r.ID) }

// merge gives a group the values of its lines, or holds it back where they contradict each other.
func (p *planner) merge(g *group) bool {
	g.values = g.lines[0].values
	if len(g.lines) > 1 {
		g.values = maps.Clone(g.values)
	}
	for _, l := range g.lines[1:] {
		if field := p.absorb(g.values, l.values); field != "" {
			p.contradict(g, field)
			return false
		}
	}
	return true
}

func (p *planner) contradict(g *group, field string, others ...*line) {
	p.hold(g, "contradiction", p.headingOf(field), "another line is about the same row, with a different "+field, others...)
}

// absorb adds to values those that it lacks. Where a field differs, it adds none and returns that.
func (p *planner) absorb(values, more map[string]string) (differing string) {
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

// assign gives a group its row, which is new for nil.
func (p *planner) assign(g *group, r *book.Row) {
	if r == nil {
		r = book.NewRow(p.table.Name, g.customer())
	}
	g.row, p.groupOf[r] = r, g
	p.groups = append(p.groups, g)
}

// valueOf is what a row will have in a field, as far as the lines are matched.
func (p *planner) valueOf(r *book.Row, field string) string {
	if g := p.groupOf[r]; g != nil && !g.held && g.values[field] != "" {
		return g.values[field]
	}
	return r.Get(field)
}

// signature is equal for rows and lines that agree in all the columns of the file.
func (p *planner) signature(customer string, get func(field string) string) key {
	var b strings.Builder
	for _, c := range p.columns {
		if c.key != "" && !p.linksToFile(c.field) {
			b.WriteString(keyWord(c.key, get(c.key)) + "\n")
		}
	}
	if len(p.licenceKeys) > 0 {
		b.WriteString(get("fingerprint"))
	}
	return key{customer: customer, word: book.Fold(get("name")) + "\n" + b.String()}
}

// namesakes are the rows that have the names of some groups, by name and by signature.
func (p *planner) namesakes(groups []*group, matchedToo bool) (named, alike map[key][]*book.Row) {
	named, alike = map[key][]*book.Row{}, map[key][]*book.Row{}
	if len(groups) == 0 {
		return named, alike
	}
	for _, g := range groups {
		named[nameKey(g.customer(), g.values["name"])] = nil
	}
	for r := range p.rowsAfter(p.table.Name) {
		k := nameKey(r.Customer, p.valueOf(r, "name"))
		if others, wanted := named[k]; wanted && (matchedToo || p.groupOf[r] == nil) {
			s := p.signature(r.Customer, func(field string) string { return p.valueOf(r, field) })
			named[k] = append(others, r)
			alike[s] = append(alike[s], r)
		}
	}
	return named, alike
}

func (p *planner) signatureOf(g *group) key {
	return p.signature(g.customer(), func(field string) string { return g.values[field] })
}

// matchDistinct pairs groups with rows of their names: first with those that have their values
// already, and then by what tells rows apart.
func (p *planner) matchDistinct(groups []*group) {
	if len(groups) == 0 {
		return
	}
	named, alike := p.namesakes(groups, false)
	pair := func(rows map[key][]*book.Row, by func(*group) key) {
		groups = slices.DeleteFunc(groups, func(g *group) bool {
			for k := by(g); len(rows[k]) > 0 && g.row == nil; rows[k] = rows[k][1:] {
				if p.groupOf[rows[k][0]] == nil {
					p.assign(g, rows[k][0])
				}
			}
			return g.row != nil
		})
	}
	if within := slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return !p.linksToFile(c.field) || c.example == "" }); len(within) > 0 {
		// Rows may differ only in their links.
		linked := map[key][]*book.Row{}
		for s, rows := range alike {
			for _, r := range rows {
				k := s
				for _, c := range within {
					k.field += r.Get(c.key) + "\n"
				}
				linked[k] = append(linked[k], r)
			}
		}
		pair(linked, func(g *group) key {
			k := p.signatureOf(g)
			for _, c := range within {
				stored, _, _ := p.resolve(g.customer(), nil, c.field, g.values[c.key])
				k.field += stored + "\n"
			}
			return k
		})
		delete(p.indexes, "")
		delete(p.indexes, p.table.Name)
	}
	pair(alike, p.signatureOf)
	if len(p.licenceKeys) > 0 { // rows that were typed, or imported without their keys
		pair(alike, func(g *group) key {
			k := p.signatureOf(g)
			k.word = strings.TrimSuffix(k.word, g.values["fingerprint"])
			return k
		})
	}
	var names []key
	left := map[key][]*group{}
	for _, g := range groups {
		k := nameKey(g.customer(), g.values["name"])
		if k.word == "" || len(named[k]) == 0 {
			p.assign(g, nil)
			continue
		}
		if left[k] == nil {
			names = append(names, k)
		}
		left[k] = append(left[k], g)
	}
	c := comparison{
		keys: p.traitKeys(), contracts: p.table.Name == book.Contracts,
		purchases: hasAny(words(p.headingOf("start")), "purchase purchased bought kaufdatum kauf gekauft"),
	}
	for _, k := range names {
		p.matchByTraits(c, left[k], named[k])
	}
}

// matchNames gives each group the only row of its name, or the only one of them with its values.
func (p *planner) matchNames(groups []*group) {
	named, alike := p.namesakes(groups, true)
	for _, g := range groups {
		rows := named[nameKey(g.customer(), g.values["name"])]
		if len(rows) == 0 {
			p.assign(g, nil)
			continue
		}
		if len(rows) > 1 {
			rows = alike[p.signatureOf(g)]
		}
		if len(rows) != 1 {
			p.holdNamesake(g)
		} else if other := p.groupOf[rows[0]]; other == nil {
			p.assign(g, rows[0])
		} else if field := p.absorb(other.values, g.values); field != "" {
			p.contradict(g, field, other.lines...)
		} else {
			other.lines = append(other.lines, g.lines...)
		}
	}
}

func (p *planner) holdNamesake(g *group) {
	p.hold(g, "several-names", p.headingOf("name"), "several rows have this name, and the line has no ID, asset tag, serial number or e-mail address to choose one by; add one")
}
