package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// guessTarget returns the target and the rank of a column that the user has not mapped with --map.
func (p *planner) guessTarget(c *column, heading string, lines []sheet.Line) (target string, rank int) {
	meaning, known := p.vocabulary.lookUpHeading(heading)
	switch p.table.Name {
	case book.Components:
		if target, rank = p.guessForComponents(c, meaning, lines); target != "" {
			return target, rank
		}
	case book.Contracts:
		if target, rank = p.guessForContracts(c, meaning, lines); target != "" {
			return target, rank
		}
	}

	switch {
	case !known:
		return targetExtra, 0
	case meaning.target == targetID && !holdsIDs(c, lines): // the IDs come from another program
		return "reference", 50
	case meaning.isTentative && !p.isMostlyReadable(c, meaning.target, lines):
		return targetExtra, 0
	case meaning.isTentative && meaning.target == "cost":
		// beside a price, a column "Value" is the book value
		return meaning.target, rankLastResort
	}
	return meaning.target, meaning.rank
}

// guessForComponents guesses the target of a column in a list of components, if the heading's
// meaning depends on the cells or on other columns. meaning comes from the vocabulary. For all
// other headings, the function returns the target "".
func (p *planner) guessForComponents(c *column, meaning headingMeaning, lines []sheet.Line) (target string, rank int) {
	switch heading := normaliseText(c.heading); {
	case value.OneOf(heading, "type devicetype") && p.hasHeading("role devicerole") && !p.hasHeading("model"):
		return "model", 50 // NetBox calls the model "Type"
	case heading == "type" && c.index > 0 && value.OneOf(normaliseText(p.columns[c.index-1].heading), "checkedout checkedoutto"):
		return targetExtra, 0 // in Snipe-IT, this column says whether a person or a place has the asset
	case value.OneOf(heading, "title titel") && p.hasHeading("checkedout checkedoutto username employeeno manager city herausgegebenan benutzername vorgesetzter stadt"):
		return targetExtra, 0 // the holder's job title
	case value.OneOf(heading, "title titel"):
		return "name", rankLastResort
	case meaning.target == "address" && (p.hasHeading(postalHeadings) || !mostCellsPass(c, lines, isOneWord)):
		return targetExtra, 0 // a street address, whereas the field holds a host or a URL
	case heading == "state" && p.hasHeading(postalHeadings) && (c.firstValue == "" || !p.isMostlyReadable(c, "state", lines)):
		return targetExtra, 0 // the state in a postal address
	case heading == "owner" && !p.isMostlyReadable(c, "owner", lines), value.OneOf(heading, "username benutzername login") && p.namesPeople(c, lines):
		return "holder", 50
	case meaning.target == "warranty_ends" && meaning.isTentative && (c.timeUnit != "" || !p.isMostlyReadable(c, meaning.target, lines)):
		if mostCellsPass(c, lines, isDuration) {
			return roleWarrantyLength, meaning.rank
		}
		return targetExtra, 0
	case meaning.target == "cost" && c.rate.months != 0: // a recurring cost is not a purchase price
		return targetExtra, 0
	}
	return "", 0
}

// postalHeadings lists the normalised headings of the columns that accompany a postal address.
const postalHeadings = "city zip zipcode postcode postalcode stadt plz"

func isOneWord(cell sheet.Cell) bool { return !strings.Contains(cell.Text, " ") }

// guessForContracts does for contracts what guessForComponents does for components.
func (p *planner) guessForContracts(c *column, meaning headingMeaning, lines []sheet.Line) (target string, rank int) {
	switch heading := normaliseText(c.heading); {
	case due.IsRenewalFlag(c.heading) && c.timeUnit == "":
		return p.guessRenewal(c, lines), meaning.rank + 100
	case value.OneOf(heading, "benutzer nutzer anwender") && c.firstValue != "" && p.isMostlyReadable(c, "seats", lines):
		return "seats", 50
	case heading == "total" && !p.hasHeading("avail available remaining") && slices.ContainsFunc(p.columns, func(c *column) bool { return c.rate.hasCostWord }):
		return targetExtra, 0 // "Total" could count seats or money
	case value.OneOf(heading, "title titel"):
		return "name", rankLastResort
	}
	return "", 0
}

// guessRenewal returns the target of a column such as "Renewal". The target depends on whether the
// cells hold dates, lengths of time, or yes and no.
func (p *planner) guessRenewal(c *column, lines []sheet.Line) string {
	var saysYes, hasDuration bool
	for _, l := range lines {
		cell := l.Cell(c.index)
		renews, known := due.ParseRenewalFlag(cell.Text)
		// The text "1" does not count as yes, because it may be a length of time.
		saysYes = saysYes || renews && cell.Text != "1"
		hasDuration = hasDuration || !known && isDuration(cell)
	}

	switch {
	case c.firstValue != "" && p.isMostlyReadable(c, "expires", lines):
		return roleRenewalDate
	case hasDuration && !saysYes:
		return "renews_months"
	}
	return roleRenewalFlag
}

// isDuration reports whether a cell holds a length of time: a period such as "3 years", a word such
// as "yearly", or a number that is too small to be a calendar year.
func isDuration(cell sheet.Cell) bool {
	if n, err := cell.Number(value.Notation{}); err == nil {
		return n < 1000
	}
	_, err := value.ParsePeriod(cell.WithUnit())
	return err == nil || monthsInPeriod(normaliseText(cell.Text), "") != 0
}

