package importer

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// linkIndex has the rows that links may lead to. The field of each matchKey is "id" for a foreign
// ID, "key" for one of keyFields, or "name".
type linkIndex map[matchKey][]*book.Row

// linksToFile reports whether a field may link to a row that the same import writes.
func (p *planner) linksToFile(f book.Field) bool {
	return f.IsLink() && (f.To == "" || f.To == p.table.Name)
}

// rowsAfterImport returns the rows of a table, or of all tables, together with the rows that the
// import adds.
func (p *planner) rowsAfterImport(table string) iter.Seq[*book.Row] {
	return func(yield func(*book.Row) bool) {
		for r := range p.book.Rows(table) {
			if !yield(r) {
				return
			}
		}
		for _, g := range p.groups {
			isAdded := g.isNew() && !g.heldBack
			if isAdded && (table == "" || table == p.table.Name) && !yield(g.row) {
				return
			}
		}
		for _, r := range p.addedVendors {
			if table == "" && !yield(r) {
				return
			}
		}
	}
}

// linkIndexOf returns the index of a table, or of all tables for "". It builds the index on first
// use, from the rows as they are matched by then.
func (p *planner) linkIndexOf(table string) linkIndex {
	if index := p.indexes[table]; index != nil {
		return index
	}
	index := linkIndex{}
	add := func(r *book.Row, by, text string) {
		k := matchKey{r.Customer, by, book.Fold(text)}
		justAdded := len(index[k]) > 0 && index[k][len(index[k])-1] == r
		if k.word != "" && !justAdded {
			index[k] = append(index[k], r)
		}
	}
	for r := range p.rowsAfterImport(table) {
		for _, field := range keyFields(r.Table) {
			add(r, "key", p.valueOf(r, field))
		}
		add(r, "name", p.valueOf(r, "name"))
		add(r, "name", r.Facts.GetName())
		if g := p.groupOf[r]; g != nil {
			for _, l := range g.lines {
				add(r, "id", l.foreignID)
			}
		}
	}
	p.indexes[table] = index
	return index
}

// findTargets returns the rows that a word names as the target of the link field f, in a row of a
// customer. It searches as book.FindLink does, but includes the rows that the import adds.
func (p *planner) findTargets(customer string, f book.Field, word string) []*book.Row {
	if id, ok := book.ParseID(word); ok {
		if r := p.book.Row(id); r != nil && book.MayLink(customer, r) && (f.To == "" || f.To == r.Table) {
			return []*book.Row{r}
		}
	}
	index := p.linkIndexOf(f.To)
	spellings := []string{book.Fold(word), book.Fold(emailAddress(word))}
	if last, first, found := strings.Cut(word, ","); found && f.To == book.People {
		spellings = append(spellings, book.Fold(first+last))
	}
	owners := []string{customer, ""}
	if f.To == book.Vendors { // a customer gets its own vendors, which its technicians can read
		owners = owners[:1]
	}
	for _, owner := range owners {
		for _, spelling := range spellings {
			for _, by := range []string{"id", "key", "name"} {
				if rows := index[matchKey{owner, by, spelling}]; len(rows) > 0 {
					return rows
				}
			}
		}
	}
	return nil
}

// resolveLinks returns the stored form of a cell with links, or the code and the error of its
// problem. from is the row that gets the links, and may be nil. Where several rows have a name, the
// one that from links to already is meant.
func (p *planner) resolveLinks(customer string, from *book.Row, f book.Field, text string) (stored, code string, _ error) {
	if from != nil && text == p.book.Shown(from, f.Key) {
		return from.Get(f.Key), "", nil
	}
	links := sheet.SplitLinks(text)
	if len(p.findTargets(customer, f, text)) > 0 || f.Type == book.Link && len(links) != 1 {
		links = []sheet.Link{{Name: text}}
	} else if f.Type == book.Links && len(links) == 1 && links[0].ID == "" {
		links = nil
		for _, name := range splitNames(text) {
			links = append(links, sheet.SplitLinks(name)...)
		}
	}
	var ids, linkedBefore []book.ID
	if from != nil {
		for _, r := range p.book.Linked(from, f.Key) {
			linkedBefore = append(linkedBefore, r.ID)
		}
	}
	for _, link := range links {
		name := link.Name
		rows := p.findTargets(customer, f, link.ID)
		if len(rows) == 0 {
			rows = p.findTargets(customer, f, name)
		}
		if len(rows) > 1 && len(linkedBefore) > 0 {
			if linked := slices.DeleteFunc(slices.Clone(rows), func(r *book.Row) bool { return !slices.Contains(linkedBefore, r.ID) }); len(linked) > 0 {
				rows = linked
			}
		}
		switch id, isID := book.ParseID(name); {
		case len(rows) == 0 && isID && from != nil && slices.Contains(from.IDs(f.Key), id): // a link to a removed or hidden row, which keepLinks keeps
		case len(rows) == 0:
			return "", "unknown", fmt.Errorf("there is no %.100q among the %s", name, cmp.Or(f.To, "rows of the register"))
		case len(rows) > 1:
			return "", "ambiguous", fmt.Errorf("%.100q names %d rows", name, len(rows))
		case rows[0] == from:
			return "", "itself", errors.New("a row cannot link to itself")
		default:
			ids = append(ids, rows[0].ID)
		}
	}
	return book.JoinIDs(ids...), "", nil
}

