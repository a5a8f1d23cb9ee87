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

// The limits of a preview.
const (
	// maxPreviewChars limits the length of each text.
	maxPreviewChars = 200
	// maxPreviewRows limits the added rows that are shown, and separately the changed rows.
	maxPreviewRows = 200
	// maxRemarkLines limits the line numbers that a remark lists for one group.
	maxRemarkLines = 20
)

// options holds the inputs of a plan other than the file and the register.
type options struct {
	// Scope holds the customer that the user has named, if any.
	Scope book.Scope
	// DefaultCustomers lists the possible customers of a line that names no customer. Unless there
	// is exactly one, the plan asks the user.
	DefaultCustomers []string
	// LookUpCustomer returns the code of the customer that has the given code or name.
	LookUpCustomer func(codeOrName string) (code string, found bool)
	// IsLicenceList is true if the user has called the table "licences". New contracts then get the
	// kind "licence".
	IsLicenceList bool

	// These fields have the same meaning as in ImportRequest. Columns holds the user's --map
	// choices, from heading to target.
	Dates           value.Order
	Currency, Sheet string
	Columns         map[string]string
}

// plan describes what an import would do. If its preview has questions for the user, it has no
// edits.
type plan struct {
	Preview *registerv1.ImportPreview
	// Edits lists the rows to write, beginning with the new vendors.
	Edits []book.Edit
}

// planner holds the working state of makePlan.
type planner struct {
	plan
	options
	book       *book.Book
	table      book.Table
	vocabulary vocabulary

	// chosenTargets maps a folded heading to the target that the user has chosen with --map.
	chosenTargets map[string]string
	columns       []*column
	// columnByTarget maps each target or role to its best-ranked column.
	columnByTarget map[string]*column
	// holderColumns are all the columns that name the holder.
	holderColumns []*column
	// costColumns lists the columns that may hold a line's cost, the best first.
	costColumns       []*column
	licenceKeyColumns []*column
	// seenNotes holds the code and the heading of each note, so that no note is repeated.
	seenNotes map[[2]string]bool

	groups     []*group
	groupByRow map[*book.Row]*group
	// linkIndexes caches the results of linkIndexOf, by table.
	linkIndexes map[string]linkIndex
	// missingVendors holds a new row for each vendor that a line names and the register lacks. A
	// vendor moves to addedVendors once an imported row links to it.
	missingVendors map[book.ID]*book.Row
	addedVendors   []*book.Row
	// loanByComponent caches the result of openLoans.
	loanByComponent map[book.ID]*book.Row
}

// makePlan works out the import of a file into a table.
func makePlan(b *book.Book, table book.Table, file *sheet.File, opts options) (plan, error) {
	p := &planner{
		plan: plan{Preview: &registerv1.ImportPreview{Freshness: b.Freshness}}, options: opts, book: b, table: table, vocabulary: newVocabulary(table),
		columnByTarget: map[string]*column{}, groupByRow: map[*book.Row]*group{}, linkIndexes: map[string]linkIndex{}, missingVendors: map[book.ID]*book.Row{},
		seenNotes: map[[2]string]bool{},
	}
	if err := p.readChosenTargets(); err != nil {
		return plan{}, err
	}

	// Find the sheet and its header, and decide what each column means.
	chosenSheet, headerIndex, err := p.chooseSheet(file)
	if err != nil {
		return plan{}, err
	}
	if file.Windows1252 {
		p.addNote("encoding", "", "Windows-1252", "the file is not UTF-8, so it is read as Windows-1252")
	}

	header := p.headerAt(chosenSheet.Lines, headerIndex)
	if err := p.mapColumns(header.Line, chosenSheet.Lines[header.lastIndex+1:], file.Format == "xlsx"); err != nil {
		return plan{}, err
	}
	canIdentifyRows := slices.ContainsFunc(p.columns, func(c *column) bool {
		return p.identifiesRow(c.target) || c.target == "model" || c.target == targetFirstName
	})
	if !canIdentifyRows {
		p.addQuestion("columns", header.Number, "", "none of the headings in line %d is known as the name of a row: %s", header.Number, quotedList(p.headings()))
	}

	// Select the lines that describe rows, and work out how their values are written.
	dataLines := p.selectDataLines(chosenSheet.Lines, header)
	p.explainColumns(dataLines)
	p.detectDateOrder(dataLines)
	p.detectAmountNotation(dataLines)
	p.detectTimeUnits(dataLines)

	// Find each line's customer.
	lines := make([]*line, 0, len(dataLines))
	hiddenCount := 0
	for _, dataLine := range dataLines {
		l := &line{Line: dataLine}
		if resolved := p.resolveCustomer(l); resolved {
			lines = append(lines, l)
		}
		if dataLine.Hidden {
			hiddenCount++
		}
	}

	if hiddenCount > 0 {
		rowsWere := "rows were"
		if hiddenCount == 1 {
			rowsWere = "row was"
		}
		p.addNote("hidden", "", fmt.Sprint(hiddenCount), "%d %s hidden in the workbook, and read like the others", hiddenCount, rowsWere)
	}

	// An open question stops the import.
	if len(p.Preview.Questions) > 0 {
		p.Preview.Held = nil
		p.Preview.Skipped = nil
		return p.plan, nil
	}

	// Read the lines, match them with stored rows, and make the edits.
	for i, l := range lines {
		var next *line
		if i+1 < len(lines) {
			next = lines[i+1]
		}
		p.readCells(l, next)
	}

	p.matchLines(p.dropEmptyLines(lines))
	p.computeRowFields()
	p.finishPlan()
	return p.plan, nil
}

