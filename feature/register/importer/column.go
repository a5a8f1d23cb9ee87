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
	"warren/mesh/identity"
	"warren/node/fault"
)

// maxKey bounds the key of an extra field, in bytes.
const maxKey = 100

// column is one of the file's, and what becomes of it.
type column struct {
	at int
	// heading is unique in the file.
	heading string
	// target is a field's key or one of the words asID to asLastName. rank is as in meaning.
	target string
	rank   int
	// role is set for an extra field from which something is worked out: one of the words
	// asWarrantyStart to asSeatHolder, or "cost". field then says how its cells are read.
	role string
	// key is the field or extra field that gets its values, if any.
	key   string
	field book.Field
	// example is its first value.
	example string

	choices  map[string]string
	notation value.Notation
	// unit is the unit of time that its heading names, and currencies are those that an amount
	// without one may have, the best first.
	unit       string
	currencies []string
	// given is the last of them, if a person has given it.
	given string
	// rate is what its heading says that an amount is for.
	rate rate
}

// readChoices checks what the person has said about columns.
func (p *planner) readChoices() error {
	p.chosen = map[string]string{}
	for _, heading := range slices.Sorted(maps.Keys(p.Columns)) {
		word := strings.TrimSpace(p.Columns[heading])
		target := strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(word))
		_, known := p.table.Field(target)
		if word == "" || word == asNothing {
			target = asNothing
		} else if m, ok := p.vocabulary.known[bare(word)]; ok && !known {
			target = m.field
		} else if !known && target != asExtra {
			keys := []string{asCustomer, asExtra}
			for _, f := range p.table.Fields {
				keys = append(keys, f.Key)
			}
			return fault.New(fault.Invalid, "%s have no field %.60q", p.table.Name, word).
				Try("%s", cmp.Or(identity.Nearest(target, keys), "one of "+strings.Join(keys, ", ")+", or - to leave the column out"))
		}
		p.chosen[book.Fold(book.Clean(heading))] = target
	}
	return nil
}

// mapColumns decides what each column is, from its heading and the lines below it.
func (p *planner) mapColumns(header sheet.Line, below []sheet.Line, workbook bool) error {
	width := len(header.Cells)
	for _, l := range below {
		if workbook || len(l.Cells) <= header.Width {
			width = max(width, len(l.Cells))
		}
	}
	taken, unused := map[string]bool{}, maps.Clone(p.chosen)
	for at := range width {
		c := &column{at: at, heading: unique(cmp.Or(headingText(header.Cell(at).Text), "Column "+letters(at)), taken)}
		if i := slices.IndexFunc(below, func(l sheet.Line) bool { return l.Cell(at).Text != "" }); i >= 0 {
			c.example = below[i].Cell(at).Text
		}
		c.unit = timeUnit(c.heading)
		c.rate = rateOf(c.heading)
		p.columns = append(p.columns, c)
	}
	stored := p.storedExtras()
	// In warren's own export, only exact keys are fields.
	exported := width > 2 && slices.Equal(p.headings()[:3], []string{asID, asCustomer, "name"}) && holdsIDs(p.columns[0], below)
	for _, c := range p.columns {
		written := header.Cell(c.at).Text
		choice, chosen := "", false
		for _, word := range []string{book.Fold(written), book.Fold(c.heading)} {
			if target, ok := unused[word]; ok && !chosen {
				choice, chosen = target, true
				delete(unused, word)
			}
		}
		_, own := p.table.Field(c.heading)
		switch secret, certain := secrecy(p.table.Name, written); {
		case certain, secret && !chosen:
			c.target = asSecret
			if p.table.Name == book.Contracts && isLicenceKey(written) {
				p.licenceKeys = append(p.licenceKeys, c)
			}
		case chosen:
			c.target, c.rank = choice, -2
		case exported && (own || c.at < 2):
			c.target, c.rank = c.heading, -1
		case exported:
			c.target, c.key = asExtra, stored[written]
			c.rank = -1
		default:
			c.target, c.rank = p.guess(c, written, below)
		}
	}
	if len(unused) > 0 {
		for _, heading := range slices.Sorted(maps.Keys(p.Columns)) {
			if _, left := unused[book.Fold(book.Clean(heading))]; left {
				return fault.New(fault.Invalid, "the file has no column %.60q", heading).Try("one of %s", quoted(p.headings()))
			}
		}
	}
	p.findPersonColumn(below)
	if p.table.Name == book.Contracts {
		p.rankCosts()
	}
	return p.settleColumns(stored, below)
}

