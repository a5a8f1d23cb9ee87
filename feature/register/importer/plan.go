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
	"warren/node/fault"
)

// These bound a preview: the characters of a text, the added rows and the changed rows that it
// shows, and the lines that a remark names.
const (
	maxText  = 200
	maxRows  = 200
	maxLines = 20
)

// options are what a plan needs beside the file and the register.
type options struct {
	// Scope has the customer that the person has named, if any.
	Scope book.Scope
	// DefaultCustomers are the customers that may get a line which names none. Unless there is
	// exactly one, the plan asks.
	DefaultCustomers []string
	// Customer returns the code of the customer with a code or a name.
	Customer func(word string) (code string, found bool)
	// Licences says that the person has called the table "licences", so new contracts are of that
	// kind.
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

// planner holds the state while a plan is worked out.
type planner struct {
	plan
	options
	book       *book.Book
	table      book.Table
	vocabulary vocabulary

	// chosenTargets has the targets that the person has given, by folded heading.
	chosenTargets map[string]string
	columns       []*column
	// columnFor has the best column of each target.
	columnFor map[string]*column
	// holderColumns are all the columns that name the holder.
	holderColumns []*column
	// costColumns may give a line its cost, the best first.
	costColumns       []*column
	licenceKeyColumns []*column
	// noted has the code and the heading of each note, so that none is repeated.
	noted map[[2]string]bool

	groups  []*group
	groupOf map[*book.Row]*group
	// indexes caches the results of linkIndexOf.
	indexes map[string]linkIndex
	// missingVendors are new rows for the vendors that lines name and the register lacks. Those
	// that an imported row links to move to addedVendors.
	missingVendors map[book.ID]*book.Row
	addedVendors   []*book.Row
	// loanByComponent caches the result of openLoans.
	loanByComponent map[book.ID]*book.Row
}

// makePlan works out the import of a file into a table.
func makePlan(b *book.Book, table book.Table, file *sheet.File, opts options) (plan, error) {
	p := &planner{
		plan: plan{Preview: &registerv1.ImportPreview{Freshness: b.Freshness}}, options: opts, book: b, table: table, vocabulary: vocabularyOf(table),
		columnFor: map[string]*column{}, groupOf: map[*book.Row]*group{}, indexes: map[string]linkIndex{}, missingVendors: map[book.ID]*book.Row{},
		noted: map[[2]string]bool{},
	}
	if err := p.readChosenTargets(); err != nil {
		return plan{}, err
	}
	chosenSheet, headerIndex, err := p.chooseSheet(file)
	if err != nil {
		return plan{}, err
	}
	if file.Windows1252 {
		p.note("encoding", "", "Windows-1252", "the file is not UTF-8, so it is read as Windows-1252")
	}
	head := p.headerAt(chosenSheet.Lines, headerIndex)
	if err := p.mapColumns(head.Line, chosenSheet.Lines[head.last+1:], file.Format == "xlsx"); err != nil {
		return plan{}, err
	}
	namesRows := slices.ContainsFunc(p.columns, func(c *column) bool { return p.identifies(c.target) || c.target == "model" || c.target == asFirstName })
	if !namesRows {
		p.ask("columns", head.Number, "", "none of the headings in line %d is known as the name of a row: %s", head.Number, quotedList(p.headings()))
	}
	rows := p.dataLines(chosenSheet.Lines, head)
	p.explainColumns(rows)
	p.settleDates(rows)
	p.settleAmounts(rows)
	p.settleLengths(rows)
	lines := make([]*line, 0, len(rows))
	hidden := 0
	for _, row := range rows {
		l := &line{Line: row}
		if resolved := p.resolveCustomer(l); resolved {
			lines = append(lines, l)
		}
		if row.Hidden {
			hidden++
		}
	}
	if hidden > 0 {
		rowsWere := "rows were"
		if hidden == 1 {
			rowsWere = "row was"
		}
		p.note("hidden", "", fmt.Sprint(hidden), "%d %s hidden in the workbook, and read like the others", hidden, rowsWere)
	}
	if len(p.Preview.Questions) > 0 {
		p.Preview.Held = nil
		p.Preview.Skipped = nil
		return p.plan, nil
	}
	for i, l := range lines {
		var next *line
		if i+1 < len(lines) {
			next = lines[i+1]
		}
		p.readCells(l, next)
	}
	p.match(p.dropEmptyLines(lines))
	p.settleRows()
	p.finish()
	return p.plan, nil
}

// dropEmptyLines returns the lines that have something to import, in the array of lines. It
// reports the others as skipped or held back.
func (p *planner) dropEmptyLines(lines []*line) []*line {
	kept := lines[:0]
	for _, l := range lines {
		switch {
		case p.namesOnlySeat(l):
			p.skip(l.Line, "empty", "it names somebody who has a seat, and no licence")
		case len(l.values) > 0 || l.row != nil:
			kept = append(kept, l)
		case len(l.problems) > 0:
			p.Preview.Problems = append(p.Preview.Problems, l.problems...)
			p.holdBackLine(l.Number, "unreadable", "", "", "none of its cells can be read")
		default:
			p.skip(l.Line, "empty", "it has nothing to import")
		}
	}
	return kept
}

// namesOnlySeat reports whether a line says who has a seat, and nothing about a licence.
func (p *planner) namesOnlySeat(l *line) bool {
	return p.columnFor[asSeatHolder] != nil && len(l.values) > 0 &&
		!slices.ContainsFunc(p.columns, func(c *column) bool { return p.describesLicence(c) && l.Cell(c.index).Text != "" })
}

// settleRows works out the fields that each group's row is to have. Links within the file are
// resolved in a second pass, when it is known which rows and vendors are added.
func (p *planner) settleRows() {
	imply := p.implications()
	for _, g := range p.groups {
		p.reconcile(g)
		g.fields = p.fieldsOf(g, imply, false)
		p.holdBackIfRefused(g)
		if id, ok := book.ParseID(g.values["vendor"]); ok && !g.heldBack && p.missingVendors[id] != nil {
			p.addedVendors = append(p.addedVendors, p.missingVendors[id])
			delete(p.missingVendors, id)
		}
	}
	if !slices.ContainsFunc(p.columns, func(c *column) bool { return p.linksToFile(c.field) && c.example != "" }) {
		return
	}
	for _, g := range p.groups {
		if !g.heldBack {
			p.resolveLinksToFile(g)
			g.fields = p.fieldsOf(g, imply, true)
			p.holdBackIfRefused(g)
		}
	}
}

func (p *planner) holdBackIfRefused(g *group) {
	edit := book.Edit{Row: g.row, Fields: g.fields}
	if err := store.CheckSize(edit); err != nil {
		p.holdBack(g, "too-long", "", err.Error())
	} else if err := book.CheckEdit(p.table, edit); err != nil && !g.heldBack {
		code := "impossible"
		if err.Said.Code == fault.RowNameless {
			code = "no-name"
		}
		p.holdBack(g, code, "", err.Message)
	}
}

// fieldsOf returns the fields of a group's row with the group's values set. Links within the file
// are left out unless linksResolved is set. imply comes from implications.
func (p *planner) fieldsOf(g *group, imply func(*group, map[string]string), linksResolved bool) book.Fields {
	matchedByID := slices.ContainsFunc(g.lines, func(l *line) bool { return l.row != nil })
	values := make(map[string]string, len(g.values)+2)
	stored := g.row.Map()
	for field, text := range g.values {
		switch f, _ := p.table.Field(field); {
		case text == "" || text == stored[field] || !linksResolved && p.linksToFile(f):
		case f.IsLink():
			values[field] = p.keepLinks(g.row, f, text)
		case !matchedByID && p.identifies(field) && book.Fold(text) == book.Fold(stored[field]): // the row keeps its spelling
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

// implications returns a function that adds to a group's changed values the empty fields that
// follow from them. The kind of a row follows from its category, and a new contract is a licence if
// it has seats or the file is a list of licences.
func (p *planner) implications() func(*group, map[string]string) {
	kind, hasKind := p.table.Field("kind")
	kinds := &column{choices: choicesOf(p.table.Name, kind)}
	listsLicences := p.Licences
	for _, c := range p.columns {
		words := splitWords(c.heading)
		mentionsLicence := hasAny(words, "licence licences licenced lizenz lizenzen lizenzschluessel")
		holdsKeys := c.target == asSecret && hasAny(words, "key serial")
		if c.target == "maintained" || mentionsLicence || holdsKeys {
			listsLicences = true
		}
	}
	return func(g *group, values map[string]string) {
		fill := func(field, text string) {
			isUnset := text != "" && g.values[field] == "" && g.row.Get(field) == ""
			if isUnset && p.columnFor[field] == nil {
				values[field] = text
			}
		}
		if hasKind && values["category"] != "" && g.row.Facts.GetKind() == "" {
			fill("kind", kinds.readChoice(values["category"]))
		}
		lacksKind := p.table.Name == book.Contracts && g.isNew() && values["kind"] == ""
		if lacksKind && (listsLicences || values["seats"] != "") {
			fill("kind", "licence")
		}
	}
}

// finish makes the edits and completes the preview.
func (p *planner) finish() {
	preview := p.Preview
	written := map[book.ID]*book.Row{}
	for _, r := range p.addedVendors {
		p.Edits = append(p.Edits, book.Edit{Row: &book.Row{ID: r.ID, Table: r.Table, Customer: r.Customer}, Fields: r.Fields})
		preview.Vendors = append(preview.Vendors, r.Name())
		written[r.ID] = r
	}
	slices.SortFunc(p.groups, func(a, b *group) int { return a.lines[0].Number - b.lines[0].Number })
	var changed, added []*group
	for _, g := range p.groups {
		if g.heldBack {
			continue
		}
		for _, l := range g.lines {
			preview.Problems = append(preview.Problems, l.problems...)
		}
		preview.Merged += uint32(len(g.lines) - 1)
		switch {
		case g.fields == g.row.Fields && g.isNew():
			p.holdBackLine(g.lines[0].Number, "unreadable", "", "", "none of its cells can be read")
			continue
		case g.fields == g.row.Fields:
			preview.Unchanged++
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
		preview.Rows = append(preview.Rows, p.previewRow(g, written))
	}
	for _, list := range [][]*registerv1.ImportRemark{preview.Problems, preview.Held, preview.Skipped} {
		slices.SortStableFunc(list, func(a, b *registerv1.ImportRemark) int { return cmp.Compare(a.GetLine(), b.GetLine()) })
	}
	preview.Added = uint32(len(added))
	preview.Changed = uint32(len(changed))
	preview.HeldBack = uint32(len(preview.Held))
	preview.TotalProblems = uint32(len(preview.Problems))
	preview.TotalSkipped = uint32(len(preview.Skipped))
	if preview.HeldBack > 0 && preview.Added+preview.Changed+preview.Unchanged == 0 {
		p.explainAllHeld()
	}
}

// previewRow describes a group's edit for the preview. written has the rows of all edits, as they
// will be.
func (p *planner) previewRow(g *group, written map[book.ID]*book.Row) *registerv1.ImportRow {
	row := &registerv1.ImportRow{Line: uint32(g.lines[0].Number), Name: clip(written[g.row.ID].Name()), Customer: g.row.Customer, Added: g.isNew()}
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
		row.Differences = append(row.Differences, &registerv1.Difference{Key: field, Before: clip(p.book.Shown(g.row, field)), After: clip(after)})
	}
	return row
}

// clip shortens a text to maxText characters for the preview, and makes it valid UTF-8.
func clip(text string) string {
	if utf8.RuneCountInString(text) > maxText {
		text = fmt.Sprintf("%.*s…", maxText, text)
	}
	return strings.ToValidUTF8(text, "\ufffd")
}

// note adds a note to the preview, unless the column has a note with this code already.
func (p *planner) note(code, heading, text, format string, args ...any) {
	if p.noted[[2]string{code, heading}] {
		return
	}
	p.noted[[2]string{code, heading}] = true
	p.Preview.Notes = append(p.Preview.Notes, &registerv1.ImportRemark{Code: code, Reason: fmt.Sprintf(format, args...), Column: heading, Text: clip(text)})
}

// ask adds a question to the preview, unless it has a question with this code already.
func (p *planner) ask(code string, line int, text, format string, args ...any) {
	if !slices.ContainsFunc(p.Preview.Questions, func(q *registerv1.ImportRemark) bool { return q.GetCode() == code }) {
		p.Preview.Questions = append(p.Preview.Questions, &registerv1.ImportRemark{Code: code, Reason: fmt.Sprintf(format, args...), Line: uint32(line), Text: clip(text)})
	}
}

// holdBackLine reports that a line is not imported, and returns the remark that it has added.
func (p *planner) holdBackLine(line int, code, heading, text, reason string) *registerv1.ImportRemark {
	remark := &registerv1.ImportRemark{Code: code, Reason: reason, Line: uint32(line), Column: heading, Text: clip(text)}
	p.Preview.Held = append(p.Preview.Held, remark)
	return remark
}

// holdBack reports that none of a group's lines is imported. Each remark names the group's lines
// and the related lines together.
func (p *planner) holdBack(g *group, code, heading, reason string, related ...*line) {
	var numbers []uint32
	for _, l := range slices.Concat(related[:min(len(related), maxLines)], g.lines[:min(len(g.lines), maxLines)]) {
		numbers = append(numbers, uint32(l.Number))
	}
	slices.Sort(numbers)
	columnIndex := slices.IndexFunc(p.columns, func(c *column) bool { return c.heading == heading })
	for _, l := range g.lines {
		remark := p.holdBackLine(l.Number, code, heading, l.Cell(columnIndex).Text, reason)
		remark.Lines = numbers
	}
	g.heldBack = true
}
