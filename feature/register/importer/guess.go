package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// lastResort is the rank of a heading that loses even to an empty column with a better one.
const lastResort = 2000

// guess gives the target of a heading that nobody has chosen one for.
func (p *planner) guess(c *column, heading string, below []sheet.Line) (target string, rank int) {
	m, known := p.vocabulary.of(heading)
	switch p.table.Name {
	case book.Components:
		if target, rank = p.guessOfComponent(c, m, below); target != "" {
			return target, rank
		}
	case book.Contracts:
		if target, rank = p.guessOfContract(c, m, below); target != "" {
			return target, rank
		}
	}
	switch {
	case !known:
		return asExtra, 0
	case m.field == asID && !holdsIDs(c, below): // another program's
		return "reference", 50
	case m.doubtful && !p.mostlyReadable(c, m.field, below):
		return asExtra, 0
	case m.doubtful && m.field == "cost": // "Value" beside a price is the book value
		return m.field, lastResort
	}
	return m.field, m.rank
}

// guessOfComponent knows the headings whose meaning depends on their cells or on other columns.
// Its target is empty for the others.
func (p *planner) guessOfComponent(c *column, m meaning, below []sheet.Line) (target string, rank int) {
	switch word := bare(c.heading); {
	case value.OneOf(word, "type devicetype") && p.hasHeading("role devicerole") && !p.hasHeading("model"):
		return "model", 50 // NetBox
	case word == "type" && c.at > 0 && value.OneOf(bare(p.columns[c.at-1].heading), "checkedout checkedoutto"):
		return asExtra, 0 // Snipe-IT says here whether a person or a place has it
	case value.OneOf(word, "title titel") && p.hasHeading("checkedout checkedoutto username employeeno manager city herausgegebenan benutzername vorgesetzter stadt"):
		return asExtra, 0 // the holder's job title
	case value.OneOf(word, "title titel"):
		return "name", lastResort
	case m.field == "address" && (p.hasHeading(postalHeadings) || !mostly(c, below, isOneWord)):
		return asExtra, 0 // a street, where the field is a host or a URL
	case word == "state" && p.hasHeading(postalHeadings) && (c.example == "" || !p.mostlyReadable(c, "state", below)):
		return asExtra, 0
	case word == "owner" && !p.mostlyReadable(c, "owner", below), value.OneOf(word, "username benutzername login") && p.namesPeople(c, below):
		return "holder", 50
	case m.field == "warranty_ends" && m.doubtful && (c.unit != "" || !p.mostlyReadable(c, m.field, below)):
		if mostly(c, below, isLength) {
			return asWarrantyLength, m.rank
		}
		return asExtra, 0
	case m.field == "cost" && c.rate.months != 0: // a rent is no purchase price
		return asExtra, 0
	}
	return "", 0
}

// postalHeadings are those of the columns beside a postal address.
const postalHeadings = "city zip zipcode postcode postalcode stadt plz"

func isOneWord(cell sheet.Cell) bool { return !strings.Contains(cell.Text, " ") }

// guessOfContract does for contracts what guessOfComponent does for components.
func (p *planner) guessOfContract(c *column, m meaning, below []sheet.Line) (target string, rank int) {
	switch word := bare(c.heading); {
	case due.IsRenewalFlag(c.heading) && c.unit == "":
		return p.guessRenewal(c, below), m.rank + 100
	case value.OneOf(word, "benutzer nutzer anwender") && c.example != "" && p.mostlyReadable(c, "seats", below):
		return "seats", 50
	case word == "total" && !p.hasHeading("avail available remaining") && slices.ContainsFunc(p.columns, func(c *column) bool { return c.rate.named }):
		return asExtra, 0 // it may count seats or money
	case value.OneOf(word, "title titel"):
		return "name", lastResort
	}
	return "", 0
}

