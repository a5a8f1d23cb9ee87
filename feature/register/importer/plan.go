package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/store"
	"warren/feature/register/value"
)

// The bounds of a preview: the characters of a text, the rows of each kind, and the lines that a
// remark names.
const (
	maxText  = 200
	maxRows  = 200
	maxLines = 20
)

// options are what a plan needs beside the file and the register.
type options struct {
	// Scope has the customer that the person has named, if any.
	Scope book.Scope
	// Homes are the customers that may get a line without one. With several, the plan asks.
	Homes []string
	// Customer gives the code of a customer by its code or name.
	Customer func(word string) (code string, found bool)
	// Licences says that the person has called the contracts so.
	Licences bool

	// These are as in ImportRequest.
	Dates           value.Order
	Currency, Sheet string
	Columns         map[string]string
}

// plan is what an import would do. While its preview has questions, it has no edits.
type plan struct {
	Preview *registerv1.ImportPreview
	// Edits begin with the new vendors.
	Edits []book.Edit
}

// planner is a plan in the making.
type planner struct {
	plan
	options
	book       *book.Book
	table      book.Table
	vocabulary vocabulary

	// chosen has the targets that the person has given, by folded heading.
	chosen  map[string]string
	columns []*column
	// column has the best column of each target, and holders all that name the holder.
	column  map[string]*column
	holders []*column
	// costs are the columns that may give a line its cost, the best first.
	costs       []*column
	licenceKeys []*column
	// noted has the code and the heading of each note.
	noted map[[2]string]bool

	groups  []*group
	groupOf map[*book.Row]*group
	indexes map[string]linkIndex
	// prepared are the vendors that lines name and the register lacks; vendors those that are added.
	prepared map[book.ID]*book.Row
	vendors  []*book.Row
	// loans is nil until openLoans is called.
	loans map[book.ID]*book.Row
}

// makePlan works out the import of a file into a table.
func makePlan(b *book.Book, table book.Table, f *sheet.File, o options) (plan, error) {
	p := &planner{
		plan: plan{Preview: &registerv1.ImportPreview{Freshness: b.Freshness}}, options: o, book: b, table: table, vocabulary: vocabularyOf(table),
		column: map[string]*column{}, groupOf: map[*book.Row]*group{}, indexes: map[string]linkIndex{}, prepared: map[book.ID]*book.Row{},
		noted: map[[2]string]bool{},
	}
	if err := p.readChoices(); err != nil {
		return plan{}, err
	}
	s, at, err := p.chooseSheet(f)
	if err != nil {
		return plan{}, err
	}
	if f.Encoding == "Windows-1252" {
		p.note("encoding", "", f.Encoding, "the file is not UTF-8, so it is read as Windows-1252")
	}
	h := p.headerAt(s.Lines, at)
	if err := p.mapColumns(h.Line, s.Lines[h.last+1:], f.Format == "xlsx"); err != nil {
		return plan{}, err
	}
	if !slices.ContainsFunc(p.columns, func(c *column) bool { return p.identifies(c.target) || c.target == "model" || c.target == asFirstName }) {
		p.ask("columns", h.Number, "", "none of the headings in line %d is known as the name of a row: %s", h.Number, quoted(p.headings()))
	}
	rows := p.sift(s.Lines, h)
	p.explainColumns(rows)
	p.settleDates(rows)
	p.settleAmounts(rows)
	p.settleLengths(rows)
	lines, hidden := make([]*line, 0, len(rows)), 0
	for _, row := range rows {
		if l := (&line{Line: row}); p.place(l) {
			lines = append(lines, l)
		}
		if row.Hidden {
			hidden++
		}
	}
	if hidden > 0 {
		p.note("hidden", "", fmt.Sprint(hidden), "%d %s hidden in the workbook, and read like the others", hidden, map[bool]string{true: "row was", false: "rows were"}[hidden == 1])
	}
	if len(p.Preview.Questions) > 0 {
		p.Preview.Held, p.Preview.Skipped = nil, nil
		return p.plan, nil
	}
	for i, l := range lines {
		var next *line
		if i+1 < len(lines) {
			next = lines[i+1]
		}
		p.readCells(l, next)
	}
	p.match(slices.DeleteFunc(lines, p.readsAsNothing))
	p.settleRows()
	p.count()
	return p.plan, nil
}

