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

// linkIndex finds the rows that a link may refer to. The field of each matchKey says how the row is
// named: "id" for an ID from another mesh, "key" for an identifier such as a serial number, or
// "name".
type linkIndex map[matchKey][]*book.Row

// mayLinkWithinFile reports whether f is a link field that may refer to a row that the same import
// writes.
func (p *planner) mayLinkWithinFile(f book.Field) bool {
	return f.IsLink() && (f.To == "" || f.To == p.table.Name)
}

// rowsAfterImport yields the stored rows of a table and the rows that the import adds to it. The
// table "" stands for all tables.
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

// linkIndexOf returns the link index of a table, or of all tables if table is "". The index is
// built on first use and then cached, so it reflects only the lines that were matched before that
// use.
func (p *planner) linkIndexOf(table string) linkIndex {
	if index := p.linkIndexes[table]; index != nil {
		return index
	}

	index := linkIndex{}
	add := func(r *book.Row, namedBy, text string) {
		k := matchKey{r.Customer, namedBy, book.Fold(text)}
		isDuplicate := len(index[k]) > 0 && index[k][len(index[k])-1] == r
		if k.value != "" && !isDuplicate {
			index[k] = append(index[k], r)
		}
	}

	for r := range p.rowsAfterImport(table) {
		for _, field := range identifierFields(r.Table) {
			add(r, "key", p.valueAfterImport(r, field))
		}
		add(r, "name", p.valueAfterImport(r, "name"))
		add(r, "name", r.Facts.GetName())
		if g := p.groupByRow[r]; g != nil {
			for _, l := range g.lines {
				add(r, "id", l.foreignID)
			}
		}
	}

	p.linkIndexes[table] = index
	return index
}

// findLinkedRows returns the rows that text may refer to, as a value of the link field f in a row
// of the given customer. It searches like book.FindLink, but includes the rows that the import
// adds.
func (p *planner) findLinkedRows(customer string, f book.Field, text string) []*book.Row {
	if id, ok := book.ParseID(text); ok {
		if r := p.book.Row(id); r != nil && book.MayLink(customer, r) && (f.To == "" || f.To == r.Table) {
			return []*book.Row{r}
		}
	}

	index := p.linkIndexOf(f.To)
	spellings := []string{book.Fold(text), book.Fold(extractEmailAddress(text))}
	// Also try "Last, First" as "First Last".
	if last, first, found := strings.Cut(text, ","); found && f.To == book.People {
		spellings = append(spellings, book.Fold(first+last))
	}
	// Search the customer's own rows first, and then the provider's, whose customer code is "".
	customers := []string{customer, ""}
	if f.To == book.Vendors { // Each customer gets vendors of its own, so that its technicians can read them.
		customers = customers[:1]
	}

	for _, candidateCustomer := range customers {
		for _, spelling := range spellings {
			for _, namedBy := range []string{"id", "key", "name"} {
				if rows := index[matchKey{candidateCustomer, namedBy, spelling}]; len(rows) > 0 {
					return rows
				}
			}
		}
	}
	return nil
}

// resolveLinks converts the text of a link cell to its stored form, a list of row IDs. On failure
// it returns an error, with a code for the preview's problem. source is the row that will hold the
// links, and may be nil. If several rows have the same name, a row that source already links to is
// preferred.
func (p *planner) resolveLinks(customer string, source *book.Row, f book.Field, text string) (stored, code string, _ error) {
	if source != nil && text == p.book.DisplayValue(source, f.Key) {
		return source.Get(f.Key), "", nil
	}

	// Split the text into links, unless the whole text names a row.
	links := sheet.SplitLinks(text)
	if len(p.findLinkedRows(customer, f, text)) > 0 || f.Type == book.Link && len(links) != 1 {
		links = []sheet.Link{{Name: text}}
	} else if f.Type == book.Links && len(links) == 1 && links[0].ID == "" {
		links = nil
		for _, name := range splitNames(text) {
			links = append(links, sheet.SplitLinks(name)...)
		}
	}

	var ids, linkedBefore []book.ID
	if source != nil {
		for _, r := range p.book.Linked(source, f.Key) {
			linkedBefore = append(linkedBefore, r.ID)
		}
	}

	// Look each link up by its ID, or else by its name.
	for _, link := range links {
		name := link.Name
		rows := p.findLinkedRows(customer, f, link.ID)
		if len(rows) == 0 {
			rows = p.findLinkedRows(customer, f, name)
		}
		if len(rows) > 1 && len(linkedBefore) > 0 {
			if alreadyLinked := slices.DeleteFunc(slices.Clone(rows), func(r *book.Row) bool { return !slices.Contains(linkedBefore, r.ID) }); len(alreadyLinked) > 0 {
				rows = alreadyLinked
			}
		}

		switch id, isID := book.ParseID(name); {
		case len(rows) == 0 && isID && source != nil && slices.Contains(source.IDs(f.Key), id):
			// The link refers to a removed or hidden row. keepHiddenLinks preserves it.
		case len(rows) == 0:
			return "", "unknown", fmt.Errorf("there is no %.100q among the %s", name, cmp.Or(f.To, "rows of the register"))
		case len(rows) > 1:
			return "", "ambiguous", fmt.Errorf("%.100q names %d rows", name, len(rows))
		case rows[0] == source:
			return "", "itself", errors.New("a row cannot link to itself")
		default:
			ids = append(ids, rows[0].ID)
		}
	}
	return book.JoinIDs(ids...), "", nil
}

