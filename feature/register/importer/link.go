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

// linkIndex has the rows that links may lead to: by "id", by "key" and by "name".
type linkIndex map[key][]*book.Row

// linksToFile tells whether a field may link to a row of the same import.
func (p *planner) linksToFile(f book.Field) bool {
	return f.IsLink() && (f.To == "" || f.To == p.table.Name)
}

// rowsAfter gives the rows of a table, or of all, with those that the import adds.
func (p *planner) rowsAfter(table string) iter.Seq[*book.Row] {
	return func(yield func(*book.Row) bool) {
		for r := range p.book.Rows(table) {
			if !yield(r) {
				return
			}
		}
		for _, g := range p.groups {
			if g.isNew() && !g.held && (table == "" || table == p.table.Name) && !yield(g.row) {
				return
			}
		}
		for _, r := range p.vendors {
			if table == "" && !yield(r) {
				return
			}
		}
	}
}

// index is made when it is first needed, of the rows as they are matched by then.
func (p *planner) index(table string) linkIndex {
	if x := p.indexes[table]; x != nil {
		return x
	}
	x := linkIndex{}
	add := func(r *book.Row, by, text string) {
		if k := (key{r.Customer, by, book.Fold(text)}); k.word != "" && (len(x[k]) == 0 || x[k][len(x[k])-1] != r) {
			x[k] = append(x[k], r)
		}
	}
	for r := range p.rowsAfter(table) {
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
	p.indexes[table] = x
	return x
}

// find gives the rows that a word names, as book.FindLink does.
func (p *planner) find(customer string, f book.Field, word string) []*book.Row {
	if id, ok := book.ParseID(word); ok {
		if r := p.book.Row(id); r != nil && book.MayLink(customer, r) && (f.To == "" || f.To == r.Table) {
			return []*book.Row{r}
		}
	}
	x, spellings := p.index(f.To), []string{book.Fold(word), book.Fold(address(word))}
	if last, first, found := strings.Cut(word, ","); found && f.To == book.People {
		spellings = append(spellings, book.Fold(first+last))
	}
	owners := []string{customer, ""}
	if f.To == book.Vendors { // a customer gets its own, which its technicians can read
		owners = owners[:1]
	}
	for _, owner := range owners {
		for _, spelling := range spellings {
			for _, by := range []string{"id", "key", "name"} {
				if rows := x[key{owner, by, spelling}]; len(rows) > 0 {
					return rows
				}
			}
		}
	}
	return nil
}

// resolve gives the stored form of a cell with links, or the code and the reason of its problem.
// The row that gets the links may be nil; those that it has decide between namesakes.
func (p *planner) resolve(customer string, from *book.Row, f book.Field, text string) (stored, code string, _ error) {
	if from != nil && text == p.book.Shown(from, f.Key) {
		return from.Get(f.Key), "", nil
	}
	links := sheet.SplitLinks(text)
	if len(p.find(customer, f, text)) > 0 || f.Type == book.Link && len(links) != 1 {
		links = []sheet.Link{{Name: text}}
	} else if f.Type == book.Links && len(links) == 1 && links[0].ID == "" {
		links = nil
		for _, name := range splitNames(text) {
			links = append(links, sheet.SplitLinks(name)...)
		}
	}
	var ids, had []book.ID
	if from != nil {
		for _, r := range p.book.Linked(from, f.Key) {
			had = append(had, r.ID)
		}
	}
	for _, link := range links {
		name, rows := link.Name, p.find(customer, f, link.ID)
		if len(rows) == 0 {
			rows = p.find(customer, f, name)
		}
		if len(rows) > 1 && len(had) > 0 {
			if linked := slices.DeleteFunc(slices.Clone(rows), func(r *book.Row) bool { return !slices.Contains(had, r.ID) }); len(linked) > 0 {
				rows = linked
			}
		}
		switch id, isID := book.ParseID(name); {
		case len(rows) == 0 && isID && from != nil && slices.Contains(from.IDs(f.Key), id): // gone or hidden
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

// splitNames reads a list as people write one.
func splitNames(text string) []string {
	switch {
	case strings.Contains(text, "\n"):
		return strings.Split(text, "\n")
	case len(idsIn(text)) == len(strings.Fields(text)):
		return strings.Fields(text)
	}
	return strings.Split(text, ",")
}

// readLink reads a cell with links to another table. A vendor that does not exist is prepared,
// and added if a row links to it in the end.
func (p *planner) readLink(l *line, c *column, text string) {
	stored, code, err := p.resolve(l.customer, l.row, c.field, text)
	if _, isID := book.ParseID(text); code == "unknown" && c.field.To == book.Vendors && !isID && len(text) <= 2*maxText {
		if links := sheet.SplitLinks(text); len(links) == 1 {
			text = cmp.Or(links[0].Name, text)
		}
		r := book.NewRow(book.Vendors, l.customer)
		r.Fields = r.With(map[string]string{"name": strings.Join(strings.Fields(text), " ")})
		p.index(book.Vendors)[nameKey(l.customer, text)] = []*book.Row{r}
		stored = r.ID.String()
		err = nil
		p.prepared[r.ID] = r
	}
	if err != nil {
		l.problem(c, code, err)
	} else if stored != "" {
		l.values[c.key] = stored
	}
}

// readHolder tries each column that names the holder, and last a name in two parts. After an
// unknown e-mail address, a name does not lead to somebody who has another.
func (p *planner) readHolder(l *line, name string) {
	f, _ := p.table.Field("holder")
	var failed line
	hadAddress := false
	try := func(c *column, text string) bool {
		if text = book.Clean(text); isPlaceholder(text) {
			return false
		}
		stored, code, err := p.resolve(l.customer, l.row, f, text)
		// An unknown owner may be the firm.
		l.hasHolder = l.hasHolder || err == nil || !meansNobody(text) && bare(c.heading) != "owner"
		id, _ := book.ParseID(stored)
		isAddress := strings.Contains(text, "@")
		if person := p.book.Row(id); person != nil && (isAddress || !hadAddress || person.Get("email") == "") {
			l.values["holder"] = stored
			return true
		}
		hadAddress = hadAddress || isAddress
		if err != nil && failed.problems == nil {
			failed.Line = l.Line
			failed.problem(c, code, err)
		}
		return false
	}
	if slices.ContainsFunc(p.holders, func(c *column) bool { return try(c, l.Cell(c.at).Text) }) ||
		try(cmp.Or(p.column[asLastName], p.column[asFirstName]), name) {
		return
	}
	l.problems = append(l.problems, failed.problems...)
}

// meansNobody tells whether a holder's cell has words such as "Spare" or "IT storage" in place of a person.
func meansNobody(text string) bool {
	const nobody = "no not false assigned in it stock spare pool storage store storeroom room warehouse available free vacant dept department team " +
		"nein nicht niemand falsch zugewiesen im auf edv frei lager reserve abteilung"
	return !slices.ContainsFunc(words(text), func(word string) bool { return !value.OneOf(word, nobody) && !isDigits(word) })
}

// linkWithin resolves a group's links that may lead to other lines.
func (p *planner) linkWithin(g *group) {
	for _, c := range p.columns {
		if text := g.values[c.key]; text != "" && p.linksToFile(c.field) {
			stored, code, err := p.resolve(g.customer(), g.row, c.field, text)
			g.values[c.key] = stored
			if err != nil {
				g.lines[max(0, slices.IndexFunc(g.lines, func(l *line) bool { return l.Cell(c.at).Text != "" }))].problem(c, code, err)
			}
		}
	}
}

// keepLinks gives the links that a row is to have. It keeps those to rows that are gone or
// hidden, since the file cannot name them.
func (p *planner) keepLinks(r *book.Row, f book.Field, stored string) string {
	var seen, unseen []book.ID
	for _, id := range r.IDs(f.Key) {
		if to := p.book.Row(id); to != nil && book.MayLink(r.Customer, to) {
			seen = append(seen, to.ID)
		} else {
			unseen = append(unseen, id)
		}
	}
	switch {
	case stored == r.Get(f.Key) || stored == book.JoinIDs(seen...):
		return r.Get(f.Key)
	case f.Type == book.Link || len(unseen) == 0:
		return stored
	}
	return book.JoinIDs(append(unseen, idsIn(stored)...)...)
}

func idsIn(text string) (out []book.ID) {
	for word := range strings.FieldsSeq(text) {
		if id, ok := book.ParseID(word); ok {
			out = append(out, id)
		}
	}
	return out
}