// splitNames splits a list as people write one: by lines, by spaces if it has only IDs, or else by
// commas.
func splitNames(text string) []string {
	switch {
	case strings.Contains(text, "\n"):
		return strings.Split(text, "\n")
	case len(idsIn(text)) == len(strings.Fields(text)):
		return strings.Fields(text)
	}
	return strings.Split(text, ",")
}

// readLink reads a cell with links to another table. A vendor that does not exist is put into
// p.missingVendors, and is added only if an imported row links to it.
func (p *planner) readLink(l *line, c *column, text string) {
	stored, code, err := p.resolveLinks(l.customer, l.row, c.field, text)
	_, isID := book.ParseID(text)
	isNewVendor := code == "unknown" && c.field.To == book.Vendors && !isID && len(text) <= 2*maxText
	if isNewVendor {
		if links := sheet.SplitLinks(text); len(links) == 1 {
			text = cmp.Or(links[0].Name, text)
		}
		r := book.NewRow(book.Vendors, l.customer)
		r.Fields = r.With(map[string]string{"name": strings.Join(strings.Fields(text), " ")})
		p.linkIndexOf(book.Vendors)[nameKey(l.customer, text)] = []*book.Row{r}
		stored = r.ID.String()
		err = nil
		p.missingVendors[r.ID] = r
	}
	if err != nil {
		l.addProblem(c, code, err)
	} else if stored != "" {
		l.values[c.key] = stored
	}
}

// readHolder sets a line's holder. It tries each column that names the holder, and last fullName,
// which is joined from the first and the last name. After an unknown e-mail address, a name does
// not lead to a person who has another address. If nobody is found, the first failure becomes a
// problem of the line.
func (p *planner) readHolder(l *line, fullName string) {
	f, _ := p.table.Field("holder")
	var firstFailure line
	hadAddress := false
	trySet := func(c *column, text string) bool {
		text = book.Clean(text)
		if isPlaceholder(text) {
			return false
		}
		stored, code, err := p.resolveLinks(l.customer, l.row, f, text)
		// A name that is not in the register still names a holder, but an unknown "owner" may be the firm.
		if err == nil || !meansNobody(text) && bareForm(c.heading) != "owner" {
			l.hasHolder = true
		}
		id, _ := book.ParseID(stored)
		isAddress := strings.Contains(text, "@")
		if person := p.book.Row(id); person != nil && (isAddress || !hadAddress || person.Get("email") == "") {
			l.values["holder"] = stored
			return true
		}
		hadAddress = hadAddress || isAddress
		if err != nil && firstFailure.problems == nil {
			firstFailure.Line = l.Line
			firstFailure.addProblem(c, code, err)
		}
		return false
	}
	for _, c := range p.holderColumns {
		if done := trySet(c, l.Cell(c.index).Text); done {
			return
		}
	}
	nameColumn := cmp.Or(p.columnFor[asLastName], p.columnFor[asFirstName])
	if done := trySet(nameColumn, fullName); done {
		return
	}
	l.problems = append(l.problems, firstFailure.problems...)
}

// meansNobody reports whether a holder's cell has only words such as "Spare" or "IT storage" in
// place of a person.
func meansNobody(text string) bool {
	const nobody = "no not false assigned in it stock spare pool storage store storeroom room warehouse available free vacant dept department team " +
		"nein nicht niemand falsch zugewiesen im auf edv frei lager reserve abteilung"
	return !slices.ContainsFunc(splitWords(text), func(word string) bool { return !value.OneOf(word, nobody) && !isDigits(word) })
}

// resolveLinksToFile resolves those links of a group that may lead to other lines of the file.
func (p *planner) resolveLinksToFile(g *group) {
	for _, c := range p.columns {
		if text := g.values[c.key]; text != "" && p.linksToFile(c.field) {
			stored, code, err := p.resolveLinks(g.customer(), g.row, c.field, text)
			g.values[c.key] = stored
			if err != nil {
				first := slices.IndexFunc(g.lines, func(l *line) bool { return l.Cell(c.index).Text != "" })
				g.lines[max(0, first)].addProblem(c, code, err)
			}
		}
	}
}

// keepLinks returns the links that the field f of a row is to have, given the links from the file
// in their stored form. It keeps the row's links to removed or hidden rows, since the file cannot
// name them.
func (p *planner) keepLinks(r *book.Row, f book.Field, stored string) string {
	var visible, invisible []book.ID
	for _, id := range r.IDs(f.Key) {
		if to := p.book.Row(id); to != nil && book.MayLink(r.Customer, to) {
			visible = append(visible, to.ID)
		} else {
			invisible = append(invisible, id)
		}
	}
	switch {
	case stored == r.Get(f.Key) || stored == book.JoinIDs(visible...):
		return r.Get(f.Key)
	case f.Type == book.Link || len(invisible) == 0:
		return stored
	}
	return book.JoinIDs(append(invisible, idsIn(stored)...)...)
}

func idsIn(text string) (ids []book.ID) {
	for word := range strings.FieldsSeq(text) {
		if id, ok := book.ParseID(word); ok {
			ids = append(ids, id)
		}
	}
	return ids
}
