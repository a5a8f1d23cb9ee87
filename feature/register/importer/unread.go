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

// topics lists the words by which a heading seems to bear on money, dates, or who has a thing. A
// word with an asterisk may be part of a longer word.
const topics = `
the renewal: *renew, *verlaeng, evergreen, rolling, rollover, tacit
the cost: *cost, *price, pricing, fee, fees, amount, spend, spending, *expens, budget, charge, charges, rate, rent, rental, value, total, subtotal, sum, discount, bill, billing, billed, invoiced, *payment, paid, quantity, qty, seats, currency, vat, tax, monthly, quarterly, yearly, annual, annually, mrr, arr, acv, tcv, capex, opex, *kosten, *preis, *gebuehr, *betrag, *beitrag, *miete, *entgelt, rabatt, wert, restwert, buchwert, zeitwert, vertragswert, *summe, gesamt, *zahlung, *abrechnung, menge, anzahl, stueckzahl, netto, brutto, mwst, *monatlich, *jaehrlich, *leasing
the term: term, terms, duration, length, period, months, years, *expir, start, starts, end, ends, until, valid, validity, notice, *cancel, *terminat, commitment, anniversary, deadline, due, lease, *warrant, guarantee, eol, purchased, *laufzeit, *dauer, *ablauf, *beginn, ende, enddatum, vertragsende, bis, monate, jahre, *frist, *kuendig, *bindung, *gueltig, *faellig, *garantie, *gewaehrleistung
the state: *status, state, condition, lifecycle, active, inactive, activated, retired, *dispos, *decommission, archived, deleted, lost, stolen, broken, returned, available, deployed, stock, spare, *zustand, aktiv, inaktiv, ausgemustert, entsorgt, verloren, defekt, verfuegbar, lager
the holder: user, username, owner, holder, *assign, allocated, employee, staff, person, who, checked, checkout, issued, *borrow, loaned, lent, custodian, keeper, *nutzer, *anwender, *mitarbeiter, *besitzer, inhaber, ausgeliehen, verliehen, ausgegeben, zugewiesen, zugeordnet, recipient, responsible, colleague, empfaenger, *verantwortlich, zustaendig, kollege, kollegin
`