// readsAsNothing skips or holds back a line whose cells have left no value.
func (p *planner) readsAsNothing(l *line) bool {
	switch {
	case p.namesOnlySeat(l):
		p.skip(l.Line, "empty", "it names somebody who has a seat, and no licence")
	case len(l.values) > 0 || l.row != nil:
		return false
	case len(l.problems) > 0:
		p.Preview.Problems = append(p.Preview.Problems, l.problems...)
		p.holdLine(l.Number, "unreadable", "", "", "none of its cells can be read")
	default:
		p.skip(l.Line, "empty", "it has nothing to import")
	}
	return true
}

// namesOnlySeat tells whether a line says who has a seat, and nothing of a licence.
func (p *planner) namesOnlySeat(l *line) bool {
	return p.column[asSeatHolder] != nil && len(l.values) > 0 &&
		!slices.ContainsFunc(p.columns, func(c *column) bool { return p.describesLicence(c) && l.Cell(c.at).Text != "" })
}

// settleRows gives each group the fields of its row.
func (p *planner) settleRows() {
	imply := p.implications()
	fits := func(g *group) bool {
		if err := store.CheckSize(book.Edit{Row: g.row, Fields: g.fields}); err != nil {
			p.hold(g, "too-long", "", err.Error())
		}
		return !g.held
	}
	for _, g := range p.groups {
		p.reconcile(g)
		g.fields = p.fieldsOf(g, imply, false)
		if id, ok := book.ParseID(g.values["vendor"]); fits(g) && ok && p.prepared[id] != nil {
			p.vendors = append(p.vendors, p.prepared[id])
			delete(p.prepared, id)
		}
	}
	if !slices.ContainsFunc(p.columns, func(c *column) bool { return p.linksToFile(c.field) && c.example != "" }) {
		return
	}
	for _, g := range p.groups {
		if !g.held {
			p.linkWithin(g)
			g.fields = p.fieldsOf(g, imply, true)
			fits(g)
		}
	}
}

// fieldsOf gives a row its group's values. linked says that those of linkWithin are resolved.
func (p *planner) fieldsOf(g *group, imply func(*group, map[string]string), linked bool) book.Fields {
	byID := slices.ContainsFunc(g.lines, func(l *line) bool { return l.row != nil })
	values, had := make(map[string]string, len(g.values)+2), g.row.Map()
	for field, text := range g.values {
		switch f, _ := p.table.Field(field); {
		case text == "" || text == had[field] || !linked && p.linksToFile(f):
		case f.IsLink():
			values[field] = p.keepLinks(g.row, f, text)
		case !byID && p.identifies(field) && book.Fold(text) == book.Fold(had[field]): // it keeps its spelling
		default:
			values[field] = text
		}
	}
	imply(g, values)
	if len(values) == 0 {
		return g.row.Fields
	}
	return g.row.With(values)
}

// implications gives the function that fills in empty fields which follow from a row's changes:
// the kind from a category or from the columns of a list of licences.
func (p *planner) implications() func(*group, map[string]string) {
	kind, hasKind := p.table.Field("kind")
	kinds := &column{choices: choicesOf(p.table.Name, kind)}
	licences := p.Licences
	for _, c := range p.columns {
		all := words(c.heading)
		licences = licences || c.target == "maintained" || hasAny(all, "licence licences licenced lizenz lizenzen lizenzschluessel") || c.target == asSecret && hasAny(all, "key serial")
	}
	return func(g *group, values map[string]string) {
		fill := func(field, text string) {
			if text != "" && g.values[field] == "" && g.row.Get(field) == "" && p.column[field] == nil {
				values[field] = text
			}
		}
		if hasKind && values["category"] != "" && g.row.Facts.GetKind() == "" {
			fill("kind", kinds.choice(values["category"]))
		}
		if p.table.Name == book.Contracts && g.isNew() && values["kind"] == "" && (licences || values["seats"] != "") {
			fill("kind", "licence")
		}
	}
}