func (p *planner) headings() (out []string) {
	for _, c := range p.columns {
		out = append(out, c.heading)
	}
	return out
}

// headingText is one line that can be the key of an extra field.
func headingText(text string) string {
	if text = book.Clean(text); strings.ContainsAny(text, "\n\t") {
		text = strings.Join(strings.Fields(text), " ")
	}
	return strings.TrimSpace(strings.ToValidUTF8(text[:min(len(text), maxKey)], ""))
}

// unique gives text, with a number if it is taken, and takes that.
func unique(text string, taken map[string]bool) string {
	out := text
	for n := 2; taken[out]; n++ {
		out = fmt.Sprintf("%s %d", strings.ToValidUTF8(text[:min(len(text), maxKey-5)], ""), n)
	}
	taken[out] = true
	return out
}

// letters name a column as spreadsheets do.
func letters(at int) string {
	if at < 26 {
		return string(rune('A' + at))
	}
	return letters(at/26-1) + letters(at%26)
}

// storedExtras are the keys of the table's extra fields, by themselves and by their folded form.
func (p *planner) storedExtras() map[string]string {
	seen, out := map[string]bool{}, map[string]string{}
	for r := range p.book.Rows(p.table.Name) {
		for key := range r.All() {
			seen[key] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(seen)) {
		if _, known := p.table.Field(key); !known {
			out[key], out["\n"+book.Fold(key)] = key, key
		}
	}
	return out
}

// weigh orders the columns that want one target: the lower wins. An empty column loses, and so
// does one with other things than the field holds, such as "State" with TX beside "Status".
func (p *planner) weigh(c *column, below []sheet.Line) int {
	f, _ := p.table.Field(c.target)
	contested := slices.ContainsFunc(p.columns, func(other *column) bool { return other != c && other.target == c.target })
	switch {
	case c.rank < 0:
		return c.rank
	case c.example == "":
		return c.rank + 1000
	case contested && (f.Type == book.Choice || f.Type == book.Date || f.Type == book.Number) && !mostly(c, below, p.suits(f)):
		return c.rank + 1500
	}
	return c.rank
}

// settleColumns gives each field its best column, and makes the others extra fields.
func (p *planner) settleColumns(stored map[string]string, below []sheet.Line) error {
	ranked := slices.Clone(p.columns)
	weights := map[*column]int{}
	for _, c := range ranked {
		weights[c] = p.weigh(c, below)
	}
	slices.SortStableFunc(ranked, func(a, b *column) int { return weights[a] - weights[b] })
	for _, c := range ranked {
		first := p.column[c.target]
		switch {
		case c.target == asExtra || c.target == asNothing || c.target == asSecret:
		case c.target == "holder": // an address and a name are two ways to one person
			p.holders = append(p.holders, c)
			p.column[c.target] = cmp.Or(first, c)
		case first == nil, c.target == asSeatHolder, c.target == asRenewalFlag:
			p.column[c.target] = cmp.Or(first, c)
			if c.target == "cost" {
				p.costs = append(p.costs, c)
			}
		case c.rank == -2:
			return fault.New(fault.Invalid, "the columns %q and %q cannot both be the %s", first.heading, c.heading, c.target).Try("--map for one of them")
		case c.target == "cost" && p.table.Name == book.Contracts && c.rank < lastResort && first.rank >= 0:
			p.costs = append(p.costs, c)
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
	if name, first := p.column["name"], p.column[asFirstName]; p.table.Name == book.People && name != nil && first != nil &&
		p.column[asLastName] == nil && name.rank == 0 && !strings.Contains(name.example, first.example) {
		name.target, p.column[asLastName] = asLastName, name
		delete(p.column, "name")
	}

	taken := map[string]bool{asID: true, asCustomer: true}
	for _, f := range p.table.Fields {
		taken[f.Key] = true
	}
	for _, c := range p.columns {
		c.field, _ = p.table.Field(c.target)
		if c.target == asExtra {
			c.key = cmp.Or(c.key, unique(cmp.Or(stored[c.heading], stored["\n"+book.Fold(c.heading)], c.heading), taken))
		} else if _, known := p.table.Field(c.target); known {
			c.key, c.choices = c.target, choicesOf(p.table.Name, c.field)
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

// headingOf is that of the column for a key, or empty.
func (p *planner) headingOf(key string) string {
	if c := p.column[key]; c != nil {
		return c.heading
	}
	if i := slices.IndexFunc(p.columns, func(c *column) bool { return c.key == key }); i >= 0 {
		return p.columns[i].heading
	}
	return ""
}