// dropEmptyLines returns the lines that have something to import, and reports the others as skipped
// or held back. It filters lines in place.
func (p *planner) dropEmptyLines(lines []*line) []*line {
	kept := lines[:0]
	for _, l := range lines {
		switch {
		case p.hasOnlySeatHolder(l):
			p.skipLine(l.Line, "empty", "it names somebody who has a seat, and no licence")
		case len(l.values) > 0 || l.rowByID != nil:
			kept = append(kept, l)
		case len(l.problems) > 0:
			p.Preview.Problems = append(p.Preview.Problems, l.problems...)
			p.holdBackLine(l.Number, "unreadable", "", "", "none of its cells can be read")
		default:
			p.skipLine(l.Line, "empty", "it has nothing to import")
		}
	}
	return kept
}

// hasOnlySeatHolder reports whether a line names the holder of a seat, but says nothing about a
// licence.
func (p *planner) hasOnlySeatHolder(l *line) bool {
	return p.columnByTarget[roleSeatHolder] != nil && len(l.values) > 0 &&
		!slices.ContainsFunc(p.columns, func(c *column) bool { return p.describesLicence(c) && l.Cell(c.index).Text != "" })
}

// computeRowFields works out the fields that each group's row will have. Links to other lines of
// the file are resolved in a second pass, when it is known which rows and vendors are added.
func (p *planner) computeRowFields() {
	fillKind := p.newKindFiller()
	for _, g := range p.groups {
		p.reconcileWithRow(g)
		g.fields = p.updatedFields(g, fillKind, false)
		p.holdBackIfInvalid(g)
		// Add a vendor that the register lacks, now that an imported row links to it.
		if id, ok := book.ParseID(g.values["vendor"]); ok && !g.heldBack && p.missingVendors[id] != nil {
			p.addedVendors = append(p.addedVendors, p.missingVendors[id])
			delete(p.missingVendors, id)
		}
	}

	if !slices.ContainsFunc(p.columns, func(c *column) bool { return p.mayLinkWithinFile(c.field) && c.firstValue != "" }) {
		return
	}
	for _, g := range p.groups {
		if !g.heldBack {
			p.resolveLinksWithinFile(g)
			g.fields = p.updatedFields(g, fillKind, true)
			p.holdBackIfInvalid(g)
		}
	}
}

// holdBackIfInvalid holds a group back if the register would refuse its edit.
func (p *planner) holdBackIfInvalid(g *group) {
	edit := book.Edit{Row: g.row, Fields: g.fields}
	if err := store.CheckSize(edit); err != nil {
		p.holdBackGroup(g, "too-long", "", err.Error())
	} else if err := book.CheckEdit(p.table, edit); err != nil && !g.heldBack {
		code := "impossible"
		if err.Said.Code == fault.RowNameless {
			code = "no-name"
		}
		p.holdBackGroup(g, code, "", err.Message)
	}
}

// updatedFields returns the fields of a group's row with the group's values applied. Links that may
// refer to other lines are left out unless linksResolved is set. fillKind is the result of
// newKindFiller.
func (p *planner) updatedFields(g *group, fillKind func(*group, map[string]string), linksResolved bool) book.Fields {
	matchedByID := slices.ContainsFunc(g.lines, func(l *line) bool { return l.rowByID != nil })
	changes := make(map[string]string, len(g.values)+2)
	stored := g.row.Map()
	for field, text := range g.values {
		switch f, _ := p.table.Field(field); {
		// There is no change if the value is empty, is already stored, or is a link that is not
		// resolved yet.
		case text == "" || text == stored[field] || !linksResolved && p.mayLinkWithinFile(f):
		case f.IsLink():
			changes[field] = p.keepHiddenLinks(g.row, f, text)
		case !matchedByID && p.identifiesRow(field) && book.Fold(text) == book.Fold(stored[field]):
			// The value differs only in letter case or spacing, so the row keeps its spelling.
		default:
			changes[field] = text
		}
	}

	fillKind(g, changes)
	if len(changes) == 0 {
		return g.row.Fields
	}
	return g.row.With(changes)
}

