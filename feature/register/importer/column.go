package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
	"warren/internal/safetext"
	"warren/mesh/identity"
	"warren/node/fault"
)

// maxKeyBytes is the maximum length of an extra field's key.
const maxKeyBytes = 100

// When several columns compete for one target, the column with the lowest rank wins. A heading that
// equals the field's key has rank 0. Most other ranks come from the vocabulary and from rankCosts,
// and these are the special ones.
const (
	// rankChosen is for a column whose target the user has chosen with --map.
	rankChosen = -2
	// rankExported is for a column of a file that warren has exported.
	rankExported = -1
	// rankLastResort is for a heading that loses even to an empty column with a better heading.
	rankLastResort = 2000
)

// column describes a column of the file and how the import reads it.
type column struct {
	// index is the column's position in the file, from 0.
	index int
	// heading is unique in the file.
	heading string
	// target says how the column is read. It is a field's key, or a constant such as targetID.
	target string
	// rank decides between columns with the same target. The lower rank wins. It is negative if the
	// target was chosen by the user or comes from an export, and so is not a guess.
	rank int
	// role is set if the column is an extra field from which another value is worked out. It is a
	// constant such as roleWarrantyStart, or "cost" for a fallback column of costs.
	role string
	// fieldKey is the key of the field or extra field that stores the column's values, if any.
	fieldKey string
	// field is the definition of the target field. For a column with a role, only its Type is set.
	field book.Field
	// firstValue is the text of the column's first non-empty cell, or "" if the column is empty.
	firstValue string

	// choices is set for a choice field. It maps a cell's normalised text to the choice that it
	// means.
	choices  map[string]string
	notation value.Notation
	// timeUnit applies to numbers that have no unit of their own. It usually comes from the
	// heading.
	timeUnit string
	// currencies lists the currencies to try for an amount that names none, the likeliest first.
	currencies []string
	// userCurrency is the currency that the user has given with --currency, if any. It is also the
	// last element of currencies.
	userCurrency string
	// rate says what the column's amounts pay for according to its heading, such as one month or
	// one seat.
	rate rate
}

// readChosenTargets checks the targets that the user has given with --map, and fills
// p.chosenTargets.
func (p *planner) readChosenTargets() error {
	p.chosenTargets = map[string]string{}
	for _, heading := range slices.Sorted(maps.Keys(p.Columns)) {
		input := strings.TrimSpace(p.Columns[heading])
		target := strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(input))
		_, isField := p.table.Field(target)

		if input == "" || input == targetIgnored {
			target = targetIgnored
		} else if m, ok := p.vocabulary.meanings[normaliseText(input)]; ok && !isField {
			target = m.target
		} else if !isField && target != targetExtra {
			keys := []string{targetCustomer, targetExtra}
			for _, f := range p.table.Fields {
				keys = append(keys, f.Key)
			}
			return fault.New(fault.Invalid, "%s have no field %.60q", p.table.Name, input).
				Try("%s", cmp.Or(identity.Nearest(target, keys), "one of "+strings.Join(keys, ", ")+", or - to leave the column out"))
		}

		p.chosenTargets[book.Fold(book.Clean(heading))] = target
	}
	return nil
}