// topicOfHeading returns the topic that a heading seems to bear on, or "".
func (p *planner) topicOfHeading(heading string) string {
	words := splitWords(heading)
	if whole := strings.Join(words, ""); value.OneOf(whole, "costcentre costcenter kostenstelle") {
		return ""
	}
	hasHolder := p.tableHasHolders()
	if hasHolder && value.OneOf(strings.Join(words, ""), "with bei") {
		return "the holder"
	}
	for topic, signs := range parseWordLists(topics) {
		for _, sign := range signs {
			part, anywhere := strings.CutPrefix(sign, "*")
			found := slices.ContainsFunc(words, func(word string) bool { return word == part || anywhere && strings.Contains(word, part) })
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

// personIn returns the first cell of a column that names a person of the register. It looks only at
// the first lines.
func (p *planner) personIn(c *column, rows []sheet.Line) (_ sheet.Cell, found bool) {
	const linesTried = 200
	person := book.Field{Type: book.Link, To: book.People}
	for _, l := range rows[:min(len(rows), linesTried)] {
		cell := l.Cell(c.index)
		if isBlank(cell.Text) {
			continue
		}
		customers := p.DefaultCustomers[:min(len(p.DefaultCustomers), 1)]
		if code, known := p.customerOf(p.cell(l, asCustomer).Text); known {
			customers = []string{code}
		}
		if slices.ContainsFunc(customers, func(customer string) bool { return len(p.findTargets(customer, person, cell.Text)) > 0 }) {
			return cell, true
		}
	}
	return sheet.Cell{}, false
}

// topicOfField returns the topic of a field, or "" for a field about which a wrong guess does
// little harm.
func topicOfField(key string) string {
	switch key {
	case "cost", "billed", "seats", asCurrency:
		return "the cost"
	case "start", "expires", "term_months", "notice", "cancelled", "bought", "warranty_ends", "due", asWarrantyStart, asWarrantyLength:
		return "the term"
	case "renews_months", asRenewalDate:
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
	amount, tail := splitRate(cell)
	_, errPoint := amount.Money(value.Notation{Decimal: '.'})
	_, errComma := amount.Money(value.Notation{Decimal: ','})
	hasCurrency := errPoint == nil || errComma == nil || strings.HasPrefix(amount.Amount(), "$")
	r := rateOf(cell.Text)
	period, _ := value.ParsePeriod(cell.WithUnit())
	switch {
	case period.Months != 0 && len(tail) > 2:
		return "the term"
	case hasCurrency && !rateOf(tail).unknown, !r.unknown && (r.months != 0 || r.perSeat):
		return "the cost"
	}
	return ""
}

// explainColumns adds a note on what becomes of each column that bears on money, dates or who has a
// thing. A column needs no note if it simply is a field, or if the person has chosen its target.
func (p *planner) explainColumns(rows []sheet.Line) {
	for _, c := range p.columns {
		first := slices.IndexFunc(rows, func(l sheet.Line) bool { return !isBlank(l.Cell(c.index).Text) })
		if first < 0 || c.rank < 0 || c.target == asSecret {
			continue
		}
		switch {
		case c.role == asRenewalFlag:
			p.explainRenewalFlag(c, rows)
		case c.role == asRenewalDate:
			p.note("renewal-date", c.heading, "", "the column %q is an extra field that gives the next renewal of a contract without another end", c.heading)
		case c.role == asWarrantyLength, c.role == asWarrantyStart && p.columnFor[asWarrantyLength] != nil:
			p.note("warranty", c.heading, "", "the column %q is an extra field from which the end of the warranty is worked out", c.heading)
		case c.role == asSeatHolder:
			p.note("seat-holder", c.heading, "", "the column %q is taken to say who has a seat, and is only kept as text", c.heading)
		case c.role == "cost":
			p.note("other-cost", c.heading, p.headingOf("cost"), "the column %q is an extra field, and counts as the cost only where %q is empty", c.heading, p.headingOf("cost"))
		case c.target == asExtra:
			p.explainExtra(c, rows[first:])
		case topicOfField(c.target) != "" && c.target != "cost" && hasUnknownRemark(c.heading):
			p.note("remark", c.heading, "", "the column %q is read as the field %s, without regard to its remark; --map %s keeps it as text",
				c.heading, c.target, mapArgument(c.heading, asExtra))
		case c.target == "name" && c.rank == rankLastResort && len(p.holderColumns) > 0:
			p.note("title-name", c.heading, "", "the column %q is read as the name; --map %s keeps it as text if it is the holder's job title", c.heading, mapArgument(c.heading, asExtra))
		case c.target == "cost" && p.columnFor["seats"] != nil && c.rate == rate{namesCost: true} && hasAny(splitWords(c.heading), "price preis"):
			p.note("all-seats", c.heading, "", "the amounts in the column %q are taken to be for all seats; call it \"Price per seat\" if they are for one", c.heading)
		}
	}
}

// explainExtra adds a note if a column that is kept only as an extra field seems to bear on a
// topic. rows begin with the first line in which the column has a value.
func (p *planner) explainExtra(c *column, rows []sheet.Line) {
	example := rows[0].Cell(c.index)
	m, _ := p.vocabulary.lookup(c.heading)
	topic := topicOfField(m.field)
	if topic == "" {
		topic = p.topicOfHeading(c.heading)
	}
	if topic == "" && (p.table.Name == book.Components || p.table.Name == book.Contracts) {
		topic = topicOfCell(example)
	}
	isContractName := topic == "" && p.table.Name == book.Contracts && m.field == "name"
	if isContractName && bareForm(p.headingOf("name")) == "name" { // the column "Name" may hold people's names
		topic = "the name"
	}
	if topic == "" && p.tableHasHolders() {
		if cell, found := p.personIn(c, rows); found {
			topic = "the holder"
			example = cell
		}
	}
	if topic != "" {
		p.note("unread", c.heading, example.WithUnit(), "the column %q may bear on %s, but is only kept as text; %s", c.heading, topic, p.adviceForUnread(c, topic))
	}
}

// adviceForUnread says what to do about a column that is kept only as text. It offers to read the
// column as a field only if the table has a field for the topic.
func (p *planner) adviceForUnread(c *column, topic string) string {
	hasField := topic == "the name" || slices.ContainsFunc(p.table.Fields, func(f book.Field) bool { return topicOfField(f.Key) == topic })
	switch {
	case hasField:
		return "--map " + mapArgument(c.heading, "FIELD") + " reads it as a field"
	case topic == "the state" && p.table.Name == book.People:
		return "everybody in the register counts as staff, so take out those who have left with warren register remove people NAME"
	case topic == "the state" && p.table.Name == book.Contracts:
		return "a contract counts as running unless the field expires or cancelled ends it"
	}
	return "this table has no field for that, and --map " + mapArgument(c.heading, asExtra) + " keeps the column without this note"
}

func (p *planner) explainRenewalFlag(c *column, rows []sheet.Line) {
	for _, l := range rows {
		text := l.Cell(c.index).Text
		if _, known := due.SaysRenews(text); !known && !isBlank(text) {
			p.note("renewal-unclear", c.heading, text, "%.40q in the column %q (line %d) is neither yes nor no, so that contract may renew; give it renews_months",
				text, c.heading, l.Number)
			return
		}
	}
	p.note("renewal-flag", c.heading, "", "the column %q is an extra field that says whether a contract renews", c.heading)
}

// hasUnknownRemark reports whether a heading has more in brackets than a unit or a date's format.
func hasUnknownRemark(heading string) bool {
	i := strings.IndexAny(heading, "([")
	return i > 0 && slices.ContainsFunc(splitWords(heading[i:]), func(word string) bool {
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

// explainAllHeld adds a note on what to do about a file of which no line is imported.
func (p *planner) explainAllHeld() {
	var advice []string
	for _, r := range p.Preview.Held {
		if text := adviceFor(r.GetCode(), r.GetColumn()); !slices.Contains(advice, text) {
			advice = append(advice, text)
		}
	}
	first := p.Preview.Held[0]
	p.note("all-held", first.GetColumn(), first.GetCode(), "every line is held back, so nothing is imported: %s", strings.Join(advice, "; "))
}

// adviceFor says what to do about a line that is held back with this code.
func adviceFor(code, heading string) string {
	switch {
	case code == "customer" && heading == "":
		return "choose a customer whose register you may write with --customer"
	case code == "customer":
		return "add the customer with warren customers add, or leave the column out with --map " + mapArgument(heading, asNothing) + " if it names your own firm"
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