// newKindFiller returns a function that adds the field "kind" to a group's changed values, if the
// field is empty and follows from other values. A row's kind follows from its category. A new
// contract is a licence if it has seats or the file is a list of licences.
func (p *planner) newKindFiller() func(*group, map[string]string) {
	kind, hasKind := p.table.Field("kind")
	kindReader := &column{choices: choicesBySynonym(p.table.Name, kind)}

	listsLicences := p.IsLicenceList
	for _, c := range p.columns {
		words := splitWords(c.heading)
		mentionsLicence := hasAnyWord(words, "licence licences licenced lizenz lizenzen lizenzschluessel")
		holdsKeys := c.target == targetSecret && hasAnyWord(words, "key serial")
		if c.target == "maintained" || mentionsLicence || holdsKeys {
			listsLicences = true
		}
	}

	return func(g *group, changes map[string]string) {
		fillIfUnset := func(field, text string) {
			isUnset := text != "" && g.values[field] == "" && g.row.Get(field) == ""
			if isUnset && p.columnByTarget[field] == nil {
				changes[field] = text
			}
		}

		if hasKind && changes["category"] != "" && g.row.Facts.GetKind() == "" {
			fillIfUnset("kind", kindReader.readChoice(changes["category"]))
		}
		lacksKind := p.table.Name == book.Contracts && g.isNew() && changes["kind"] == ""
		if lacksKind && (listsLicences || changes["seats"] != "") {
			fillIfUnset("kind", "licence")
		}
	}
}

// finishPlan makes the edits and completes the preview.
func (p *planner) finishPlan() {
	preview := p.Preview
	editedRows := map[book.ID]*book.Row{}
	for _, r := range p.addedVendors {
		p.Edits = append(p.Edits, book.Edit{Row: &book.Row{ID: r.ID, Table: r.Table, Customer: r.Customer}, Fields: r.Fields})
		preview.Vendors = append(preview.Vendors, r.Name())
		editedRows[r.ID] = r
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
		editedRows[g.row.ID] = &book.Row{ID: g.row.ID, Fields: g.fields, Facts: g.row.Facts}
	}

	for _, g := range slices.Concat(changed[:min(len(changed), maxPreviewRows)], added[:min(len(added), maxPreviewRows)]) {
		preview.Rows = append(preview.Rows, p.previewRow(g, editedRows))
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
		p.explainAllHeldBack()
	}
}

// previewRow describes a group's edit for the preview. editedRows holds every edited row as it will
// be after the import.
func (p *planner) previewRow(g *group, editedRows map[book.ID]*book.Row) *registerv1.ImportRow {
	row := &registerv1.ImportRow{Line: uint32(g.lines[0].Number), Name: clipForPreview(editedRows[g.row.ID].Name()), Customer: g.row.Customer, Added: g.isNew()}
	for _, field := range book.DifferingKeys(g.row.Fields, g.fields) {
		after := g.fields.Get(field)
		if f, _ := p.table.Field(field); f.IsLink() {
			var names []string
			for _, id := range parseIDs(after) {
				if linked := cmp.Or(editedRows[id], p.book.Row(id)); linked != nil {
					names = append(names, linked.Name())
				}
			}
			after = strings.Join(names, ", ")
		}
		row.Differences = append(row.Differences, &registerv1.Difference{Key: field, Before: clipForPreview(p.book.DisplayValue(g.row, field)), After: clipForPreview(after)})
	}
	return row
}

// clipForPreview shortens a text to maxPreviewChars characters, and makes it valid UTF-8.
func clipForPreview(text string) string {
	if utf8.RuneCountInString(text) > maxPreviewChars {
		text = fmt.Sprintf("%.*s…", maxPreviewChars, text)
	}
	return strings.ToValidUTF8(text, "\ufffd")
}

// addNote adds a note to the preview, unless there is already a note with this code and heading.
func (p *planner) addNote(code, heading, text, format string, args ...any) {
	if p.seenNotes[[2]string{code, heading}] {
		return
	}
	p.seenNotes[[2]string{code, heading}] = true
	p.Preview.Notes = append(p.Preview.Notes, &registerv1.ImportRemark{Code: code, Reason: fmt.Sprintf(format, args...), Column: heading, Text: clipForPreview(text)})
}

// addQuestion adds a question for the user to the preview, unless there is already a question with
// this code.
func (p *planner) addQuestion(code string, line int, text, format string, args ...any) {
	if !slices.ContainsFunc(p.Preview.Questions, func(q *registerv1.ImportRemark) bool { return q.GetCode() == code }) {
		p.Preview.Questions = append(p.Preview.Questions, &registerv1.ImportRemark{Code: code, Reason: fmt.Sprintf(format, args...), Line: uint32(line), Text: clipForPreview(text)})
	}
}

// holdBackLine records in the preview that a line is not imported, and returns the new remark.
func (p *planner) holdBackLine(line int, code, heading, text, reason string) *registerv1.ImportRemark {
	remark := &registerv1.ImportRemark{Code: code, Reason: reason, Line: uint32(line), Column: heading, Text: clipForPreview(text)}
	p.Preview.Held = append(p.Preview.Held, remark)
	return remark
}

// holdBackGroup records in the preview that none of a group's lines is imported. Each line's remark
// lists the numbers of the group's lines and of the related lines.
func (p *planner) holdBackGroup(g *group, code, heading, reason string, related ...*line) {
	var numbers []uint32
	for _, l := range slices.Concat(related[:min(len(related), maxRemarkLines)], g.lines[:min(len(g.lines), maxRemarkLines)]) {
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