// retargetPersonName changes the target of a column "Name" if that column holds people's names and
// another column can name the row. This happens in lists of who has which machine or seat.
func (p *planner) retargetPersonName(lines []sheet.Line) {
	// Rank 0 means that the heading is "Name" itself. The other column has a synonym, such as
	// "Product".
	nameIndex := slices.IndexFunc(p.columns, func(c *column) bool { return c.target == "name" && c.rank == 0 })
	otherIndex := slices.IndexFunc(p.columns, func(c *column) bool {
		isAlternativeName := c.target == "name" && c.rank != 0 && c.rank < rankLastResort
		return isAlternativeName && c.firstValue != ""
	})
	if nameIndex < 0 || otherIndex < 0 {
		return
	}

	name := p.columns[nameIndex]
	listsSeats := p.hasTarget("seats") && p.hasTarget(roleSeatHolder) && !p.hasTarget("contact")
	otherNamesItem := value.OneOf(normaliseText(p.columns[otherIndex].heading), "itemname assetname")
	isPerson := listsSeats || otherNamesItem || p.namesPeople(name, lines) || p.appearsInEmail(name, lines)

	switch {
	case !isPerson:
	case p.table.Name == book.Contracts:
		name.target = roleSeatHolder
	case p.table.Name == book.Components && mostCellsPass(name, lines, func(cell sheet.Cell) bool { return !strings.ContainsAny(cell.Text, "0123456789") }):
		name.target = "holder"
		name.rank = 50
	}
}

// namesPeople reports whether at least half of a column's values are names or e-mail addresses of
// people in the register.
func (p *planner) namesPeople(c *column, lines []sheet.Line) bool {
	people := map[string]bool{}
	for r := range p.book.Rows(book.People) {
		people[book.Fold(r.Get("name"))] = true
		people[book.Fold(r.Get("email"))] = true
	}
	return c.firstValue != "" && mostCellsPass(c, lines, func(cell sheet.Cell) bool { return people[book.Fold(cell.Text)] })
}

// appearsInEmail reports whether a word of the column's first value also appears in an e-mail
// address in the same line. That suggests that the value is a person's name.
func (p *planner) appearsInEmail(c *column, lines []sheet.Line) bool {
	i := slices.IndexFunc(lines, func(l sheet.Line) bool { return l.Cell(c.index).Text != "" })
	nameWords := splitWords(c.firstValue)
	// "Sam's laptop" has a person's name in it, but names a machine.
	if i < 0 || p.hasTarget("contact") || hasAnyWord(nameWords, "s laptop notebook macbook pc desktop phone handy tablet") {
		return false
	}

	for _, cell := range lines[i].Cells {
		user, _, isAddress := strings.Cut(cell.Text, "@")
		if !isAddress {
			continue
		}

		for _, word := range nameWords {
			if len(word) > 2 && strings.Contains(normaliseText(user), word) {
				return true
			}
		}
	}
	return false
}

// hasHeading reports whether any of the file's headings, once normalised, is in the space-separated
// list.
func (p *planner) hasHeading(list string) bool {
	return slices.ContainsFunc(p.columns, func(c *column) bool { return value.OneOf(normaliseText(c.heading), list) })
}

func (p *planner) hasTarget(target string) bool {
	return slices.ContainsFunc(p.columns, func(c *column) bool { return c.target == target })
}

// holdsIDs reports whether a column is empty or has at least one cell in the form of a row ID.
func holdsIDs(c *column, lines []sheet.Line) bool {
	return c.firstValue == "" || slices.ContainsFunc(lines, func(l sheet.Line) bool {
		_, ok := book.ParseID(book.Fold(l.Cell(c.index).Text))
		return ok
	})
}

// mostCellsPass reports whether at least half of a column's values pass a test. It is true for an
// empty column.
func mostCellsPass(c *column, lines []sheet.Line, test func(sheet.Cell) bool) bool {
	passesMinusFailures := 0
	for _, l := range lines {
		switch cell := l.Cell(c.index); {
		case isBlank(cell.Text):
		case test(cell):
			passesMinusFailures++
		default:
			passesMinusFailures--
		}
	}
	return passesMinusFailures >= 0
}

// isMostlyReadable reports whether at least half of a column's values can be read as values of the
// given field.
func (p *planner) isMostlyReadable(c *column, fieldKey string, lines []sheet.Line) bool {
	f, _ := p.table.Field(fieldKey)
	return mostCellsPass(c, lines, p.readabilityTest(f))
}

// readabilityTest returns a function that reports whether a cell can be read as a value of f. Dates
// may have the day or the month first.
func (p *planner) readabilityTest(f book.Field) func(sheet.Cell) bool {
	// The unit and the currency are stand-ins, so that plain numbers count as readable.
	reader := &column{fieldKey: f.Key, field: f, choices: choicesBySynonym(p.table.Name, f), timeUnit: "months", currencies: []string{"USD"}}
	return func(cell sheet.Cell) bool {
		for _, order := range []value.Order{value.DMY, value.MDY} {
			reader.notation.Order = order
			if _, err := reader.readCell(cell); err == nil {
				return true
			}
		}
		return false
	}
}