// splitNames splits a list that a person has typed. It splits at line breaks if there are any, at
// spaces if the list has only IDs, and otherwise at commas.
func splitNames(text string) []string {
	switch {
	case strings.Contains(text, "\n"):
		return strings.Split(text, "\n")
	case len(parseIDs(text)) == len(strings.Fields(text)):
		return strings.Fields(text)
	}
	return strings.Split(text, ",")
}

// readLink reads a cell that links to another table. For an unknown vendor it prepares a new row in
// p.missingVendors. That vendor is added only if an imported row links to it.
func (p *planner) readLink(l *line, c *column, text string) {
	stored, code, err := p.resolveLinks(l.customer, l.rowByID, c.field, text)

	_, isID := book.ParseID(text)
	isNewVendor := code == "unknown" && c.field.To == book.Vendors && !isID && len(text) <= 2*maxPreviewChars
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
		l.values[c.fieldKey] = stored
	}
}

// readHolder sets a line's holder to a person in the register. It tries each of the holder's
// columns in turn, and then fullName, which is joined from the columns for first and last name. If
// nobody is found, the first failure becomes a problem of the line.
func (p *planner) readHolder(l *line, fullName string) {
	f, _ := p.table.Field("holder")
	// firstFailure is a scratch line that only collects the first problem.
	var firstFailure line
	sawUnknownAddress := false
	trySetHolder := func(c *column, text string) bool {
		text = book.Clean(text)
		if isPlaceholder(text) {
			return false
		}

		stored, code, err := p.resolveLinks(l.customer, l.rowByID, f, text)
		// A name that is not in the register still means that somebody holds the component. The
		// exception is a column "Owner", where the name may be the firm's.
		if err == nil || !meansNobody(text) && normaliseText(c.heading) != "owner" {
			l.hasHolder = true
		}

		// Once an e-mail address of the line has proved unknown, a name must not match a person who
		// has a different address.
		id, _ := book.ParseID(stored)
		isAddress := strings.Contains(text, "@")
		if person := p.book.Row(id); person != nil && (isAddress || !sawUnknownAddress || person.Get("email") == "") {
			l.values["holder"] = stored
			return true
		}

		sawUnknownAddress = sawUnknownAddress || isAddress
		if err != nil && firstFailure.problems == nil {
			firstFailure.Line = l.Line
			firstFailure.addProblem(c, code, err)
		}
		return false
	}

	for _, c := range p.holderColumns {
		if found := trySetHolder(c, l.Cell(c.index).Text); found {
			return
		}
	}

	nameColumn := cmp.Or(p.columnByTarget[targetLastName], p.columnByTarget[targetFirstName])
	if found := trySetHolder(nameColumn, fullName); found {
		return
	}
	l.problems = append(l.problems, firstFailure.problems...)
}

// meansNobody reports whether a holder's cell has only words such as "Spare" or "IT storage" in
// place of a person.
func meansNobody(text string) bool {
	const nobodyWords = "no not false assigned in it stock spare pool storage store storeroom room warehouse available free vacant dept department team " +
		"nein nicht niemand falsch zugewiesen im auf edv frei lager reserve abteilung"
	return !slices.ContainsFunc(splitWords(text), func(word string) bool { return !value.OneOf(word, nobodyWords) && !isDigits(word) })
}

// resolveLinksWithinFile resolves the links that readCells has left as text because they may refer
// to other lines of the file.
func (p *planner) resolveLinksWithinFile(g *group) {
	for _, c := range p.columns {
		if text := g.values[c.fieldKey]; text != "" && p.mayLinkWithinFile(c.field) {
			stored, code, err := p.resolveLinks(g.customer(), g.row, c.field, text)
			g.values[c.fieldKey] = stored
			if err != nil {
				first := slices.IndexFunc(g.lines, func(l *line) bool { return l.Cell(c.index).Text != "" })
				g.lines[max(0, first)].addProblem(c, code, err)
			}
		}
	}
}

// keepHiddenLinks returns the new value of the link field f in row r. imported holds the links from
// the file, in stored form. The result also keeps the row's links to removed or hidden rows,
// because the file cannot name those rows.
func (p *planner) keepHiddenLinks(r *book.Row, f book.Field, imported string) string {
	var visible, hidden []book.ID
	for _, id := range r.IDs(f.Key) {
		if linked := p.book.Row(id); linked != nil && book.MayLink(r.Customer, linked) {
			visible = append(visible, linked.ID)
		} else {
			hidden = append(hidden, id)
		}
	}

	switch {
	// The file has the same links as the row, with or without the hidden ones.
	case imported == r.Get(f.Key) || imported == book.JoinIDs(visible...):
		return r.Get(f.Key)
	case f.Type == book.Link || len(hidden) == 0:
		return imported
	}
	return book.JoinIDs(append(hidden, parseIDs(imported)...)...)
}

func parseIDs(text string) (ids []book.ID) {
	for word := range strings.FieldsSeq(text) {
		if id, ok := book.ParseID(word); ok {
			ids = append(ids, id)
		}
	}
	return ids
}
