package importer

import (
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
	"warren/internal/shellword"
)

// topicKeywords lists the important topics that a column may relate to, each with the words in a
// heading that suggest it. The preview warns about a column that relates to a topic but is only
// kept as text. A topic's name, such as "the cost", appears in that warning. A word with an
// asterisk also matches as part of a longer word.
const topicKeywords = `
the renewal: *renew, *verlaeng, evergreen, rolling, rollover, tacit
the cost: *cost, *price, pricing, fee, fees, amount, spend, spending, *expens, budget, charge, charges, rate, rent, rental, value, total, subtotal, sum, discount, bill, billing, billed, invoiced, *payment, paid, quantity, qty, seats, currency, vat, tax, monthly, quarterly, yearly, annual, annually, mrr, arr, acv, tcv, capex, opex, *kosten, *preis, *gebuehr, *betrag, *beitrag, *miete, *entgelt, rabatt, wert, restwert, buchwert, zeitwert, vertragswert, *summe, gesamt, *zahlung, *abrechnung, menge, anzahl, stueckzahl, netto, brutto, mwst, *monatlich, *jaehrlich, *leasing
the term: term, terms, duration, length, period, months, years, *expir, start, starts, end, ends, until, valid, validity, notice, *cancel, *terminat, commitment, anniversary, deadline, due, lease, *warrant, guarantee, eol, purchased, *laufzeit, *dauer, *ablauf, *beginn, ende, enddatum, vertragsende, bis, monate, jahre, *frist, *kuendig, *bindung, *gueltig, *faellig, *garantie, *gewaehrleistung
the state: *status, state, condition, lifecycle, active, inactive, activated, retired, *dispos, *decommission, archived, deleted, lost, stolen, broken, returned, available, deployed, stock, spare, *zustand, aktiv, inaktiv, ausgemustert, entsorgt, verloren, defekt, verfuegbar, lager
the holder: user, username, owner, holder, *assign, allocated, employee, staff, person, who, checked, checkout, issued, *borrow, loaned, lent, custodian, keeper, *nutzer, *anwender, *mitarbeiter, *besitzer, inhaber, ausgeliehen, verliehen, ausgegeben, zugewiesen, zugeordnet, recipient, responsible, colleague, empfaenger, *verantwortlich, zustaendig, kollege, kollegin
`

// topicOfHeading returns the topic in topicKeywords that a heading suggests, or "".
func (p *planner) topicOfHeading(heading string) string {
	words := splitWords(heading)
	// A cost centre is no amount, although its heading has the word for cost in it.
	if normalised := strings.Join(words, ""); value.OneOf(normalised, "costcentre costcenter kostenstelle") {
		return ""
	}
	hasHolder := p.tableHasHolders()
	if hasHolder && value.OneOf(strings.Join(words, ""), "with bei") {
		return "the holder"
	}

	for topic, keywords := range parseWordLists(topicKeywords) {
		for _, keyword := range keywords {
			part, matchesPart := strings.CutPrefix(keyword, "*")
			found := slices.ContainsFunc(words, func(word string) bool { return word == part || matchesPart && strings.Contains(word, part) })
			if found && (hasHolder || topic != "the holder") {
				return topic
			}
		}
	}
	return ""
}

func (p *planner) tableHasHolders() bool {
	return slices.Contains([]string{book.Components, book.Contracts, book.Loans}, p.table.Name)
}

// findPersonCell returns the first cell of a column that names a person in the register. It gives
// up after maxLinesToTry lines.
func (p *planner) findPersonCell(c *column, lines []sheet.Line) (_ sheet.Cell, found bool) {
	const maxLinesToTry = 200
	personField := book.Field{Type: book.Link, To: book.People}
	for _, l := range lines[:min(len(lines), maxLinesToTry)] {
		cell := l.Cell(c.index)
		if isBlank(cell.Text) {
			continue
		}

		// Search among the people of the line's customer, or else of the default customer.
		customers := p.DefaultCustomers[:min(len(p.DefaultCustomers), 1)]
		if code, known := p.findCustomer(p.cellForTarget(l, targetCustomer).Text); known {
			customers = []string{code}
		}
		if slices.ContainsFunc(customers, func(customer string) bool { return len(p.findLinkedRows(customer, personField, cell.Text)) > 0 }) {
			return cell, true
		}
	}
	return sheet.Cell{}, false
}

