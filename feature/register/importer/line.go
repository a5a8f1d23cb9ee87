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

// line is one of the file's, with its cells read.
type line struct {
	sheet.Line
	customer string
	// row is the one that its ID names. foreignID is an ID that names none of its customer.
	row       *book.Row
	foreignID string
	// values are in their stored form, and none is empty. Links that may lead to another line
	// are still as they were written.
	values map[string]string
	// lostKey says that it had a serial number or tag, which a spreadsheet has damaged.
	lostKey bool
	// hasHolder says that it names a holder, who need not be in the register.
	hasHolder bool
	// problems count only if it is imported.
	problems []*registerv1.ImportRemark
	// set is its root in matchKeys.
	set int
}

func (l *line) problem(c *column, code string, err error) {
	l.problems = append(l.problems, &registerv1.ImportRemark{
		Code: code, Reason: err.Error(), Line: uint32(l.Number), Column: c.heading, Text: clip(l.Cell(c.at).WithUnit()),
	})
}

// cell is that of a target's column, and empty where the file has none.
func (p *planner) cell(l sheet.Line, target string) sheet.Cell {
	if c := p.column[target]; c != nil {
		return l.Cell(c.at)
	}
	return sheet.Cell{}
}

// place finds a line's customer and the row of its ID, or else holds it back or asks.
func (p *planner) place(l *line) bool {
	var named *book.Row
	id, hasID := book.ParseID(book.Fold(p.cell(l.Line, asID).Text))
	if r := p.book.Row(id); hasID && r != nil && r.Table == p.table.Name {
		named = r
	}
	word, found := p.cell(l.Line, asCustomer).Text, true
	switch {
	case word != "" && !slices.Contains([]string{"rootentity", "stammentitaet", "hauptentitaet", "stammeinheit"}, bare(word)):
		l.customer, found = p.customerOf(word)
	case named != nil && (!p.Scope.Only || named.Customer == "" && p.column[asCustomer] != nil):
		l.customer = named.Customer
	case p.Scope.Only || len(p.Homes) == 1:
		l.customer = p.Homes[0]
	default:
		p.ask("customer", l.Number, "", "it is not clear which customer line %d belongs to", l.Number)
		return false
	}
	if !found || !p.book.Rights.Write.Has(l.customer) {
		p.holdLine(l.Number, "customer", p.headingOf(asCustomer), word, "there is no such customer whose register you may write; "+adviceFor("customer", p.headingOf(asCustomer)))
		return false
	}
	if named != nil && named.Customer == l.customer {
		l.row = named
	} else if hasID {
		l.foreignID = id.String()
	}
	return true
}

// customerOf knows a customer's code and name, also as the last part of a path.
func (p *planner) customerOf(word string) (code string, found bool) {
	if word == "-" {
		return "", true
	}
	for _, word := range []string{word, word[strings.LastIndex(word, ">")+1:]} {
		if code, found = p.Customer(word); found {
			break
		}
	}
	return code, found
}

// readCells fills in the values of a line. next is the line after it, or nil.
func (p *planner) readCells(l, next *line) {
	l.values = make(map[string]string, len(l.Cells))
	for _, c := range p.columns {
		cell := l.Cell(c.at)
		if c.key == "" || c.key == "holder" || cell.Text == "" {
			continue
		}
		text := book.Clean(cell.Text)
		switch {
		case text == "":
		case l.row != nil && !c.field.IsLink() && text == l.row.Get(c.key):
			l.values[c.key] = text // whatever it is, it was accepted once
		case cell.Kind == sheet.Error:
			l.problem(c, "error", errors.New("the spreadsheet shows an error in place of the value"))
			l.lostKey = l.lostKey || slices.Contains(keyFields(p.table.Name), c.key)
		case cell.Kind == sheet.Rounded && slices.Contains([]string{"tag", "serial", "phone", "reference", "account", "tracking"}, c.key):
			l.problem(c, "rounded", errors.New("a spreadsheet has rounded it, so digits are lost"))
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
			if stored, err := reader.read(cell); err != nil {
				l.problem(c, cmp.Or(map[string]string{"email": "email"}[c.key], string(c.field.Type)), err)
				if c.role != "" { // an extra field keeps any text
					l.values[c.key] = text
				}
			} else if stored != "" {
				l.values[c.key] = stored
			}
		}
	}
	name := book.Clean(p.cell(l.Line, asFirstName).Text + " " + p.cell(l.Line, asLastName).Text)
	if p.table.Name == book.Components {
		p.readHolder(l, name)
		p.takeFromStock(l, l.values, nil)
		p.endWarranty(l.values, "")
	} else if name != "" && l.values["name"] == "" {
		l.values["name"] = name
	}
	p.dropMerged(l, next)
	p.readCost(l)
	if fingerprint := p.fingerprint(l); fingerprint != "" && len(l.values) > 0 {
		l.values["fingerprint"] = fingerprint
	}
}

