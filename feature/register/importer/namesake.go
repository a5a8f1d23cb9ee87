package importer

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

// fingerprint is the first 32 bits of the hash of a line's licence keys, or empty. That tells two
// keys apart, and is far too little to find a key by.
func (p *planner) fingerprint(l *line) string {
	var keys string
	for _, c := range p.licenceKeys {
		if text := l.Cell(c.at).Text; !isPlaceholder(text) {
			keys += bare(text)
		}
	}
	if keys == "" {
		return ""
	}
	sum := sha256.Sum256([]byte("warren/licence/" + keys))
	return "k" + hex.EncodeToString(sum[:4]) // the letter keeps a spreadsheet from taking it for a number
}

// mark is what a line has in a column, for comparing. A cell that is not stored counts too.
func mark(l *line, c *column) string {
	text := l.Cell(c.at).Text
	if isPlaceholder(text) {
		return ""
	}
	return book.Fold(cmp.Or(l.values[c.key], text))
}

// firstDiffering is the first column in which two lines have different values, or nil.
func firstDiffering(lines []*line, columns []*column) *column {
	for _, c := range columns {
		seen := ""
		for _, l := range lines {
			text := mark(l, c)
			if seen != "" && text != "" && text != seen {
				return c
			}
			seen = cmp.Or(seen, text)
		}
	}
	return nil
}

// divide groups lines by their cells in columns. Lines that differ only in empty cells stay
// together. Once any two conflict, an empty cell counts as a value of its own.
func divide(lines []*line, columns []*column) (sets [][]*line) {
	if firstDiffering(lines, columns) == nil {
		return [][]*line{lines}
	}
	indexByMarks := map[string]int{}
	for _, l := range lines {
		var marks strings.Builder
		for _, c := range columns {
			marks.WriteString(mark(l, c) + "\n")
		}
		i, found := indexByMarks[marks.String()]
		if !found {
			i = len(sets)
			indexByMarks[marks.String()] = i
			sets = append(sets, nil)
		}
		sets[i] = append(sets[i], l)
	}
	return sets
}

// tellsApart tells whether lines of one name and without a key are different things if they differ
// in a column. In other columns a difference is a contradiction.
func (p *planner) tellsApart(c *column) bool {
	switch p.table.Name {
	case book.Contracts:
		return true
	case book.Components:
		return c.target == asSecret || value.OneOf(c.target, "bought vendor reference holder")
	}
	return false
}

// describesLicence tells whether a column is about a licence as a whole, and not about one seat.
func (p *planner) describesLicence(c *column) bool {
	if c.target == asExtra {
		return c.role != "" && c.role != asSeatHolder || value.OneOf(bare(c.heading), orderHeadings)
	}
	return !value.OneOf(c.target, "department note "+asNothing)
}

func (p *planner) columnsWhere(test func(*column) bool) []*column {
	return slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return !test(c) })
}

// split gives the things that lines of one name are about. Those that contradict each other are
// held back, and left out. apart says that there are several.
func (p *planner) split(lines []*line) (groups []*group, apart bool) {
	if len(lines) == 1 {
		return []*group{{lines: lines, values: lines[0].values}}, false
	}
	sets := [][]*line{lines}
	if p.column[asSeatHolder] != nil {
		sets = divide(lines, p.columnsWhere(p.describesLicence))
	}
	telling := p.columnsWhere(p.tellsApart)
	things := 0
	for _, set := range sets {
		if g := p.mergeSeats(set); g != nil {
			groups = append(groups, g)
			things++
			continue
		}
		for _, same := range divide(set, telling) {
			things++
			if g := (&group{lines: same}); p.merge(g) {
				groups = append(groups, g)
			}
		}
	}
	if things > 1 {
		c, name := firstDiffering(lines, telling), lines[0].values["name"]
		p.note("namesakes", c.heading, name, "lines of one name, such as %.60q, are separate rows where they differ in the column %q", name, c.heading)
	}
	return groups, things > 1
}

// mergeSeats makes one licence of lines that each name who has one of its seats, with the values
// that they have in common. It gives nil for other lines.
func (p *planner) mergeSeats(lines []*line) *group {
	holders := p.columnsWhere(func(c *column) bool { return c.role == asSeatHolder })
	if firstDiffering(lines, holders) == nil {
		return nil
	}
	g, differing := &group{lines: lines, values: map[string]string{}}, map[string]bool{}
	for _, l := range lines {
		for key, text := range l.values {
			g.values[key] = cmp.Or(g.values[key], text)
			differing[key] = differing[key] || book.Fold(g.values[key]) != book.Fold(text)
		}
	}
	if seats, _ := strconv.Atoi(g.values["seats"]); seats < 2 || differing["billed"] || differing["cost"] {
		return nil
	}
	maps.DeleteFunc(g.values, func(key, _ string) bool { return differing[key] })
	p.note("seats", "", g.values["name"], "the lines for the seats of a licence, such as %.60q, are one row, without the cells in which they differ", g.values["name"])
	return g
}

// The bare headings of extra fields that say which purchase or which site a contract is about.
const (
	orderHeadings = "order ordernumber orderno orderid purchaseorder po ponumber invoicenumber invoiceno account accountnumber accountno " +
		"customernumber bestellnummer bestellnr auftragsnummer auftragsnr rechnungsnummer rechnungsnr kundennummer kundennr"
	siteHeadings = "location site branch office address standort filiale niederlassung adresse"
)

// traits are the values by which a row without a key is recognised, in the order of traitKeys.
type traits []string

// The places in the traits of a contract. Extra fields with orderHeadings or siteHeadings follow.
const (
	atFingerprint = iota
	atReference
	atVendor
	atStart
	atSeats
	atExpires
	atDepartment
	atExtras
)

