package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// guessTarget returns the target and the rank of a column for which the person has chosen none.
func (p *planner) guessTarget(c *column, heading string, below []sheet.Line) (target string, rank int) {
	m, known := p.vocabulary.lookup(heading)
	switch p.table.Name {
	case book.Components:
		if target, rank = p.guessForComponents(c, m, below); target != "" {
			return target, rank
		}
	case book.Contracts:
		if target, rank = p.guessForContracts(c, m, below); target != "" {
			return target, rank
		}
	}
	switch {
	case !known:
		return asExtra, 0
	case m.field == asID && !holdsIDs(c, below): // the IDs are another program's
		return "reference", 50
	case m.doubtful && !p.mostlyReadable(c, m.field, below):
		return asExtra, 0
	case m.doubtful && m.field == "cost": // "Value" beside a price is the book value
		return m.field, rankLastResort
	}
	return m.field, m.rank
}

// guessForComponents handles the headings of components whose meaning depends on their cells or on
// other columns. m is the heading's meaning in the vocabulary. For other headings the target is "".
func (p *planner) guessForComponents(c *column, m meaning, below []sheet.Line) (target string, rank int) {
	switch word := bareForm(c.heading); {
	case value.OneOf(word, "type devicetype") && p.hasHeading("role devicerole") && !p.hasHeading("model"):
		return "model", 50 // NetBox
	case word == "type" && c.index > 0 && value.OneOf(bareForm(p.columns[c.index-1].heading), "checkedout checkedoutto"):
		return asExtra, 0 // Snipe-IT says in this column whether a person or a place has the asset
	case value.OneOf(word, "title titel") && p.hasHeading("checkedout checkedoutto username employeeno manager city herausgegebenan benutzername vorgesetzter stadt"):
		return asExtra, 0 // the holder's job title
	case value.OneOf(word, "title titel"):
		return "name", rankLastResort
	case m.field == "address" && (p.hasHeading(postalHeadings) || !mostCellsPass(c, below, isOneWord)):
		return asExtra, 0 // a street address, whereas the field holds a host or a URL
	case word == "state" && p.hasHeading(postalHeadings) && (c.example == "" || !p.mostlyReadable(c, "state", below)):
		return asExtra, 0 // the state in a postal address
	case word == "owner" && !p.mostlyReadable(c, "owner", below), value.OneOf(word, "username benutzername login") && p.namesPeople(c, below):
		return "holder", 50
	case m.field == "warranty_ends" && m.doubtful && (c.unit != "" || !p.mostlyReadable(c, m.field, below)):
		if mostCellsPass(c, below, isLength) {
			return asWarrantyLength, m.rank
		}
		return asExtra, 0
	case m.field == "cost" && c.rate.months != 0: // a rent is no purchase price
		return asExtra, 0
	}
	return "", 0
}

// postalHeadings are the bare headings of the columns that accompany a postal address.
const postalHeadings = "city zip zipcode postcode postalcode stadt plz"

func isOneWord(cell sheet.Cell) bool { return !strings.Contains(cell.Text, " ") }

// guessForContracts does for contracts what guessForComponents does for components.
func (p *planner) guessForContracts(c *column, m meaning, below []sheet.Line) (target string, rank int) {
	switch word := bareForm(c.heading); {
	case due.IsRenewalFlag(c.heading) && c.unit == "":
		return p.guessRenewal(c, below), m.rank + 100
	case value.OneOf(word, "benutzer nutzer anwender") && c.example != "" && p.mostlyReadable(c, "seats", below):
		return "seats", 50
	case word == "total" && !p.hasHeading("avail available remaining") && slices.ContainsFunc(p.columns, func(c *column) bool { return c.rate.namesCost }):
		return asExtra, 0 // it may count seats or money
	case value.OneOf(word, "title titel"):
		return "name", rankLastResort
	}
	return "", 0
}

// guessRenewal returns the target of a column such as "Renewal", by whether its cells hold dates,
// lengths, or yes and no.
func (p *planner) guessRenewal(c *column, below []sheet.Line) string {
	var saysYes, hasLength bool
	for _, l := range below {
		cell := l.Cell(c.index)
		renews, known := due.SaysRenews(cell.Text)
		saysYes = saysYes || renews && cell.Text != "1"
		hasLength = hasLength || !known && isLength(cell)
	}
	switch {
	case c.example != "" && p.mostlyReadable(c, "expires", below):
		return asRenewalDate
	case hasLength && !saysYes:
		return "renews_months"
	}
	return asRenewalFlag
}

// isLength reports whether a cell holds a length of time: a period, a word such as "yearly", or a
// number that is too small to be a year.
func isLength(cell sheet.Cell) bool {
	if n, err := cell.Number(value.Notation{}); err == nil {
		return n < 1000
	}
	_, err := value.ParsePeriod(cell.WithUnit())
	return err == nil || monthsOf(bareForm(cell.Text), "") != 0
}

