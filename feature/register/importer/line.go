package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// line is a line of the file, with the values that were read from its cells.
type line struct {
	sheet.Line
	customer string
	// rowByID is the stored row that the line's ID refers to, or nil. If the line has an ID that
	// belongs to no row of its customer, as in an export from another mesh, foreignID holds the ID
	// instead.
	rowByID   *book.Row
	foreignID string
	// values maps a field's key to the line's value in stored form. No value is empty. A link that
	// may refer to another line of the file is not resolved yet, and keeps the text of its cell.
	values map[string]string
	// hasDamagedIdentifier is true if a spreadsheet has damaged an identifier of the line, such as
	// its serial number or asset tag.
	hasDamagedIdentifier bool
	// hasHolder is true if the line names a holder, even one who is not in the register.
	hasHolder bool
	// problems are reported only if the line is imported.
	problems []*registerv1.ImportRemark
	// setRoot is the root of the line's set in the unionFind of matchByIdentifiers.
	setRoot int
}

// addProblem records that the line's cell in column c cannot be imported as it stands. err gives
// the reason.
func (l *line) addProblem(c *column, code string, err error) {
	l.problems = append(l.problems, &registerv1.ImportRemark{
		Code: code, Reason: err.Error(), Line: uint32(l.Number), Column: c.heading, Text: clipForPreview(l.Cell(c.index).WithUnit()),
	})
}

// cellForTarget returns the line's cell in the column with the given target, or an empty cell if
// the file has no such column.
func (p *planner) cellForTarget(l sheet.Line, target string) sheet.Cell {
	if c := p.columnByTarget[target]; c != nil {
		return l.Cell(c.index)
	}
	return sheet.Cell{}
}

// resolveCustomer sets a line's customer and the row that its ID refers to, and reports whether it
// succeeded. If the customer is unclear, it adds a question to the preview. If the customer is
// unknown, or the user may not write that customer's rows, it holds the line back.
func (p *planner) resolveCustomer(l *line) bool {
	var rowByID *book.Row
	id, hasID := book.ParseID(book.Fold(p.cellForTarget(l.Line, targetID).Text))
	if r := p.book.Row(id); hasID && r != nil && r.Table == p.table.Name {
		rowByID = r
	}

	customerText := p.cellForTarget(l.Line, targetCustomer).Text
	// The asset manager GLPI writes its root entity where there is no particular customer.
	isRootEntity := slices.Contains([]string{"rootentity", "stammentitaet", "hauptentitaet", "stammeinheit"}, normaliseText(customerText))
	found := true
	// The customer comes from the line's cell, or else from the row that its ID refers to, or else
	// from the default. If the user has named a customer, the row counts only if it is the
	// provider's (code "") and the file has a column of customers.
	switch {
	case customerText != "" && !isRootEntity:
		l.customer, found = p.findCustomer(customerText)
	case rowByID != nil && (!p.Scope.OneCustomer || rowByID.Customer == "" && p.columnByTarget[targetCustomer] != nil):
		l.customer = rowByID.Customer
	case p.Scope.OneCustomer || len(p.DefaultCustomers) == 1:
		l.customer = p.DefaultCustomers[0]
	default:
		p.addQuestion("customer", l.Number, "", "it is not clear which customer line %d belongs to", l.Number)
		return false
	}

	if !found || !p.book.Rights.Write.Has(l.customer) {
		p.holdBackLine(l.Number, "customer", p.headingOf(targetCustomer), customerText, "there is no such customer whose register you may write; "+adviceForHeldLine("customer", p.headingOf(targetCustomer)))
		return false
	}

	if rowByID != nil && rowByID.Customer == l.customer {
		l.rowByID = rowByID
	} else if hasID {
		l.foreignID = id.String()
	}
	return true
}

// findCustomer returns the code of the customer that text names by code or by name. The name may be
// the last part of a path such as "Root > Acme". The text "-" means no customer, whose code is "".
func (p *planner) findCustomer(text string) (code string, found bool) {
	if text == "-" {
		return "", true
	}
	for _, candidate := range []string{text, text[strings.LastIndex(text, ">")+1:]} {
		if code, found = p.LookUpCustomer(candidate); found {
			break
		}
	}
	return code, found
}

