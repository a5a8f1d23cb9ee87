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

// maxKey bounds the key of an extra field, in bytes.
const maxKey = 100

// The ranks of columns, apart from those that the vocabulary and rankCosts give. Of the columns that
// want one target, the lowest rank wins. Rank 0 is a heading that is the field's own key.
const (
	// rankChosen is for a column whose target the person has chosen with --map.
	rankChosen = -2
	// rankExported is for a column of a file that warren has exported.
	rankExported = -1
	// rankLastResort is for a heading that loses even to an empty column with a better heading.
	rankLastResort = 2000
)

// column is a column of the file, with what the import does with it.
type column struct {
	// index is the column's position in the file, from 0.
	index int
	// heading is unique in the file.
	heading string
	// target is what the column is read as: a field's key, or one of the constants asID to asLastName.
	target string
	// rank decides between columns that want the same target: the lower wins. It is negative if the
	// target was not guessed.
	rank int
	// role is set for an extra field from which another value is worked out. It is one of the
	// constants asWarrantyStart to asSeatHolder, or "cost". field then says how the cells are read.
	role string
	// key is the key of the field or extra field that gets the column's values, if any.
	key   string
	field book.Field
	// example is the column's first value, or "" if the column is empty.
	example string

	// choices maps the bare form of a cell to the field's choice that it stands for.
	choices  map[string]string
	notation value.Notation
	// unit is the unit of time for numbers that have none. It usually comes from the heading.
	unit string
	// currencies are the currencies that an amount without one may have, the likeliest first.
	currencies []string
	// givenCurrency is the currency that the person has given, if any. It is the last of
	// currencies.
	givenCurrency string
	// rate is what the heading says that an amount pays for.
	rate rate
}

// readChosenTargets checks the targets that the person has given with --map, and fills
// p.chosenTargets.
func (p *planner) readChosenTargets() error {
	p.chosenTargets = map[string]string{}
	for _, heading := range slices.Sorted(maps.Keys(p.Columns)) {
		word := strings.TrimSpace(p.Columns[heading])
		target := strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(word))
		_, known := p.table.Field(target)
		if word == "" || word == asNothing {
			target = asNothing
		} else if m, ok := p.vocabulary.known[bareForm(word)]; ok && !known {
			target = m.field
		} else if !known && target != asExtra {
			keys := []string{asCustomer, asExtra}
			for _, f := range p.table.Fields {
				keys = append(keys, f.Key)
			}
			return fault.New(fault.Invalid, "%s have no field %.60q", p.table.Name, word).
				Try("%s", cmp.Or(identity.Nearest(target, keys), "one of "+strings.Join(keys, ", ")+", or - to leave the column out"))
		}
		p.chosenTargets[book.Fold(book.Clean(heading))] = target
	}
	return nil
}

// mapColumns makes p.columns, and decides what each column is from its heading and the lines below
// it.
func (p *planner) mapColumns(header sheet.Line, below []sheet.Line, isWorkbook bool) error {
	width := len(header.Cells)
	for _, l := range below {
		if isWorkbook || len(l.Cells) <= header.Width {
			width = max(width, len(l.Cells))
		}
	}
	takenHeadings := map[string]bool{}
	unusedChoices := maps.Clone(p.chosenTargets)
	for index := range width {
		heading := cmp.Or(headingText(header.Cell(index).Text), "Column "+columnLetters(index))
		c := &column{index: index, heading: reserveUnique(heading, takenHeadings)}
		if i := slices.IndexFunc(below, func(l sheet.Line) bool { return l.Cell(index).Text != "" }); i >= 0 {
			c.example = below[i].Cell(index).Text
		}
		c.unit = timeUnit(c.heading)
		c.rate = rateOf(c.heading)
		p.columns = append(p.columns, c)
	}
	extraKeys := p.storedExtraKeys()
	// In warren's own export, only exact keys are fields.
	exported := width > 2 && slices.Equal(p.headings()[:3], []string{asID, asCustomer, "name"}) && holdsIDs(p.columns[0], below)
	for _, c := range p.columns {
		rawHeading := header.Cell(c.index).Text
		choice, chosen := takeChoice(unusedChoices, rawHeading, c.heading)
		_, isFieldKey := p.table.Field(c.heading)
		switch secret, certain := secrecy(p.table.Name, rawHeading); {
		case certain, secret && !chosen:
			c.target = asSecret
			if p.table.Name == book.Contracts && isLicenceKey(rawHeading) {
				p.licenceKeyColumns = append(p.licenceKeyColumns, c)
			}
		case chosen:
			c.target = choice
			c.rank = rankChosen
		case exported && (isFieldKey || c.index < 2):
			c.target = c.heading
			c.rank = rankExported
		case exported:
			c.target = asExtra
			c.key = extraKeys[rawHeading]
			c.rank = rankExported
		default:
			c.target, c.rank = p.guessTarget(c, rawHeading, below)
		}
	}
	if len(unusedChoices) > 0 {
		for _, heading := range slices.Sorted(maps.Keys(p.Columns)) {
			if _, left := unusedChoices[book.Fold(book.Clean(heading))]; left {
				return fault.New(fault.Invalid, "the file has no column %.60q", heading).Try("one of %s", quotedList(p.headings()))
			}
		}
	}
	p.findPersonColumn(below)
	if p.table.Name == book.Contracts {
		p.rankCosts()
	}
	return p.settleColumns(extraKeys, below)
}

// takeChoice returns the target that the person has chosen for the first of some spellings of a
// heading, and deletes that choice from unused.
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

// headingText returns a heading as one line that is short enough to be the key of an extra field.
func headingText(text string) string {
	if text = book.Clean(text); strings.ContainsAny(text, "\n\t") {
		text = strings.Join(strings.Fields(text), " ")
	}
	return strings.TrimSpace(safetext.Cut(text, maxKey))
}