// mapColumns creates p.columns, and decides each column's target from its heading and from the
// lines below the header.
func (p *planner) mapColumns(header sheet.Line, lines []sheet.Line, isWorkbook bool) error {
	// A line of a workbook may be wider than the header, and then adds columns. In a text file,
	// such a line probably has an unquoted separator, so selectDataLines holds it back.
	width := len(header.Cells)
	for _, l := range lines {
		if isWorkbook || len(l.Cells) <= header.Width {
			width = max(width, len(l.Cells))
		}
	}

	takenHeadings := map[string]bool{}
	unusedChoices := maps.Clone(p.chosenTargets)
	for index := range width {
		heading := cmp.Or(cleanHeading(header.Cell(index).Text), "Column "+columnLetters(index))
		c := &column{index: index, heading: reserveUnique(heading, takenHeadings)}
		if i := slices.IndexFunc(lines, func(l sheet.Line) bool { return l.Cell(index).Text != "" }); i >= 0 {
			c.firstValue = lines[i].Cell(index).Text
		}
		c.timeUnit = findTimeUnit(c.heading)
		c.rate = parseRate(c.heading)
		p.columns = append(p.columns, c)
	}

	extraKeys := p.storedExtraKeys()
	// An export of warren begins with the columns id, customer and name. In an export, only a
	// heading that is exactly a field's key means that field.
	isExport := width > 2 && slices.Equal(p.headings()[:3], []string{targetID, targetCustomer, "name"}) && holdsIDs(p.columns[0], lines)
	// Give each column its first target. A column that certainly holds secrets is left out even if
	// the user has mapped it.
	for _, c := range p.columns {
		rawHeading := header.Cell(c.index).Text
		choice, chosen := takeChoice(unusedChoices, rawHeading, c.heading)
		_, isFieldKey := p.table.Field(c.heading)
		switch isSecret, isCertain := detectSecret(p.table.Name, rawHeading); {
		case isCertain, isSecret && !chosen:
			c.target = targetSecret
			if p.table.Name == book.Contracts && isLicenceKey(rawHeading) {
				p.licenceKeyColumns = append(p.licenceKeyColumns, c)
			}
		case chosen:
			c.target = choice
			c.rank = rankChosen
		case isExport && (isFieldKey || c.index < 2):
			c.target = c.heading
			c.rank = rankExported
		case isExport:
			c.target = targetExtra
			c.fieldKey = extraKeys[rawHeading]
			c.rank = rankExported
		default:
			c.target, c.rank = p.guessTarget(c, rawHeading, lines)
		}
	}

	// Refuse a --map for a heading that the file does not have.
	if len(unusedChoices) > 0 {
		for _, heading := range slices.Sorted(maps.Keys(p.Columns)) {
			if _, isUnused := unusedChoices[book.Fold(book.Clean(heading))]; isUnused {
				return fault.New(fault.Invalid, "the file has no column %.60q", heading).Try("one of %s", quotedList(p.headings()))
			}
		}
	}

	p.retargetPersonName(lines)
	if p.table.Name == book.Contracts {
		p.rankCosts()
	}
	return p.assignTargets(extraKeys, lines)
}

// takeChoice returns the target that the user has chosen for a column, and deletes that choice from
// unused. headings are the spellings of the column's heading to try, in order.
func takeChoice(unused map[string]string, headings ...string) (target string, found bool) {
	for _, heading := range headings {
		folded := book.Fold(heading)
		if target, found := unused[folded]; found {
			delete(unused, folded)
			return target, true
		}
	}
	return "", false
}

func (p *planner) headings() (headings []string) {
	for _, c := range p.columns {
		headings = append(headings, c.heading)
	}
	return headings
}

// cleanHeading returns a heading as a single line that is short enough to be the key of an extra
// field.
func cleanHeading(text string) string {
	if text = book.Clean(text); strings.ContainsAny(text, "\n\t") {
		text = strings.Join(strings.Fields(text), " ")
	}
	return strings.TrimSpace(safetext.Cut(text, maxKeyBytes))
}

// reserveUnique returns a text that is not yet in taken, and adds it to taken. The result is text
// itself, or text followed by a number.
func reserveUnique(text string, taken map[string]bool) string {
	candidate := text
	for n := 2; taken[candidate]; n++ {
		candidate = fmt.Sprintf("%s %d", safetext.Cut(text, maxKeyBytes-5), n)
	}
	taken[candidate] = true
	return candidate
}

// columnLetters returns the spreadsheet name of the column at index: A to Z, then AA, and so on.
func columnLetters(index int) string {
	if index < 26 {
		return string(rune('A' + index))
	}
	return columnLetters(index/26-1) + columnLetters(index%26)
}

// storedExtraKeys returns the keys of the extra fields that the table's rows already have. Each key
// is in the map twice: under its exact spelling, and under "\n"+book.Fold(key) for lookups that
// ignore case and spacing.
func (p *planner) storedExtraKeys() map[string]string {
	seen := map[string]bool{}
	keys := map[string]string{}
	for r := range p.book.Rows(p.table.Name) {
		for key := range r.All() {
			seen[key] = true
		}
	}

	for _, key := range slices.Sorted(maps.Keys(seen)) {
		if _, isField := p.table.Field(key); !isField {
			keys[key] = key
			keys["\n"+book.Fold(key)] = key
		}
	}
	return keys
}

// effectiveRank returns a column's rank plus a penalty if the column is empty, or if it has a rival
// and its cells do not suit the field. For example, a column "State" that holds "TX" loses to a
// column "Status".
func (p *planner) effectiveRank(c *column, lines []sheet.Line) int {
	f, _ := p.table.Field(c.target)
	hasRival := slices.ContainsFunc(p.columns, func(other *column) bool { return other != c && other.target == c.target })
	switch {
	case c.rank < 0:
		return c.rank
	case c.firstValue == "":
		return c.rank + 1000
	case hasRival && (f.Type == book.Choice || f.Type == book.Date || f.Type == book.Number) && !mostCellsPass(c, lines, p.readabilityTest(f)):
		return c.rank + 1500
	}
	return c.rank
}