// readCells fills in l.values from the line's cells. next is the following line, or nil.
func (p *planner) readCells(l, next *line) {
	l.values = make(map[string]string, len(l.Cells))
	for _, c := range p.columns {
		cell := l.Cell(c.index)
		// The holder may have several columns, so readHolder reads it afterwards.
		if c.fieldKey == "" || c.fieldKey == "holder" || cell.Text == "" {
			continue
		}

		text := book.Clean(cell.Text)
		switch {
		case text == "":
		case l.rowByID != nil && !c.field.IsLink() && text == l.rowByID.Get(c.fieldKey):
			l.values[c.fieldKey] = text // the row already has this value, so accept it without parsing
		case cell.Kind == sheet.Error:
			l.addProblem(c, "error", errors.New("the spreadsheet shows an error in place of the value"))
			l.hasDamagedIdentifier = l.hasDamagedIdentifier || slices.Contains(identifierFields(p.table.Name), c.fieldKey)
		case cell.Kind == sheet.Rounded && slices.Contains([]string{"tag", "serial", "phone", "reference", "account", "tracking"}, c.fieldKey):
			l.addProblem(c, "rounded", errors.New("a spreadsheet has rounded it, so digits are lost"))
			l.hasDamagedIdentifier = l.hasDamagedIdentifier || slices.Contains(identifierFields(p.table.Name), c.fieldKey)
		// A placeholder such as "n/a" links to nothing.
		case c.field.IsLink() && isPlaceholder(text):
		case p.mayLinkWithinFile(c.field):
			// resolveLinksWithinFile resolves this link later.
			l.values[c.fieldKey] = text
		case c.field.IsLink():
			p.readLink(l, c, text)
		default:
			reader := c
			if c.field.Type == book.Money {
				reader = p.withLineCurrency(c, l.Line)
			}
			stored, err := reader.readCell(cell)
			checkErr := c.field.CheckValue(stored)
			if err != nil {
				code := string(c.field.Type)
				if c.fieldKey == "email" {
					code = "email"
				}
				l.addProblem(c, code, err)
				if c.role != "" { // a column with a role is an extra field, which keeps even unreadable text
					l.values[c.fieldKey] = text
				}
			} else if checkErr != nil && c.role == "" {
				l.addProblem(c, "impossible", checkErr)
			} else if stored != "" {
				l.values[c.fieldKey] = stored
			}
		}
	}

	// Work out the values that depend on several cells.
	fullName := book.Clean(p.cellForTarget(l.Line, targetFirstName).Text + " " + p.cellForTarget(l.Line, targetLastName).Text)
	if p.table.Name == book.Components {
		p.readHolder(l, fullName)
		p.markInUseIfHeld(l, l.values, nil)
		p.deriveWarrantyEnd(l.values, "")
	} else if fullName != "" && l.values["name"] == "" {
		l.values["name"] = fullName
	}

	p.dropMergedAmounts(l, next)
	p.readCost(l)
	if fingerprint := p.licenceFingerprint(l); fingerprint != "" && len(l.values) > 0 {
		l.values["fingerprint"] = fingerprint
	}
}

// isBlank reports whether a text has only dashes and spaces.
func isBlank(text string) bool { return strings.Trim(text, "-–— ") == "" }

// isPlaceholder reports whether a text, such as "n/a", stands for a missing tag, address or link.
func isPlaceholder(text string) bool {
	return isBlank(text) || len(text) < 30 && slices.Contains([]string{
		"", "na", "ka", "none", "null", "unknown", "unassigned", "nobody", "tbd", "keine", "keiner", "ohne", "unbekannt",
		"notag", "noassettag", "noassetinformation", "notspecified", "defaultstring", "tobefilledbyoem",
	}, normaliseText(text))
}