// findPersonColumn retargets a column "Name" that stands beside another column which names the row.
// In a list of who has which machine or seat, "Name" is the person's name.
func (p *planner) findPersonColumn(below []sheet.Line) {
	nameIndex := slices.IndexFunc(p.columns, func(c *column) bool { return c.target == "name" && c.rank == 0 })
	otherIndex := slices.IndexFunc(p.columns, func(c *column) bool {
		isWeakName := c.target == "name" && c.rank != 0 && c.rank < rankLastResort
		return isWeakName && c.example != ""
	})
	if nameIndex < 0 || otherIndex < 0 {
		return
	}
	name := p.columns[nameIndex]
	listsSeats := p.hasTarget("seats") && p.hasTarget(asSeatHolder) && !p.hasTarget("contact")
	otherNamesItem := value.OneOf(bareForm(p.columns[otherIndex].heading), "itemname assetname")
	isPerson := listsSeats || otherNamesItem || p.namesPeople(name, below) || p.recursInEmail(name, below)
	switch {
	case !isPerson:
	case p.table.Name == book.Contracts:
		name.target = asSeatHolder
	case p.table.Name == book.Components && mostCellsPass(name, below, func(cell sheet.Cell) bool { return !strings.ContainsAny(cell.Text, "0123456789") }):
		name.target = "holder"
		name.rank = 50
	}
}

// namesPeople reports whether at least half of a column's values are names or e-mail addresses of
// people in the register.
func (p *planner) namesPeople(c *column, below []sheet.Line) bool {
	people := map[string]bool{}
	for r := range p.book.Rows(book.People) {
		people[book.Fold(r.Get("name"))] = true
		people[book.Fold(r.Get("email"))] = true
	}
	return c.example != "" && mostCellsPass(c, below, func(cell sheet.Cell) bool { return people[book.Fold(cell.Text)] })
}

// recursInEmail reports whether a column's first value is a person's name, in that a word of it
// recurs in an e-mail address in the same line.
func (p *planner) recursInEmail(c *column, below []sheet.Line) bool {
	i := slices.IndexFunc(below, func(l sheet.Line) bool { return l.Cell(c.index).Text != "" })
	exampleWords := splitWords(c.example)
	// "Sam's laptop" has a person's name in it, but names a machine.
	if i < 0 || p.hasTarget("contact") || hasAny(exampleWords, "s laptop notebook macbook pc desktop phone handy tablet") {
		return false
	}
	for _, cell := range below[i].Cells {
		user, _, isAddress := strings.Cut(cell.Text, "@")
		if !isAddress {
			continue
		}
		for _, word := range exampleWords {
			if len(word) > 2 && strings.Contains(bareForm(user), word) {
				return true
			}
		}
	}
	return false
}

// hasHeading reports whether the bare form of one of the file's headings is in a list of words.
func (p *planner) hasHeading(list string) bool {
	return slices.ContainsFunc(p.columns, func(c *column) bool { return value.OneOf(bareForm(c.heading), list) })
}

func (p *planner) hasTarget(target string) bool {
	return slices.ContainsFunc(p.columns, func(c *column) bool { return c.target == target })
}

// holdsIDs reports whether a column is empty or has at least one ID of a row.
func holdsIDs(c *column, below []sheet.Line) bool {
	return c.example == "" || slices.ContainsFunc(below, func(l sheet.Line) bool {
		_, ok := book.ParseID(book.Fold(l.Cell(c.index).Text))
		return ok
	})
}

// mostCellsPass reports whether at least half of a column's values pass a test. It is true for an
// empty column.
func mostCellsPass(c *column, below []sheet.Line, test func(sheet.Cell) bool) bool {
	balance := 0
	for _, l := range below {
		switch cell := l.Cell(c.index); {
		case isBlank(cell.Text):
		case test(cell):
			balance++
		default:
			balance--
		}
	}
	return balance >= 0
}

// mostlyReadable reports whether at least half of a column's values can be read as the field with a
// key.
func (p *planner) mostlyReadable(c *column, key string, below []sheet.Line) bool {
	f, _ := p.table.Field(key)
	return mostCellsPass(c, below, p.readableAs(f))
}

// readableAs returns a test of whether a cell can be read as a field, with either order of day and
// month.
func (p *planner) readableAs(f book.Field) func(sheet.Cell) bool {
	reader := &column{key: f.Key, field: f, choices: choicesOf(p.table.Name, f), unit: "months", currencies: []string{"USD"}}
	return func(cell sheet.Cell) bool {
		for _, order := range []value.Order{value.DMY, value.MDY} {
			reader.notation.Order = order
			if _, err := reader.read(cell); err == nil {
				return true
			}
		}
		return false
	}
}