// assignTargets gives each target to its best-ranked column, turns the losing columns into extra
// fields, and lists all columns in the preview. extraKeys is the result of storedExtraKeys.
func (p *planner) assignTargets(extraKeys map[string]string, lines []sheet.Line) error {
	ranked := slices.Clone(p.columns)
	ranks := map[*column]int{}
	for _, c := range ranked {
		ranks[c] = p.effectiveRank(c, lines)
	}
	slices.SortStableFunc(ranked, func(a, b *column) int { return ranks[a] - ranks[b] })

	// Go through the columns from best to worst, so that the first column with a target wins it.
	for _, c := range ranked {
		winner := p.columnByTarget[c.target]
		switch {
		// Any number of columns may have these targets.
		case c.target == targetExtra || c.target == targetIgnored || c.target == targetSecret:
		case c.target == "holder":
			// Keep all of the holder's columns, because an e-mail address and a name are two ways
			// to find the same person.
			p.holderColumns = append(p.holderColumns, c)
			p.columnByTarget[c.target] = cmp.Or(winner, c)
		case winner == nil, c.target == roleSeatHolder, c.target == roleRenewalFlag:
			p.columnByTarget[c.target] = cmp.Or(winner, c)
			if c.target == "cost" {
				p.costColumns = append(p.costColumns, c)
			}
		case c.rank == rankChosen:
			return fault.New(fault.Invalid, "the columns %q and %q cannot both be the %s", winner.heading, c.heading, c.target).Try("--map for one of them").
				Says(fault.ColumnsClash, winner.heading, c.heading)
		case c.target == "cost" && p.table.Name == book.Contracts && c.rank < rankLastResort && winner.rank >= 0:
			// Keep the column as a fallback for lines whose better cost columns are empty.
			p.costColumns = append(p.costColumns, c)
			c.role = "cost"
			c.target = targetExtra
		default:
			c.target = targetExtra
		}

		// A role is a target only while columns compete for it. The column itself is stored as an
		// extra field.
		if roleType(c.target) != "" {
			c.role = c.target
			c.target = targetExtra
		}
	}

	// Beside a column of first names, such as "Vorname", a column "Name" holds the last name.
	name := p.columnByTarget["name"]
	firstName := p.columnByTarget[targetFirstName]
	lacksLastName := p.table.Name == book.People && firstName != nil && p.columnByTarget[targetLastName] == nil
	if lacksLastName && name != nil && name.rank == 0 && !strings.Contains(name.firstValue, firstName.firstValue) {
		name.target = targetLastName
		p.columnByTarget[targetLastName] = name
		delete(p.columnByTarget, "name")
	}

	takenKeys := map[string]bool{targetID: true, targetCustomer: true}
	for _, f := range p.table.Fields {
		takenKeys[f.Key] = true
	}

	// Give each column the key under which its values are stored, and list it in the preview.
	for _, c := range p.columns {
		c.field, _ = p.table.Field(c.target)
		if c.target == targetExtra {
			// If the heading matches an existing extra field in any spelling, use that field's key.
			preferredKey := cmp.Or(extraKeys[c.heading], extraKeys["\n"+book.Fold(c.heading)], c.heading)
			uniqueKey := reserveUnique(preferredKey, takenKeys)
			c.fieldKey = cmp.Or(c.fieldKey, uniqueKey)
		} else if _, isField := p.table.Field(c.target); isField {
			c.fieldKey = c.target
			c.choices = choicesBySynonym(p.table.Name, c.field)
		}
		if c.role != "" {
			c.field.Type = cmp.Or(roleType(c.role), book.Money)
		}

		previewColumn := &registerv1.ImportColumn{Heading: c.heading, Field: c.target}
		if c.target == targetSecret {
			p.addNote("secret", c.heading, "", "the column %q is left out, because the register holds no passwords or keys", c.heading)
		} else if c.target != targetIgnored {
			previewColumn.Example = clipForPreview(c.firstValue)
		}
		p.Preview.Columns = append(p.Preview.Columns, previewColumn)
	}
	return nil
}

// headingOf returns the heading of the column with the given target or extra field key. It returns
// "" if there is no such column.
func (p *planner) headingOf(key string) string {
	if c := p.columnByTarget[key]; c != nil {
		return c.heading
	}
	if i := slices.IndexFunc(p.columns, func(c *column) bool { return c.fieldKey == key }); i >= 0 {
		return p.columns[i].heading
	}
	return ""
}