// readCell returns the stored form of a cell's value. It returns "" for a blank cell or a
// placeholder. It is not used for links.
func (c *column) readCell(cell sheet.Cell) (string, error) {
	text := book.Clean(cell.Text)
	if c.field.Type != book.Text && c.field.Type != book.Long && isBlank(text) {
		return "", nil
	}

	switch c.field.Type {
	case book.Date:
		if strings.HasPrefix(text, "0000-00-00") { // MySQL writes this for no date
			return "", nil
		}
		d, err := cell.Date(c.notation)
		return d.String(), err
	case book.Money:
		m, err := c.readAmount(cell)
		return m.String(), err
	case book.Number:
		return c.readNumber(cell)
	case book.Period:
		text = c.textWithUnit(cell)
	case book.Choice:
		if choice := c.readChoice(text); choice != "" {
			return choice, nil
		}
	default:
		switch {
		case c.fieldKey == "serial" && (book.SerialKey(text) == "" || isPlaceholder(text)), (c.fieldKey == "tag" || c.fieldKey == "email") && isPlaceholder(text):
			return "", nil
		case c.fieldKey == "email":
			text = extractEmailAddress(text)
			if !strings.Contains(strings.Trim(text, "@"), "@") {
				return "", errors.New("it is not an e-mail address")
			}
		}
	}
	return c.field.Parse(text)
}

// extractEmailAddress returns the address in "NAME <ADDRESS>" or "mailto:ADDRESS". It returns any
// other text unchanged.
func extractEmailAddress(text string) string {
	if _, rest, found := strings.Cut(text, "<"); found && strings.HasSuffix(rest, ">") && strings.Contains(rest, "@") {
		text = rest[:len(rest)-1]
	}
	return strings.TrimPrefix(text, "mailto:")
}

// countsMonths reports whether the column's field is a number of months, such as term_months.
func (c *column) countsMonths() bool {
	return c.target != targetExtra && strings.HasSuffix(c.fieldKey, "_months")
}

// textWithUnit returns a cell's text with its unit of time. A plain number gets the unit of the
// cell's number format, or else the column's unit.
func (c *column) textWithUnit(cell sheet.Cell) string {
	if n, err := cell.Number(c.notation); err == nil {
		return strings.TrimSpace(strconv.Itoa(n) + " " + cmp.Or(cell.Unit(), c.timeUnit))
	}
	return book.Clean(cell.WithUnit())
}

// readNumber returns the stored form of a number. If the column counts months, it also accepts a
// period such as "3 years". For the field renews_months, it also accepts words such as "yearly" and
// "never".
func (c *column) readNumber(cell sheet.Cell) (string, error) {
	if !c.countsMonths() {
		n, err := cell.Number(c.notation)
		return strconv.Itoa(n), err
	}

	text := c.textWithUnit(cell)
	period, err := value.ParsePeriod(text)
	if err != nil && c.fieldKey == "renews_months" {
		if renews, known := due.ParseRenewalFlag(text); known && !renews {
			return "0", nil
		}
		if months := monthsInPeriod(normaliseText(text), ""); months != 0 {
			return strconv.Itoa(months), nil
		}
	}

	switch {
	case err != nil && isDigits(text):
		return "", fmt.Errorf("it may count months or years; write the unit in the cell or the heading, or add --map %s for months", mapArgument(c.heading, c.fieldKey))
	case err != nil || period.Days != 0:
		return "", errors.New("it is not a whole number of months")
	}
	return strconv.Itoa(period.Months), nil
}

// readChoice returns the choice that text means, or "". It also accepts the plural of a choice.
func (c *column) readChoice(text string) string {
	word := normaliseText(text)
	if choice := cmp.Or(c.choices[word], c.choices[strings.TrimSuffix(word, "s")]); choice != "" {
		return choice
	}

	// Snipe-IT writes states such as "Ready to Deploy (deployed)". The remark in brackets overrules
	// the state "in stock", and "deployed" or "archived" also stands in for an unknown state.
	before, after, _ := strings.Cut(text, "(")
	choice := c.choices[normaliseText(before)]
	remark := normaliseText(after)
	if choice == inStock || choice == "" && value.OneOf(remark, "deployed archived") {
		return cmp.Or(c.choices[remark], choice)
	}
	return choice
}