// count makes the edits and completes the preview.
func (p *planner) count() {
	v, written := p.Preview, map[book.ID]*book.Row{}
	for _, r := range p.vendors {
		p.Edits = append(p.Edits, book.Edit{Row: &book.Row{ID: r.ID, Table: r.Table, Customer: r.Customer}, Fields: r.Fields})
		v.Vendors = append(v.Vendors, r.Name())
		written[r.ID] = r
	}
	slices.SortFunc(p.groups, func(a, b *group) int { return a.lines[0].Number - b.lines[0].Number })
	var changed, added []*group
	for _, g := range p.groups {
		if g.held {
			continue
		}
		for _, l := range g.lines {
			v.Problems = append(v.Problems, l.problems...)
		}
		v.Merged += uint32(len(g.lines) - 1)
		switch {
		case g.fields == g.row.Fields && g.isNew():
			p.holdLine(g.lines[0].Number, "unreadable", "", "", "none of its cells can be read")
			continue
		case g.fields == g.row.Fields:
			v.Unchanged++
			continue
		case g.isNew():
			added = append(added, g)
		default:
			changed = append(changed, g)
		}
		p.Edits = append(p.Edits, book.Edit{Row: g.row, Fields: g.fields})
		written[g.row.ID] = &book.Row{ID: g.row.ID, Fields: g.fields, Facts: g.row.Facts}
	}
	for _, g := range slices.Concat(changed[:min(len(changed), maxRows)], added[:min(len(added), maxRows)]) {
		v.Rows = append(v.Rows, p.show(g, written))
	}
	for _, list := range [][]*registerv1.ImportRemark{v.Problems, v.Held, v.Skipped} {
		slices.SortStableFunc(list, func(a, b *registerv1.ImportRemark) int { return cmp.Compare(a.GetLine(), b.GetLine()) })
	}
	v.Added, v.Changed = uint32(len(added)), uint32(len(changed))
	v.HeldBack = uint32(len(v.Held))
	v.TotalProblems = uint32(len(v.Problems))
	v.TotalSkipped = uint32(len(v.Skipped))
	if v.HeldBack > 0 && v.Added+v.Changed+v.Unchanged == 0 {
		p.explainAllHeld()
	}
}

// show describes a group's edit. written has the rows of all edits, as they will be.
func (p *planner) show(g *group, written map[book.ID]*book.Row) *registerv1.ImportRow {
	out := &registerv1.ImportRow{Line: uint32(g.lines[0].Number), Name: clip(written[g.row.ID].Name()), Customer: g.row.Customer, Added: g.isNew()}
	for _, field := range book.Differing(g.row.Fields, g.fields) {
		after := g.fields.Get(field)
		if f, _ := p.table.Field(field); f.IsLink() {
			var names []string
			for _, id := range idsIn(after) {
				if to := cmp.Or(written[id], p.book.Row(id)); to != nil {
					names = append(names, to.Name())
				}
			}
			after = strings.Join(names, ", ")
		}
		out.Differences = append(out.Differences, &registerv1.Difference{Key: field, Before: clip(p.book.Shown(g.row, field)), After: clip(after)})
	}
	return out
}

func clip(text string) string {
	if utf8.RuneCountInString(text) > maxText {
		text = fmt.Sprintf("%.*s…", maxText, text)
	}
	return strings.ToValidUTF8(text, "\ufffd")
}

// note adds a note, unless its column has one with this code.
func (p *planner) note(code, heading, text, format string, args ...any) {
	if p.noted[[2]string{code, heading}] {
		return
	}
	p.noted[[2]string{code, heading}] = true
	p.Preview.Notes = append(p.Preview.Notes, &registerv1.ImportRemark{Code: code, Reason: fmt.Sprintf(format, args...), Column: heading, Text: clip(text)})
}

// ask adds a question, unless it is asked already.
func (p *planner) ask(code string, line int, text, format string, args ...any) {
	if !slices.ContainsFunc(p.Preview.Questions, func(q *registerv1.ImportRemark) bool { return q.GetCode() == code }) {
		p.Preview.Questions = append(p.Preview.Questions, &registerv1.ImportRemark{Code: code, Reason: fmt.Sprintf(format, args...), Line: uint32(line), Text: clip(text)})
	}
}

func (p *planner) holdLine(line int, code, heading, text, reason string) *registerv1.ImportRemark {
	r := &registerv1.ImportRemark{Code: code, Reason: reason, Line: uint32(line), Column: heading, Text: clip(text)}
	p.Preview.Held = append(p.Preview.Held, r)
	return r
}

// hold holds a group's lines back, and names them together.
func (p *planner) hold(g *group, code, heading, reason string, beside ...*line) {
	var numbers []uint32
	for _, l := range slices.Concat(beside[:min(len(beside), maxLines)], g.lines[:min(len(g.lines), maxLines)]) {
		numbers = append(numbers, uint32(l.Number))
	}
	slices.Sort(numbers)
	at := slices.IndexFunc(p.columns, func(c *column) bool { return c.heading == heading })
	for _, l := range g.lines {
		p.holdLine(l.Number, code, heading, l.Cell(at).Text, reason).Lines = numbers
	}
	g.held = true
}
