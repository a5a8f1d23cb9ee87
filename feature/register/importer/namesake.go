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

// licenceFingerprint returns the first 32 bits of the hash of a line's licence keys, or "" if the
// line has none. That is enough to tell two keys apart, but far too little to recover a key.
func (p *planner) licenceFingerprint(l *line) string {
	var keys string
	for _, c := range p.licenceKeyColumns {
		if text := l.Cell(c.index).Text; !isPlaceholder(text) {
			keys += normaliseText(text)
		}
	}
	if keys == "" {
		return ""
	}

	sum := sha256.Sum256([]byte("warren/licence/" + keys))
	// the letter k stops a spreadsheet from reading the fingerprint as a number
	return "k" + hex.EncodeToString(sum[:4])
}

// comparableText returns a line's folded value in column c, or "" for a placeholder. If the cell is
// not stored, as with a secret, it uses the cell's text.
func comparableText(l *line, c *column) string {
	text := l.Cell(c.index).Text
	if isPlaceholder(text) {
		return ""
	}
	return book.Fold(cmp.Or(l.values[c.fieldKey], text))
}

// firstDifferingColumn returns the first of the columns in which two of the lines have different
// values, or nil. Empty cells are ignored.
func firstDifferingColumn(lines []*line, columns []*column) *column {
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

// splitByColumns splits lines into sets that agree in the given columns. If the lines differ only
// in that some cells are empty, they stay in one set. Otherwise an empty cell counts as a value of
// its own.
func splitByColumns(lines []*line, columns []*column) (sets [][]*line) {
	if firstDifferingColumn(lines, columns) == nil {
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

// isDistinguishing reports whether a difference in column c shows that two lines describe different
// things, when the lines have the same name and no identifier. A difference in any other column is
// a contradiction.
func (p *planner) isDistinguishing(c *column) bool {
	switch p.table.Name {
	case book.Contracts:
		return true
	case book.Components:
		return c.target == targetSecret || value.OneOf(c.target, "bought vendor reference holder")
	}
	return false
}

// describesLicence reports whether a column describes a licence as a whole, rather than one of its
// seats.
func (p *planner) describesLicence(c *column) bool {
	if c.target == targetExtra {
		return c.role != "" && c.role != roleSeatHolder || value.OneOf(normaliseText(c.heading), orderHeadings)
	}
	return !value.OneOf(c.target, "department note "+targetIgnored)
}

func (p *planner) columnsWhere(test func(*column) bool) []*column {
	return slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return !test(c) })
}

// splitNamesakes splits lines that have the same name into one group for each thing that they
// describe. A group whose lines contradict each other is held back and not returned.
// isSeveralThings is true if there is more than one group, counting the groups that were held back.
func (p *planner) splitNamesakes(lines []*line) (groups []*group, isSeveralThings bool) {
	if len(lines) == 1 {
		return []*group{{lines: lines, values: lines[0].values}}, false
	}

	sets := [][]*line{lines}
	if p.columnByTarget[roleSeatHolder] != nil {
		sets = splitByColumns(lines, p.columnsWhere(p.describesLicence))
	}

	distinguishing := p.columnsWhere(p.isDistinguishing)
	thingCount := 0
	for _, set := range sets {
		if g := p.mergeSeatLines(set); g != nil {
			groups = append(groups, g)
			thingCount++
			continue
		}
		for _, sameThing := range splitByColumns(set, distinguishing) {
			thingCount++
			g := &group{lines: sameThing}
			if merged := p.mergeLines(g); merged {
				groups = append(groups, g)
			}
		}
	}

	if thingCount > 1 {
		c := firstDifferingColumn(lines, distinguishing)
		name := lines[0].values["name"]
		p.addNote("namesakes", c.heading, name, "lines of one name, such as %.60q, are separate rows where they differ in the column %q", name, c.heading)
	}
	return groups, thingCount > 1
}

// mergeSeatLines makes one group of lines that repeat the same licence, each with a different seat
// holder. The group keeps only the values on which the lines agree. It returns nil if the lines are
// not such a list.
func (p *planner) mergeSeatLines(lines []*line) *group {
	holders := p.columnsWhere(func(c *column) bool { return c.role == roleSeatHolder })
	if firstDifferingColumn(lines, holders) == nil {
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

	// A licence with fewer than two seats cannot have several holders, and lines with different
	// bills are not one licence.
	if seats, _ := strconv.Atoi(g.values["seats"]); seats < 2 || differing["billed"] || differing["cost"] {
		return nil
	}

	maps.DeleteFunc(g.values, func(key, _ string) bool { return differing[key] })
	p.addNote("seats", "", g.values["name"], "the lines for the seats of a licence, such as %.60q, are one row, without the cells in which they differ", g.values["name"])
	return g
}

// These lists hold the normalised headings of extra fields that say which order or which site a
// contract belongs to.
const (
	orderHeadings = "order ordernumber orderno orderid purchaseorder po ponumber invoicenumber invoiceno account accountnumber accountno " +
		"customernumber bestellnummer bestellnr auftragsnummer auftragsnr rechnungsnummer rechnungsnr kundennummer kundennr"
	siteHeadings = "location site branch office address standort filiale niederlassung adresse"
)

// traits holds the folded values, such as the vendor and the start date, that tell apart rows with
// the same name and no identifier. The values are in the order of traitKeys.
type traits []string

// These are the indexes into the traits of a contract. The traits from firstExtraTrait on are the
// extra fields whose headings are in orderHeadings or siteHeadings.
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

// traitKeys returns the keys of the fields that serve as traits in the imported table.
func (p *planner) traitKeys() []string {
	switch p.table.Name {
	case book.Contracts:
		keys := []string{"fingerprint", "reference", "vendor", "start", "seats", "expires", "department"}
		for _, c := range p.columns {
			if c.target == targetExtra && value.OneOf(normaliseText(c.heading), orderHeadings+" "+siteHeadings) {
				keys = append(keys, c.fieldKey)
			}
		}
		return keys
	case book.Components:
		return []string{"bought", "vendor", "reference", "holder"}
	}
	return nil
}

func traitsOf(keys []string, getValue func(key string) string) traits {
	values := make(traits, len(keys))
	for i, key := range keys {
		values[i] = book.Fold(getValue(key))
	}
	return values
}

func (t traits) agreeAt(other traits, i int) bool { return t[i] != "" && t[i] == other[i] }

func (t traits) differAt(other traits, i int) bool {
	return t[i] != "" && other[i] != "" && t[i] != other[i]
}

// findPartyConflict returns the index of the first trait in which two contracts differ, among the
// traits for the vendor, the order and the site. It returns -1 if those traits do not differ.
func (t traits) findPartyConflict(other traits) int {
	for i := range t {
		if (i == traitVendor || i >= firstExtraTrait) && t.differAt(other, i) {
			return i
		}
	}
	return -1
}

// traitComparer compares a file's lines with stored rows of the same name.
type traitComparer struct {
	// keys is the result of traitKeys.
	keys        []string
	isContracts bool
	// startIsPurchase is true if the file's column for the field "start" holds purchase dates. A
	// renewal may move a start date, but never a purchase date.
	startIsPurchase bool
}

// countAgreements returns the number of traits in which a and b agree. It returns -1 if the traits
// show that a and b are different contracts.
func (c traitComparer) countAgreements(a, b traits) (n int) {
	if c.isContracts {
		sameKeyOrNumber := a.agreeAt(b, traitFingerprint) || a.agreeAt(b, traitReference)
		otherKeyOrNumber := a.differAt(b, traitFingerprint) || a.differAt(b, traitReference)
		otherStart := a.differAt(b, traitStart) && !isDayMonthSwap(a[traitStart], b[traitStart])
		otherPurchase := otherStart && (c.startIsPurchase || a.differAt(b, traitSeats))
		// A different licence key or contract number proves that the contracts differ. Another
		// purchase, vendor, order or site proves it only if they share no key or number.
		if otherKeyOrNumber || !sameKeyOrNumber && (otherPurchase || a.findPartyConflict(b) >= 0) {
			return -1
		}
	}

	for i := range a {
		if a.agreeAt(b, i) {
			n++
		}
	}
	return n
}

// isDayMonthSwap reports whether two stored dates are equal apart from swapped day and month. That
// happens when the same text was read once in each order.
func isDayMonthSwap(a, b string) bool {
	const length = len("2026-04-03")
	return len(a) == length && b == a[:5]+a[8:]+"-"+a[5:7]
}

// maxComparisons limits the number of groups times the number of rows that have the same name.
// Above the limit, the groups are held back.
const maxComparisons = 4_000_000

// matchByTraits pairs groups with stored rows of the same name. A group and a row are paired if
// each is the other's single best match. An unpaired group gets a new row if it fits none of the
// remaining rows, and is otherwise held back.
func (p *planner) matchByTraits(comparer traitComparer, groups []*group, namesakes []*book.Row) {
	rows := slices.DeleteFunc(slices.Clone(namesakes), func(r *book.Row) bool { return p.groupByRow[r] != nil })
	if len(groups)*len(rows) > maxComparisons {
		for _, g := range groups {
			p.holdBackNamesake(g)
		}
		return
	}

	groupTraits := make([]traits, len(groups))
	rowTraits := make([]traits, len(rows))
	for i, g := range groups {
		groupTraits[i] = traitsOf(comparer.keys, func(key string) string { return g.values[key] })
	}
	for j, r := range rows {
		rowTraits[j] = traitsOf(comparer.keys, r.Get)
	}

	// A paired group or row has its traits set to nil. Each pairing may break a tie among the
	// others, so repeat until no new pair is found.
	var bestRows []bestMatch
	for paired := true; paired; {
		var bestGroups []bestMatch
		bestRows, bestGroups = comparer.bestMatches(groupTraits, rowTraits)
		paired = false
		for i, best := range bestRows {
			if best.count == 1 && bestGroups[best.index].count == 1 && bestGroups[best.index].index == i {
				p.assignOrHoldBack(comparer, groups[i], rows[best.index], groupTraits[i], rowTraits[best.index])
				groupTraits[i] = nil
				rowTraits[best.index] = nil
				paired = true
			}
		}
	}

	for i, g := range groups {
		// A group whose traits are nil was paired above. A group that still has candidates is
		// ambiguous.
		switch {
		case groupTraits[i] == nil:
		case bestRows[i].count > 0:
			p.holdBackNamesake(g)
		default:
			p.assignRow(g, nil)
			if len(rows) > 0 {
				p.addNote("beside", "", g.values["name"], "lines such as %.60q (line %d) are added beside a row of the same name, which has another number, key, vendor, site or purchase date",
					g.values["name"], g.lines[0].Number)
			}
		}
	}
}

// bestMatch tracks the best candidate so far: its index, its score from countAgreements, and the
// number of candidates with that score.
type bestMatch struct{ index, score, count int }

func (b *bestMatch) addCandidate(index, score int) {
	switch {
	case b.count == 0 || score > b.score:
		*b = bestMatch{index, score, 1}
	case score == b.score:
		b.count++
	}
}

// bestMatches returns the best row for each group, and the best group for each row. It skips groups
// and rows whose traits are nil.
func (c traitComparer) bestMatches(groups, rows []traits) (bestRows, bestGroups []bestMatch) {
	bestRows = make([]bestMatch, len(groups))
	bestGroups = make([]bestMatch, len(rows))
	for i, g := range groups {
		for j, r := range rows {
			if g == nil || r == nil {
				continue
			}
			if score := c.countAgreements(g, r); score >= 0 {
				bestRows[i].addCandidate(j, score)
				bestGroups[j].addCandidate(i, score)
			}
		}
	}
	return bestRows, bestGroups
}

// assignOrHoldBack gives a group the row r, which is its best match. If r is a contract with the
// same number or licence key but a different vendor, order or site, the group is held back instead.
func (p *planner) assignOrHoldBack(comparer traitComparer, g *group, r *book.Row, groupTraits, rowTraits traits) {
	if conflict := groupTraits.findPartyConflict(rowTraits); comparer.isContracts && conflict >= 0 {
		p.holdBackGroup(g, "other-contract", p.headingOf(comparer.keys[conflict]),
			fmt.Sprintf("%s has the same number or key, and another %s; give the line that ID if it is the same contract, or else another name", describeRow(r), comparer.keys[conflict]))
		return
	}
	p.assignRow(g, r)
}