// topicOfField returns the topic of a field. It returns "" for a field that does little harm if its
// column is guessed wrongly.
func topicOfField(key string) string {
	switch key {
	case "cost", "billed", "seats", targetCurrency:
		return "the cost"
	case "start", "expires", "term_months", "notice", "cancelled", "bought", "warranty_ends", "due", roleWarrantyStart, roleWarrantyLength:
		return "the term"
	case "renews_months", roleRenewalDate:
		return "the renewal"
	case "state":
		return "the state"
	case "holder", "person":
		return "the holder"
	}
	return ""
}

// topicOfCell returns the topic of a cell that holds an amount, a period, or words such as
// "monthly" and "per user". For any other cell it returns "".
func topicOfCell(cell sheet.Cell) string {
	amount, suffix := cutRateSuffix(cell)
	_, errPoint := amount.Money(value.Notation{Decimal: '.'})
	_, errComma := amount.Money(value.Notation{Decimal: ','})
	hasCurrency := errPoint == nil || errComma == nil || strings.HasPrefix(amount.WithCurrency(), "$")
	r := parseRate(cell.Text)
	period, _ := value.ParsePeriod(cell.WithUnit())

	switch {
	case period.Months != 0 && len(suffix) > 2:
		return "the term"
	case hasCurrency && !parseRate(suffix).hasUnknownWord, !r.hasUnknownWord && (r.months != 0 || r.perSeat):
		return "the cost"
	}
	return ""
}

// explainColumns adds notes to the preview that say how the import treats the columns that relate
// to money, dates or holders. A column needs no note if it maps directly to a field, or if the user
// has chosen its target.
func (p *planner) explainColumns(lines []sheet.Line) {
	for _, c := range p.columns {
		first := slices.IndexFunc(lines, func(l sheet.Line) bool { return !isBlank(l.Cell(c.index).Text) })
		// Skip empty columns, secret columns, and columns whose target is not a guess (a negative
		// rank).
		if first < 0 || c.rank < 0 || c.target == targetSecret {
			continue
		}

		switch {
		case c.role == roleRenewalFlag:
			p.explainRenewalFlag(c, lines)
		case c.role == roleRenewalDate:
			p.addNote("renewal-date", c.heading, "", "the column %q is an extra field that gives the next renewal of a contract without another end", c.heading)
		case c.role == roleWarrantyLength, c.role == roleWarrantyStart && p.columnByTarget[roleWarrantyLength] != nil:
			p.addNote("warranty", c.heading, "", "the column %q is an extra field from which the end of the warranty is worked out", c.heading)
		case c.role == roleSeatHolder:
			p.addNote("seat-holder", c.heading, "", "the column %q is taken to say who has a seat, and is only kept as text", c.heading)
		case c.role == "cost":
			p.addNote("other-cost", c.heading, p.headingOf("cost"), "the column %q is an extra field, and counts as the cost only where %q is empty", c.heading, p.headingOf("cost"))
		case c.target == targetExtra:
			p.explainExtraColumn(c, lines[first:])
		case topicOfField(c.target) != "" && c.target != "cost" && hasUnknownRemark(c.heading):
			p.addNote("remark", c.heading, "", "the column %q is read as the field %s, without regard to its remark; --map %s keeps it as text",
				c.heading, c.target, mapArgument(c.heading, targetExtra))
		case c.target == "name" && c.rank == rankLastResort && len(p.holderColumns) > 0:
			p.addNote("title-name", c.heading, "", "the column %q is read as the name; --map %s keeps it as text if it is the holder's job title", c.heading, mapArgument(c.heading, targetExtra))
		case c.target == "cost" && p.columnByTarget["seats"] != nil && c.rate == rate{hasCostWord: true} && hasAnyWord(splitWords(c.heading), "price preis"):
			p.addNote("all-seats", c.heading, "", "the amounts in the column %q are taken to be for all seats; call it \"Price per seat\" if they are for one", c.heading)
		}
	}
}

// explainExtraColumn adds a note if a column that is kept only as an extra field seems to relate to
// an important topic. lines must begin with the first line in which the column has a value.
func (p *planner) explainExtraColumn(c *column, lines []sheet.Line) {
	example := lines[0].Cell(c.index)
	m, _ := p.vocabulary.lookUpHeading(c.heading)
	topic := topicOfField(m.target)
	if topic == "" {
		topic = p.topicOfHeading(c.heading)
	}
	if topic == "" && (p.table.Name == book.Components || p.table.Name == book.Contracts) {
		topic = topicOfCell(example)
	}

	isContractName := topic == "" && p.table.Name == book.Contracts && m.target == "name"
	if isContractName && normaliseText(p.headingOf("name")) == "name" { // the column "Name" may hold people's names
		topic = "the name"
	}
	if topic == "" && p.tableHasHolders() {
		if cell, found := p.findPersonCell(c, lines); found {
			topic = "the holder"
			example = cell
		}
	}

	if topic != "" {
		p.addNote("unread", c.heading, example.WithUnit(), "the column %q may bear on %s, but is only kept as text; %s", c.heading, topic, p.adviceForExtraColumn(c, topic))
	}
}