// isBlank tells whether a text says only that there is nothing.
func isBlank(text string) bool { return strings.Trim(text, "-–— ") == "" }

// isPlaceholder tells whether a text stands where there is no tag, address or link.
func isPlaceholder(text string) bool {
	return isBlank(text) || len(text) < 30 && slices.Contains([]string{
		"", "na", "ka", "none", "null", "unknown", "unassigned", "nobody", "tbd", "keine", "keiner", "ohne", "unbekannt",
		"notag", "noassettag", "noassetinformation", "notspecified", "defaultstring", "tobefilledbyoem",
	}, bare(text))
}

// read gives the stored form of a cell that is no link. It is empty for one that says nothing.
func (c *column) read(cell sheet.Cell) (string, error) {
	text := book.Clean(cell.Text)
	if c.field.Type != book.Text && c.field.Type != book.Long && isBlank(text) {
		return "", nil
	}
	switch c.field.Type {
	case book.Date:
		if strings.HasPrefix(text, "0000-00-00") { // as MySQL writes none
			return "", nil
		}
		d, err := cell.Date(c.notation)
		return d.String(), err
	case book.Money:
		m, err := c.amount(cell)
		return m.String(), err
	case book.Number:
		return c.number(cell)
	case book.Period:
		text = c.withUnit(cell)
	case book.Choice:
		if choice := c.choice(text); choice != "" {
			return choice, nil
		}
	default:
		switch {
		case c.key == "serial" && (book.SerialKey(text) == "" || isPlaceholder(text)), (c.key == "tag" || c.key == "email") && isPlaceholder(text):
			return "", nil
		case c.key == "email":
			if text = address(text); !strings.Contains(strings.Trim(text, "@"), "@") {
				return "", errors.New("it is not an e-mail address")
			}
		}
	}
	return c.field.Parse(text)
}

// address takes the e-mail address out of "NAME <ADDRESS>" and "mailto:ADDRESS".
func address(text string) string {
	if _, rest, found := strings.Cut(text, "<"); found && strings.HasSuffix(rest, ">") && strings.Contains(rest, "@") {
		text = rest[:len(rest)-1]
	}
	return strings.TrimPrefix(text, "mailto:")
}

func (c *column) countsMonths() bool {
	return c.target != asExtra && strings.HasSuffix(c.key, "_months")
}

// withUnit is a cell's text. A bare number gets the unit of its format, or else that of its column.
func (c *column) withUnit(cell sheet.Cell) string {
	if n, err := cell.Number(c.notation); err == nil {
		return strings.TrimSpace(strconv.Itoa(n) + " " + cmp.Or(cell.Unit(), c.unit))
	}
	return book.Clean(cell.WithUnit())
}

// number also reads a number of months that is written as "3 years", and a renewal that is
// "yearly" or "never".
func (c *column) number(cell sheet.Cell) (string, error) {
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
		if months := monthsOf(bare(text), ""); months != 0 {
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

// choice is the one that a word stands for, also in the plural, or empty. Snipe-IT adds to a state
// in brackets whether the thing is deployed or archived, and that overrules "in stock".
func (c *column) choice(text string) string {
	word := bare(text)
	if choice := cmp.Or(c.choices[word], c.choices[strings.TrimSuffix(word, "s")]); choice != "" {
		return choice
	}
	before, after, _ := strings.Cut(text, "(")
	choice, remark := c.choices[bare(before)], bare(after)
	if choice == inStock || choice == "" && value.OneOf(remark, "deployed archived") {
		return cmp.Or(c.choices[remark], choice)
	}
	return choice
}
