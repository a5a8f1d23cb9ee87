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

// fingerprint returns the first 32 bits of the hash of a line's licence keys, or "" if it has none.
// That tells two keys apart, and is far too little to find a key by.
func (p *planner) fingerprint(l *line) string {
	var keys string
	for _, c := range p.licenceKeyColumns {
		if text := l.Cell(c.index).Text; !isPlaceholder(text) {
			keys += bareForm(text)
		}
	}
	if keys == "" {
		return ""
	}
	sum := sha256.Sum256([]byte("warren/licence/" + keys))
	return "k" + hex.EncodeToString(sum[:4]) // the letter keeps a spreadsheet from taking it for a number
}

// comparableText returns the folded value of a line in a column, or "" for a placeholder. For a
// cell that is not stored, such as a secret, it uses the cell's text.
func comparableText(l *line, c *column) string {
	text := l.Cell(c.index).Text
	if isPlaceholder(text) {
		return ""
	}
	return book.Fold(cmp.Or(l.values[c.key], text))
}

// firstDiffering returns the first of the columns in which two of the lines have different values,
// or nil. Empty cells differ from nothing.
func firstDiffering(lines []*line, columns []*column) *column {
	for _, c := range columns {
		seen := ""
		for _, l := range lines {
			text := comparableText(l, c)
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
	indexByTexts := map[string]int{}
	for _, l := range lines {
		var texts strings.Builder
		for _, c := range columns {
			texts.WriteString(comparableText(l, c) + "\n")
		}
		i, found := indexByTexts[texts.String()]
		if !found {
			i = len(sets)
			indexByTexts[texts.String()] = i
			sets = append(sets, nil)
		}
		sets[i] = append(sets[i], l)
	}
	return sets
}

// tellsApart reports whether lines of one name and without a key are different things if they
// differ in this column. In other columns a difference is a contradiction.
func (p *planner) tellsApart(c *column) bool {
	switch p.table.Name {
	case book.Contracts:
		return true
	case book.Components:
		return c.target == asSecret || value.OneOf(c.target, "bought vendor reference holder")
	}
	return false
}

// describesLicence reports whether a column is about a licence as a whole, and not about one seat.
func (p *planner) describesLicence(c *column) bool {
	if c.target == asExtra {
		return c.role != "" && c.role != asSeatHolder || value.OneOf(bareForm(c.heading), orderHeadings)
	}
	return !value.OneOf(c.target, "department note "+asNothing)
}

func (p *planner) columnsWhere(test func(*column) bool) []*column {
	return slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return !test(c) })
}

// splitNamesakes divides lines of one name into a group for each thing that they are about. Groups
// whose lines contradict each other are held back, and not returned. several says that the lines
// are about more than one thing, counting those groups.
func (p *planner) splitNamesakes(lines []*line) (groups []*group, several bool) {
	if len(lines) == 1 {
		return []*group{{lines: lines, values: lines[0].values}}, false
	}
	sets := [][]*line{lines}
	if p.columnFor[asSeatHolder] != nil {
		sets = divide(lines, p.columnsWhere(p.describesLicence))
	}
	distinguishing := p.columnsWhere(p.tellsApart)
	things := 0
	for _, set := range sets {
		if g := p.mergeSeats(set); g != nil {
			groups = append(groups, g)
			things++
			continue
		}
		for _, same := range divide(set, distinguishing) {
			things++
			g := &group{lines: same}
			if merged := p.mergeLines(g); merged {
				groups = append(groups, g)
			}
		}
	}
	if things > 1 {
		c := firstDiffering(lines, distinguishing)
		name := lines[0].values["name"]
		p.note("namesakes", c.heading, name, "lines of one name, such as %.60q, are separate rows where they differ in the column %q", name, c.heading)
	}
	return groups, things > 1
}

