package summary

import (
	"cmp"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
)

// dueList holds the deadlines in one customer's register, as of the day when the summary is made.
type dueList struct {
	// withheld is true if the reader may not read the register. unavailable is true if this
	// controller could not read it.
	withheld, unavailable bool
	// unconfirmed is true if the controller's copy of the register may be out of date.
	unconfirmed bool
	// deadlines are sorted by date, and those without a date come last.
	deadlines []*fleetv1.Deadline
}

func newDueList(digest *fleetv1.RegisterDigest, reader fleet.Scope, customer string) *dueList {
	switch {
	case !reader.HasRegister(customer):
		return &dueList{withheld: true}
	case digest == nil:
		return &dueList{unavailable: true}
	}

	list := &dueList{unconfirmed: !digest.GetConfirmed()}
	for _, d := range digest.GetOutlook() {
		if d.GetCustomer() == customer {
			list.deadlines = append(list.deadlines, d)
		}
	}

	// An empty list from a copy that may be out of date does not show that nothing is due.
	list.unavailable = list.unconfirmed && len(list.deadlines) == 0
	return list
}

// countDates counts the upcoming and the past deadlines, leaving out those with an unknown date. l
// may be nil.
func (l *dueList) countDates() (upcoming, past int) {
	if l == nil {
		return 0, 0
	}

	for _, d := range l.deadlines {
		// One entry may stand for several deadlines.
		n := max(1, int(d.GetCount()))
		switch {
		case d.GetKind() == fleet.UnknownDate:
		case d.GetDays() < 0:
			past += n
		default:
			upcoming += n
		}
	}
	return upcoming, past
}

func (m *month) writeDueDates(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("What is due", "Was fällig wird"))
	days := int(report.Horizon / day)
	switch {
	case m.due.withheld:
		writeParagraph(p, "", m.T("The register could not be read for lack of access, so it is unknown what is due.",
			"Das Register ließ sich mangels Zugriff nicht lesen; was fällig wird, ist daher unbekannt."))
		return
	case m.due.unavailable:
		writeParagraph(p, "", m.T("The register could not be read, so it is unknown what is due.", "Das Register ließ sich nicht lesen; was fällig wird, ist daher unbekannt."))
		return
	case len(m.due.deadlines) == 0:
		writeParagraph(p, "", m.T("As of %s, the register has nothing that is due within %d days.", "Mit Stand vom %s nennt das Register nichts, was binnen %d Tagen fällig wird.", m.formatDate(m.now), days))
		return
	}

	writeParagraph(p, "",
		m.T("As of %s, the register has these dates, up to %d days ahead.", "Mit Stand vom %s nennt das Register diese Termine, bis zu %d Tage voraus.", m.formatDate(m.now), days),
		textIf(m.due.unconfirmed, m.T("Its latest changes could not be read, so the list may be out of date.", "Die jüngsten Änderungen ließen sich nicht lesen; die Liste kann veraltet sein.")))

	var rows [][]string
	for _, d := range m.due.deadlines {
		name := d.GetName()
		date := m.formatDueDate(d)
		if d.GetCount() > 0 {
			name = m.T("%d more", "%d weitere", d.GetCount())
		}
		if d.GetCount() > 1 && d.GetDate() != "" {
			date = m.T("from %s", "ab %s", date)
		}
		rows = append(rows, []string{date, m.dueKindLabel(d.GetKind()), name})
	}
	m.writeTable(p, []string{m.T("Date", "Datum"), m.T("What is due", "Was ansteht"), "Name"}, rows, 3, len(rows))
}

func (m *month) formatDueDate(d *fleetv1.Deadline) string {
	date, err := time.Parse(time.DateOnly, d.GetDate())
	if err != nil {
		return m.T("unknown", "unbekannt")
	}
	return strings.ReplaceAll(m.formatDate(date), " ", "\u00a0") + textIf(d.GetDays() < 0, m.T(" (past)", " (verstrichen)"))
}

func (m *month) dueKindLabel(kind string) string {
	return cmp.Or(map[string]string{
		"notice":          m.T("Last day to give notice", "Letzter Tag für die Kündigung"),
		"renewal":         m.T("Contract renews", "Vertrag verlängert sich"),
		"end":             m.T("Contract ends", "Vertrag endet"),
		"licence":         m.T("Licence ends", "Lizenz endet"),
		"warranty":        m.T("Warranty ends", "Garantie endet"),
		"loan":            m.T("Loan is due back", "Leihgerät ist zurückzugeben"),
		"decision":        m.T("Decision is due", "Entscheidung steht an"),
		fleet.UnknownDate: m.T("The register lacks its date", "Im Register fehlt der Termin"),
	}[kind], kind)
}
