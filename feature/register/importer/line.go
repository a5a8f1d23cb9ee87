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
	// row is the stored row that the line's ID names. foreignID is the line's ID if that names no
	// row of the line's customer, as in an export from another mesh.
	row       *book.Row
	foreignID string
	// values are in their stored form, by key, and none is empty. Links that may lead to another
	// line of the file are still as they were written.
	values map[string]string
	// lostKey says that the line had a serial number or tag, which a spreadsheet has damaged.
	lostKey bool
	// hasHolder says that the line names a holder, who need not be in the register.
	hasHolder bool
	// problems are reported only if the line is imported.
	problems []*registerv1.ImportRemark
	// setRoot is the root of the line's set in the partition of matchKeys.
	setRoot int
}

// addProblem records that the line's cell in column c is not imported as it stands, and why.
func (l *line) addProblem(c *column, code string, err error) {
	l.problems = append(l.problems, &registerv1.ImportRemark{
		Code: code, Reason: err.Error(), Line: uint32(l.Number), Column: c.heading, Text: clip(l.Cell(c.index).WithUnit()),
	})
}

// cell returns a line's cell in the column of a target, or an empty cell if the file has no such
// column.
func (p *planner) cell(l sheet.Line, target string) sheet.Cell {
	if c := p.columnFor[target]; c != nil {
		return l.Cell(c.index)
	}
	return sheet.Cell{}
}

// resolveCustomer sets a line's customer, and the row that its ID names. If the customer is unclear
// it asks a question, and if the customer is unknown or not writable it holds the line back. It
// returns false in both cases.
func (p *planner) resolveCustomer(l *line) bool {
	var rowOfID *book.Row
	id, hasID := book.ParseID(book.Fold(p.cell(l.Line, asID).Text))
	if r := p.book.Row(id); hasID && r != nil && r.Table == p.table.Name {
		rowOfID = r
	}
	word := p.cell(l.Line, asCustomer).Text
	// GLPI's root entity stands for no customer in particular.
	isRootEntity := slices.Contains([]string{"rootentity", "stammentitaet", "hauptentitaet", "stammeinheit"}, bareForm(word))
	found := true
	switch {
	case word != "" && !isRootEntity:
		l.customer, found = p.customerOf(word)
	case rowOfID != nil && (!p.Scope.Only || rowOfID.Customer == "" && p.columnFor[asCustomer] != nil):
		l.customer = rowOfID.Customer
	case p.Scope.Only || len(p.DefaultCustomers) == 1:
		l.customer = p.DefaultCustomers[0]
	default:
		p.ask("customer", l.Number, "", "it is not clear which customer line %d belongs to", l.Number)
		return false
	}
	if !found || !p.book.Rights.Write.Has(l.customer) {
		p.holdBackLine(l.Number, "customer", p.headingOf(asCustomer), word, "there is no such customer whose register you may write; "+adviceFor("customer", p.headingOf(asCustomer)))
		return false
	}
	if rowOfID != nil && rowOfID.Customer == l.customer {
		l.row = rowOfID
	} else if hasID {
		l.foreignID = id.String()
	}
	return true
}

// customerOf returns the code of the customer that a cell names by code or name. The name may be
// the last part of a path such as "Root > Acme".
func (p *planner) customerOf(word string) (code string, found bool) {
	if word == "-" {
		return "", true
	}
	for _, candidate := range []string{word, word[strings.LastIndex(word, ">")+1:]} {
		if code, found = p.Customer(candidate); found {
			break
		}
	}
	return code, found
}