// guessRenewal tells by the cells whether a column "Renewal" has dates, lengths, or yes and no.
func (p *planner) guessRenewal(c *column, below []sheet.Line) string {
	var saysYes, hasLength bool
	for _, l := range below {
		cell := l.Cell(c.at)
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

// isLength tells whether a cell has a period, a word such as "yearly", or a number that is no year.
func isLength(cell sheet.Cell) bool {
	if n, err := cell.Number(value.Notation{}); err == nil {
		return n < 1000
	}
	_, err := value.ParsePeriod(cell.WithUnit())
	return err == nil || monthsOf(bare(cell.Text), "") != 0
}

// findPersonColumn looks at a column "Name" beside another that names the row. In a list of
// who has which machine or seat, it is the person's.
func (p *planner) findPersonColumn(below []sheet.Line) {
	at := slices.IndexFunc(p.columns, func(c *column) bool { return c.target == "name" && c.rank == 0 })
	other := slices.IndexFunc(p.columns, func(c *column) bool {
		return c.target == "name" && c.rank != 0 && c.rank < lastResort && c.example != ""
	})
	if at < 0 || other < 0 {
		return
	}
	name := p.columns[at]
	listsSeats := p.hasTarget("seats") && p.hasTarget(asSeatHolder) && !p.hasTarget("contact")
	isPerson := listsSeats || value.OneOf(bare(p.columns[other].heading), "itemname assetname") || p.namesPeople(name, below) || p.matchesAddress(name, below)
	switch {
	case !isPerson:
	case p.table.Name == book.Contracts:
		name.target = asSeatHolder
	case p.table.Name == book.Components && mostly(name, below, func(cell sheet.Cell) bool { return !strings.ContainsAny(cell.Text, "0123456789") }):
		name.target = "holder"
		name.rank = 50
	}
}

// namesPeople tells whether a column has mostly the names or addresses of people in the register.
func (p *planner) namesPeople(c *column, below []sheet.Line) bool {
	people := map[string]bool{}
	for r := range p.book.Rows(book.People) {
		people[book.Fold(r.Get("name"))] = true
		people[book.Fold(r.Get("email"))] = true
	}
	return c.example != "" && mostly(c, below, func(cell sheet.Cell) bool { return people[book.Fold(cell.Text)] })
}

// matchesAddress tells whether a column's first value is a name that recurs in an e-mail address of its line.
func (p *planner) matchesAddress(c *column, below []sheet.Line) bool {
	i := slices.IndexFunc(below, func(l sheet.Line) bool { return l.Cell(c.at).Text != "" })
	if i < 0 || p.hasTarget("contact") || hasAny(words(c.example), "s laptop notebook macbook pc desktop phone handy tablet") {
		return false
	}
	return slices.ContainsFunc(below[i].Cells, func(cell sheet.Cell) bool {
		user, _, isAddress := strings.Cut(cell.Text, "@")
		return isAddress && slices.ContainsFunc(words(c.example), func(word string) bool { return len(word) > 2 && strings.Contains(bare(user), word) })
	})
}

// hasHeading tells whether the file has one of some headings, in their bare form.
func (p *planner) hasHeading(list string) bool {
	return slices.ContainsFunc(p.columns, func(c *column) bool { return value.OneOf(bare(c.heading), list) })
}

func (p *planner) hasTarget(target string) bool {
	return slices.ContainsFunc(p.columns, func(c *column) bool { return c.target == target })
}

func holdsIDs(c *column, below []sheet.Line) bool {
	return c.example == "" || slices.ContainsFunc(below, func(l sheet.Line) bool {
		_, ok := book.ParseID(book.Fold(l.Cell(c.at).Text))
		return ok
	})
}

// mostly tells whether at least half of a column's values pass a test.
func mostly(c *column, below []sheet.Line, test func(sheet.Cell) bool) bool {
	balance := 0
	for _, l := range below {
		switch cell := l.Cell(c.at); {
		case isBlank(cell.Text):
		case test(cell):
			balance++
		default:
			balance--
		}
	}
	return balance >= 0
}

// mostlyReadable tells whether at least half of a column's values suit a field.
func (p *planner) mostlyReadable(c *column, key string, below []sheet.Line) bool {
	f, _ := p.table.Field(key)
	return mostly(c, below, p.suits(f))
}

// suits gives the test whether a cell can be read as a field, in some notation.
func (p *planner) suits(f book.Field) func(sheet.Cell) bool {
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