// reserveUnique returns text, with a number after it if text is in taken, and adds the result to
// taken.
func reserveUnique(text string, taken map[string]bool) string {
	candidate := text
	for n := 2; taken[candidate]; n++ {
		candidate = fmt.Sprintf("%s %d", safetext.Cut(text, maxKey-5), n)
	}
	taken[candidate] = true
	return candidate
}

// columnLetters returns the name that spreadsheets give the column with an index: A to Z, then AA.
func columnLetters(index int) string {
	if index < 26 {
		return string(rune('A' + index))
	}
	return columnLetters(index/26-1) + columnLetters(index%26)
}

// storedExtraKeys returns the keys of the extra fields that the table's rows have. Each key is in
// the map twice: under itself, and under a line feed followed by its folded form.
func (p *planner) storedExtraKeys() map[string]string {
	seen := map[string]bool{}
	keys := map[string]string{}
	for r := range p.book.Rows(p.table.Name) {
		for key := range r.All() {
			seen[key] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(seen)) {
		if _, known := p.table.Field(key); !known {
			keys[key] = key
			keys["\n"+book.Fold(key)] = key
		}
	}
	return keys
}

// effectiveRank returns a column's rank, made worse if the column is empty or its cells do not suit
// the field, as with a column "State" that holds TX beside a column "Status".
func (p *planner) effectiveRank(c *column, below []sheet.Line) int {
	f, _ := p.table.Field(c.target)
	contested := slices.ContainsFunc(p.columns, func(other *column) bool { return other != c && other.target == c.target })
	switch {
	case c.rank < 0:
		return c.rank
	case c.example == "":
		return c.rank + 1000
	case contested && (f.Type == book.Choice || f.Type == book.Date || f.Type == book.Number) && !mostCellsPass(c, below, p.readableAs(f)):
		return c.rank + 1500
	}
	return c.rank
}

// settleColumns gives each target its best column, makes the other columns extra fields, and lists
// all columns in the preview. extraKeys comes from storedExtraKeys.
func (p *planner) settleColumns(extraKeys map[string]string, below []sheet.Line) error {
	ranked := slices.Clone(p.columns)
	ranks := map[*column]int{}
	for _, c := range ranked {
		ranks[c] = p.effectiveRank(c, below)
	}
	slices.SortStableFunc(ranked, func(a, b *column) int { return ranks[a] - ranks[b] })
	for _, c := range ranked {
		winner := p.columnFor[c.target]
		switch {
		case c.target == asExtra || c.target == asNothing || c.target == asSecret:
		case c.target == "holder": // an e-mail address and a name are two ways to find one person
			p.holderColumns = append(p.holderColumns, c)
			p.columnFor[c.target] = cmp.Or(winner, c)
		case winner == nil, c.target == asSeatHolder, c.target == asRenewalFlag:
			p.columnFor[c.target] = cmp.Or(winner, c)
			if c.target == "cost" {
				p.costColumns = append(p.costColumns, c)
			}
		case c.rank == rankChosen:
			return fault.New(fault.Invalid, "the columns %q and %q cannot both be the %s", winner.heading, c.heading, c.target).Try("--map for one of them")
		case c.target == "cost" && p.table.Name == book.Contracts && c.rank < rankLastResort && winner.rank >= 0:
			p.costColumns = append(p.costColumns, c)
			c.role = "cost"
			c.target = asExtra
		default:
			c.target = asExtra
		}
		if roleType(c.target) != "" {
			c.role = c.target
			c.target = asExtra
		}
	}
	// "Name" beside "Vorname" is the last name.
	name := p.columnFor["name"]
	firstName := p.columnFor[asFirstName]
	lacksLastName := p.table.Name == book.People && firstName != nil && p.columnFor[asLastName] == nil
	if lacksLastName && name != nil && name.rank == 0 && !strings.Contains(name.example, firstName.example) {
		name.target = asLastName
		p.columnFor[asLastName] = name
		delete(p.columnFor, "name")
	}

	takenKeys := map[string]bool{asID: true, asCustomer: true}
	for _, f := range p.table.Fields {
		takenKeys[f.Key] = true
	}
	for _, c := range p.columns {
		c.field, _ = p.table.Field(c.target)
		if c.target == asExtra {
			// A heading that an extra field has already, in any spelling, continues that field.
			wanted := cmp.Or(extraKeys[c.heading], extraKeys["\n"+book.Fold(c.heading)], c.heading)
			free := reserveUnique(wanted, takenKeys)
			c.key = cmp.Or(c.key, free)
		} else if _, known := p.table.Field(c.target); known {
			c.key = c.target
			c.choices = choicesOf(p.table.Name, c.field)
		}
		if c.role != "" {
			c.field.Type = cmp.Or(roleType(c.role), book.Money)
		}
		shown := &registerv1.ImportColumn{Heading: c.heading, Field: c.target}
		if c.target == asSecret {
			p.note("secret", c.heading, "", "the column %q is left out, because the register holds no passwords or keys", c.heading)
		} else if c.target != asNothing {
			shown.Example = clip(c.example)
		}
		p.Preview.Columns = append(p.Preview.Columns, shown)
	}
	return nil
}

// headingOf returns the heading of the column for a target or for an extra field's key, or "" if
// there is no such column.
func (p *planner) headingOf(key string) string {
	if c := p.columnFor[key]; c != nil {
		return c.heading
	}
	if i := slices.IndexFunc(p.columns, func(c *column) bool { return c.key == key }); i >= 0 {
		return p.columns[i].heading
	}
	return ""
}