// readCells fills in the values of a line. next is the line after it, or nil.
func (p *planner) readCells(l, next *line) {
	l.values = make(map[string]string, len(l.Cells))
	for _, c := range p.columns {
		cell := l.Cell(c.index)
		if c.key == "" || c.key == "holder" || cell.Text == "" {
			continue
		}
		text := book.Clean(cell.Text)
		switch {
		case text == "":
		case l.row != nil && !c.field.IsLink() && text == l.row.Get(c.key):
			l.values[c.key] = text // the row has this value already, so it need not be readable
		case cell.Kind == sheet.Error:
			l.addProblem(c, "error", errors.New("the spreadsheet shows an error in place of the value"))
			l.lostKey = l.lostKey || slices.Contains(keyFields(p.table.Name), c.key)
		case cell.Kind == sheet.Rounded && slices.Contains([]string{"tag", "serial", "phone", "reference", "account", "tracking"}, c.key):
			l.addProblem(c, "rounded", errors.New("a spreadsheet has rounded it, so digits are lost"))
			l.lostKey = l.lostKey || slices.Contains(keyFields(p.table.Name), c.key)
		case c.field.IsLink() && isPlaceholder(text):
		case p.linksToFile(c.field):
			l.values[c.key] = text
		case c.field.IsLink():
			p.readLink(l, c, text)
		default:
			reader := c
			if c.field.Type == book.Money {
				reader = p.withCurrency(c, l.Line)
			}
			stored, err := reader.read(cell)
			impossible := c.field.CheckValue(stored)
			if err != nil {
				code := string(c.field.Type)
				if c.key == "email" {
					code = "email"
				}
				l.addProblem(c, code, err)
				if c.role != "" { // an extra field keeps any text
					l.values[c.key] = text
				}
			} else if impossible != nil && c.role == "" {
				l.addProblem(c, "impossible", impossible)
			} else if stored != "" {
				l.values[c.key] = stored
			}
		}
	}
	name := book.Clean(p.cell(l.Line, asFirstName).Text + " " + p.cell(l.Line, asLastName).Text)
	if p.table.Name == book.Components {
		p.readHolder(l, name)
		p.takeFromStock(l, l.values, nil)
		p.deriveWarrantyEnd(l.values, "")
	} else if name != "" && l.values["name"] == "" {
		l.values["name"] = name
	}
	p.dropMerged(l, next)
	p.readCost(l)
	if fingerprint := p.fingerprint(l); fingerprint != "" && len(l.values) > 0 {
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
	}, bareForm(text))
}

// read returns the stored form of a cell that is no link. It returns "" for a blank cell or a
// placeholder.
func (c *column) read(cell sheet.Cell) (string, error) {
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
		text = c.withUnit(cell)
	case book.Choice:
		if choice := c.readChoice(text); choice != "" {
			return choice, nil
		}
	default:
		switch {
		case c.key == "serial" && (book.SerialKey(text) == "" || isPlaceholder(text)), (c.key == "tag" || c.key == "email") && isPlaceholder(text):
			return "", nil
		case c.key == "email":
			text = emailAddress(text)
			if !strings.Contains(strings.Trim(text, "@"), "@") {
				return "", errors.New("it is not an e-mail address")
			}
		}
	}
	return c.field.Parse(text)
}

// emailAddress takes the e-mail address out of "NAME <ADDRESS>" and "mailto:ADDRESS". It returns
// any other text as it is.
func emailAddress(text string) string {
	if _, rest, found := strings.Cut(text, "<"); found && strings.HasSuffix(rest, ">") && strings.Contains(rest, "@") {
		text = rest[:len(rest)-1]
	}
	return strings.TrimPrefix(text, "mailto:")
}

// countsMonths reports whether the column's field is a number of months, such as term_months.
func (c *column) countsMonths() bool {
	return c.target != asExtra && strings.HasSuffix(c.key, "_months")
}

// withUnit returns a cell's text with its unit. A number alone gets the unit of its format, or else
// the unit of its column.
func (c *column) withUnit(cell sheet.Cell) string {
	if n, err := cell.Number(c.notation); err == nil {
		return strings.TrimSpace(strconv.Itoa(n) + " " + cmp.Or(cell.Unit(), c.unit))
	}
	return book.Clean(cell.WithUnit())
}

// readNumber returns the stored form of a number. For a number of months it also reads "3 years",
// and for a renewal "yearly" or "never".
func (c *column) readNumber(cell sheet.Cell) (string, error) {
	if !c.countsMonths() {
		n, err := cell.Number(c.notation)
		return strconv.Itoa(n), err
	}
	text := c.withUnit(cell)
	period, err := value.ParsePeriod(text)
	if err != nil && c.key == "renews_months" {
		if renews, known := due.SaysRenews(text); known && !renews {
			return "0", nil
		}
		if months := monthsOf(bareForm(text), ""); months != 0 {
			return strconv.Itoa(months), nil
		}
	}
	switch {
	case err != nil && isDigits(text):
		return "", fmt.Errorf("it may count months or years; write the unit in the cell or the heading, or add --map %s for months", mapArgument(c.heading, c.key))
	case err != nil || period.Days != 0:
		return "", errors.New("it is not a whole number of months")
	}
	return strconv.Itoa(period.Months), nil
}

// readChoice returns the choice that a text stands for, also in the plural, or "". Snipe-IT adds to
// a state in brackets whether the asset is deployed or archived, and that overrules "in stock".
func (c *column) readChoice(text string) string {
	word := bareForm(text)
	if choice := cmp.Or(c.choices[word], c.choices[strings.TrimSuffix(word, "s")]); choice != "" {
		return choice
	}
	before, after, _ := strings.Cut(text, "(")
	choice := c.choices[bareForm(before)]
	remark := bareForm(after)
	if choice == inStock || choice == "" && value.OneOf(remark, "deployed archived") {
		return cmp.Or(c.choices[remark], choice)
	}
	return choice
}