// mergeSeats makes one group of lines that each name the holder of a seat of one licence. The group
// has the values that the lines have in common. It returns nil if the lines are not such a list.
func (p *planner) mergeSeats(lines []*line) *group {
	holders := p.columnsWhere(func(c *column) bool { return c.role == asSeatHolder })
	if firstDiffering(lines, holders) == nil {
		return nil
	}
	g := &group{lines: lines, values: map[string]string{}}
	differing := map[string]bool{}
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

// traits are the folded values by which a row without a key is recognised, in the order of
// traitKeys.
type traits []string

// The indexes in the traits of a contract. From firstExtraTrait on, they are the extra fields with
// orderHeadings or siteHeadings.
const (
	traitFingerprint = iota
	traitReference
	traitVendor
	traitStart
	traitSeats
	traitExpires
	traitDepartment
	firstExtraTrait
)

// traitKeys returns the keys of the fields that are the traits of the table's rows.
func (p *planner) traitKeys() []string {
	switch p.table.Name {
	case book.Contracts:
		keys := []string{"fingerprint", "reference", "vendor", "start", "seats", "expires", "department"}
		for _, c := range p.columns {
			if c.target == asExtra && value.OneOf(bareForm(c.heading), orderHeadings+" "+siteHeadings) {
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
	values := make(traits, len(keys))
	for i, key := range keys {
		values[i] = book.Fold(get(key))
	}
	return values
}

func (t traits) agree(other traits, i int) bool { return t[i] != "" && t[i] == other[i] }

func (t traits) differ(other traits, i int) bool {
	return t[i] != "" && other[i] != "" && t[i] != other[i]
}

// otherParty returns the index of the first trait for a vendor, an order or a site in which two
// contracts differ, or -1.
func (t traits) otherParty(other traits) int {
	for i := range t {
		if (i == traitVendor || i >= firstExtraTrait) && t.differ(other, i) {
			return i
		}
	}
	return -1
}

// comparison says how a file's lines are compared with stored rows of the same name.
type comparison struct {
	// keys come from traitKeys.
	keys        []string
	isContracts bool
	// startIsPurchase says that the file's column for start has the day of a purchase, which no
	// renewal moves.
	startIsPurchase bool
}

// likeness counts the traits in which a line and a row agree. It returns -1 if they are different
// contracts.
func (c comparison) likeness(a, b traits) (n int) {
	if c.isContracts {
		sameNumber := a.agree(b, traitFingerprint) || a.agree(b, traitReference)
		otherNumber := a.differ(b, traitFingerprint) || a.differ(b, traitReference)
		otherStart := a.differ(b, traitStart) && !isSwapped(a[traitStart], b[traitStart])
		otherPurchase := otherStart && (c.startIsPurchase || a.differ(b, traitSeats))
		if otherNumber || !sameNumber && (otherPurchase || a.otherParty(b) >= 0) {
			return -1
		}
	}
	for i := range a {
		if a.agree(b, i) {
			n++
		}
	}
	return n
}

// isSwapped reports whether two stored dates differ only in that day and month are swapped, as they
// do if one text was read in both orders.
func isSwapped(a, b string) bool {
	const length = len("2026-04-03")
	return len(a) == length && b == a[:5]+a[8:]+"-"+a[5:7]
}

// maxComparisons bounds the number of groups of one name times the number of its rows. Beyond it
// the groups are held back.
const maxComparisons = 4_000_000

// matchByTraits pairs groups with rows of their name, where each is the other's only best match. A
// group that can be none of the remaining rows gets a new row, and the other groups are held back.
func (p *planner) matchByTraits(c comparison, groups []*group, namesakes []*book.Row) {
	rows := slices.DeleteFunc(slices.Clone(namesakes), func(r *book.Row) bool { return p.groupOf[r] != nil })
	if len(groups)*len(rows) > maxComparisons {
		for _, g := range groups {
			p.holdBackNamesake(g)
		}
		return
	}
	groupTraits := make([]traits, len(groups))
	rowTraits := make([]traits, len(rows))
	for i, g := range groups {
		groupTraits[i] = traitsOf(c.keys, func(key string) string { return g.values[key] })
	}
	for j, r := range rows {
		rowTraits[j] = traitsOf(c.keys, r.Get)
	}
	// The traits of a group or row are set to nil when it is paired. Each pairing may leave another
	// match the only best one, so this repeats until no pair is found.
	var bestRows []bestMatch
	for paired := true; paired; {
		var bestGroups []bestMatch
		bestRows, bestGroups = c.bestMatches(groupTraits, rowTraits)
		paired = false
		for i, b := range bestRows {
			if b.count == 1 && bestGroups[b.index].count == 1 && bestGroups[b.index].index == i {
				p.assignOrHoldBack(c, groups[i], rows[b.index], groupTraits[i], rowTraits[b.index])
				groupTraits[i] = nil
				rowTraits[b.index] = nil
				paired = true
			}
		}
	}
	for i, g := range groups {
		switch {
		case groupTraits[i] == nil:
		case bestRows[i].count > 0:
			p.holdBackNamesake(g)
		default:
			p.assign(g, nil)
			if len(rows) > 0 {
				p.note("beside", "", g.values["name"], "lines such as %.60q (line %d) are added beside a row of the same name, which has another number, key, vendor, site or purchase date",
					g.values["name"], g.lines[0].Number)
			}
		}
	}
}

// bestMatch is the best match so far: its index, its likeness, and how many matches are that good.
type bestMatch struct{ index, likeness, count int }

func (b *bestMatch) consider(index, likeness int) {
	switch {
	case b.count == 0 || likeness > b.likeness:
		*b = bestMatch{index, likeness, 1}
	case likeness == b.likeness:
		b.count++
	}
}

// bestMatches returns the best row of each group, and the best group of each row. It skips nil
// traits.
func (c comparison) bestMatches(groups, rows []traits) (bestRows, bestGroups []bestMatch) {
	bestRows = make([]bestMatch, len(groups))
	bestGroups = make([]bestMatch, len(rows))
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

// assignOrHoldBack gives a group the row that matches it best. If the row is a contract with the
// same number, but with another vendor, order or site, it holds the group back instead.
func (p *planner) assignOrHoldBack(c comparison, g *group, r *book.Row, groupTraits, rowTraits traits) {
	if differing := groupTraits.otherParty(rowTraits); c.isContracts && differing >= 0 {
		p.holdBack(g, "other-contract", p.headingOf(c.keys[differing]),
			fmt.Sprintf("%s has the same number or key, and another %s; give the line that ID if it is the same contract, or else another name", describeRow(r), c.keys[differing]))
		return
	}
	p.assign(g, r)
}