func (p *planner) traitKeys() []string {
	switch p.table.Name {
	case book.Contracts:
		keys := []string{"fingerprint", "reference", "vendor", "start", "seats", "expires", "department"}
		for _, c := range p.columns {
			if c.target == asExtra && value.OneOf(bare(c.heading), orderHeadings+" "+siteHeadings) {
				keys = append(keys, c.key)
			}
		}
		return keys
	case book.Components:
		return []string{"bought", "vendor", "reference", "holder"}
	}
	return nil
}

func traitsOf(keys []string, get func(key string) string) traits {
	out := make(traits, len(keys))
	for i, key := range keys {
		out[i] = book.Fold(get(key))
	}
	return out
}

func (t traits) agree(other traits, at int) bool { return t[at] != "" && t[at] == other[at] }

func (t traits) differ(other traits, at int) bool {
	return t[at] != "" && other[at] != "" && t[at] != other[at]
}

// otherParty gives the place of the vendor, order or site in which two contracts differ, or -1.
func (t traits) otherParty(other traits) int {
	for at := range t {
		if (at == atVendor || at >= atExtras) && t.differ(other, at) {
			return at
		}
	}
	return -1
}

// comparison is how a file's lines are compared with stored rows of the same name.
type comparison struct {
	keys      []string
	contracts bool
	// purchases says that a start is the day of a purchase, which no renewal moves.
	purchases bool
}

// likeness counts the traits in which a line and a row agree. It is -1 for different contracts.
func (c comparison) likeness(a, b traits) (n int) {
	if c.contracts {
		sameNumber := a.agree(b, atFingerprint) || a.agree(b, atReference)
		otherPurchase := a.differ(b, atStart) && !isSwapped(a[atStart], b[atStart]) && (c.purchases || a.differ(b, atSeats))
		if a.differ(b, atFingerprint) || a.differ(b, atReference) || !sameNumber && (otherPurchase || a.otherParty(b) >= 0) {
			return -1
		}
	}
	for at := range a {
		if a.agree(b, at) {
			n++
		}
	}
	return n
}

// isSwapped tells whether two stored dates are one that was read with both orders of day and month.
func isSwapped(a, b string) bool {
	const length = len("2026-04-03")
	return len(a) == length && b == a[:5]+a[8:]+"-"+a[5:7]
}

// maxComparisons bounds the lines of one name times its rows. Beyond it the lines are held back.
const maxComparisons = 4_000_000

// matchByTraits pairs groups with rows of their name where each is the other's best match. A group
// that can be none of the remaining rows is new, and the others are held back.
func (p *planner) matchByTraits(c comparison, groups []*group, all []*book.Row) {
	rows := slices.DeleteFunc(slices.Clone(all), func(r *book.Row) bool { return p.groupOf[r] != nil })
	if len(groups)*len(rows) > maxComparisons {
		for _, g := range groups {
			p.holdNamesake(g)
		}
		return
	}
	ofGroups, ofRows := make([]traits, len(groups)), make([]traits, len(rows))
	for i, g := range groups {
		ofGroups[i] = traitsOf(c.keys, func(key string) string { return g.values[key] })
	}
	for j, r := range rows {
		ofRows[j] = traitsOf(c.keys, r.Get)
	}
	// Traits become nil when they are paired.
	var bestRows []best
	for paired := true; paired; {
		var bestGroups []best
		bestRows, bestGroups = c.bestMatches(ofGroups, ofRows)
		paired = false
		for i, b := range bestRows {
			if b.count == 1 && bestGroups[b.at].count == 1 && bestGroups[b.at].at == i {
				p.pair(c, groups[i], rows[b.at], ofGroups[i], ofRows[b.at])
				ofGroups[i] = nil
				ofRows[b.at] = nil
				paired = true
			}
		}
	}
	for i, g := range groups {
		switch {
		case ofGroups[i] == nil:
		case bestRows[i].count > 0:
			p.holdNamesake(g)
		default:
			p.assign(g, nil)
			if len(rows) > 0 {
				p.note("beside", "", g.values["name"], "lines such as %.60q (line %d) are added beside a row of the same name, which has another number, key, vendor, site or purchase date",
					g.values["name"], g.lines[0].Number)
			}
		}
	}
}

// best is the best match so far: its index, its likeness, and how many matches are that good.
type best struct{ at, likeness, count int }

func (b *best) consider(at, likeness int) {
	switch {
	case b.count == 0 || likeness > b.likeness:
		*b = best{at, likeness, 1}
	case likeness == b.likeness:
		b.count++
	}
}

// bestMatches gives the best row of each group, and the best group of each row.
func (c comparison) bestMatches(groups, rows []traits) (bestRows, bestGroups []best) {
	bestRows, bestGroups = make([]best, len(groups)), make([]best, len(rows))
	for i, g := range groups {
		for j, r := range rows {
			if g == nil || r == nil {
				continue
			}
			if n := c.likeness(g, r); n >= 0 {
				bestRows[i].consider(j, n)
				bestGroups[j].consider(i, n)
			}
		}
	}
	return bestRows, bestGroups
}

// pair gives a group its row, unless it has that contract's number and another vendor, order or site.
func (p *planner) pair(c comparison, g *group, r *book.Row, ofGroup, ofRow traits) {
	if at := ofGroup.otherParty(ofRow); c.contracts && at >= 0 {
		p.hold(g, "other-contract", p.headingOf(c.keys[at]),
			fmt.Sprintf("%s has the same number or key, and another %s; give the line that ID if it is the same contract, or else another name", describe(r), c.keys[at]))
		return
	}
	p.assign(g, r)
}