// adviceForExtraColumn returns advice for the user about a column that is kept only as text. It
// suggests mapping the column to a field only if the table has a field for the topic.
func (p *planner) adviceForExtraColumn(c *column, topic string) string {
	hasField := topic == "the name" || slices.ContainsFunc(p.table.Fields, func(f book.Field) bool { return topicOfField(f.Key) == topic })
	switch {
	case hasField:
		return "--map " + mapArgument(c.heading, "FIELD") + " reads it as a field"
	case topic == "the state" && p.table.Name == book.People:
		return "everybody in the register counts as staff, so take out those who have left with warren register remove people NAME"
	case topic == "the state" && p.table.Name == book.Contracts:
		return "a contract counts as running unless the field expires or cancelled ends it"
	}
	return "this table has no field for that, and --map " + mapArgument(c.heading, targetExtra) + " keeps the column without this note"
}

func (p *planner) explainRenewalFlag(c *column, lines []sheet.Line) {
	for _, l := range lines {
		text := l.Cell(c.index).Text
		if _, known := due.ParseRenewalFlag(text); !known && !isBlank(text) {
			p.addNote("renewal-unclear", c.heading, text, "%.40q in the column %q (line %d) is neither yes nor no, so that contract may renew; give it renews_months",
				text, c.heading, l.Number)
			return
		}
	}
	p.addNote("renewal-flag", c.heading, "", "the column %q is an extra field that says whether a contract renews", c.heading)
}

// hasUnknownRemark reports whether a heading has a remark in brackets other than a unit, a date
// format such as "dd.mm.yyyy", or a harmless word such as "optional".
func hasUnknownRemark(heading string) bool {
	i := strings.IndexAny(heading, "([")
	return i > 0 && slices.ContainsFunc(splitWords(heading[i:]), func(word string) bool {
		// A word that has only the letters d, m, y, t and j is part of an English or German date
		// format.
		return !isUnit(word) && strings.Trim(word, "dmytj") != "" && !value.OneOf(word, "utc iso date datum email e mail name optional required")
	})
}

// mapArgument returns HEADING=TARGET for --map, quoted for a shell.
func mapArgument(heading, target string) string {
	if shellword.Quote(heading) == heading {
		return heading + "=" + target
	}
	return shellword.Quote(heading + "=" + target)
}

// explainAllHeldBack adds a note with advice for a file whose lines are all held back.
func (p *planner) explainAllHeldBack() {
	var advice []string
	for _, r := range p.Preview.Held {
		if text := adviceForHeldLine(r.GetCode(), r.GetColumn()); !slices.Contains(advice, text) {
			advice = append(advice, text)
		}
	}

	first := p.Preview.Held[0]
	p.addNote("all-held", first.GetColumn(), first.GetCode(), "every line is held back, so nothing is imported: %s", strings.Join(advice, "; "))
}

// adviceForHeldLine returns advice for the user about a line that was held back. code and heading
// come from the line's remark.
func adviceForHeldLine(code, heading string) string {
	switch {
	case code == "customer" && heading == "":
		return "choose a customer whose register you may write with --customer"
	case code == "customer":
		return "add the customer with warren customers add, or leave the column out with --map " + mapArgument(heading, targetIgnored) + " if it names your own firm"
	case code == "too-many-cells":
		return "put quotation marks around cells that contain the separator, or give every column a heading"
	case code == "contradiction":
		return "make the lines about one row agree, or give different things their own asset tag, serial number or e-mail address"
	case code == "several-rows" || code == "several-names" || code == "other-contract":
		return "give each line the ID of its row, as warren register export writes it"
	case code == "no-name":
		return "fill in the name, or choose its column with --map HEADING=name"
	case code == "impossible":
		return "correct the dates, terms and costs of those lines"
	case code == "too-long":
		return "shorten the longest cells, or leave their column out with --map HEADING=-"
	}
	return "correct the cells that are named as problems, or choose their fields with --map"
}
