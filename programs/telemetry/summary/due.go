package summary

import (
	"cmp"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
)

// dueList is what one customer's register has due on the day when a summary is made.
type dueList struct {
	// withheld says that the reader may not read that register, and unread that this controller has not.
	withheld, unread bool
	// unconfirmed says that the controller's copy may be out of date.
	unconfirmed bool
	// deadlines are by date, and those without one come last.
	deadlines []*fleetv1.Deadline
}

func dueOf(digest *fleetv1.RegisterDigest, reader fleet.Scope, customer string) *dueList {
	switch {
	case !reader.HasRegister(customer):
		return &dueList{withheld: true}
	case digest == nil:
		return &dueList{unread: true}
	}
	list := &dueList{unconfirmed: !digest.GetConfirmed()}
	for _, d := range digest.GetOutlook() {
		if d.GetCustomer() == customer {
			list.deadlines = append(list.deadlines, d)
		}
	}
	list.unread = list.unconfirmed && len(list.deadlines) == 0
	return list
}

// countDates counts the dates that are known. l may be nil.
func (l *dueList) countDates() (near, past int) {
	if l == nil {
		return 0, 0
	}
	for _, d := range l.deadlines {
		n := max(1, int(d.GetCount()))
		switch {
		case d.GetKind() == fleet.UnknownDate:
		case d.GetDays() < 0:
			past += n
		default:
			near += n
		}
	}
	return near, past
}

func (m *month) dueDates(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("What is due", "Was fällig wird"))
	days := int(report.Horizon / day)
	switch {
	case m.due.withheld:
		paragraph(p, "", m.T("The register could not be read for lack of access, so it is unknown what is due.",
			"Das Register ließ sich mangels Zugriff nicht lesen; was fällig wird, ist daher unbekannt."))
		return
	case m.due.unread:
		paragraph(p, "", m.T("The register could not be read, so it is unknown what is due.", "Das Register ließ sich nicht lesen; was fällig wird, ist daher unbekannt."))
		return
	case len(m.due.deadlines) == 0:
		paragraph(p, "", m.T("As of %s, the register has nothing that is due within %d days.", "Mit Stand vom %s nennt das Register nichts, was binnen %d Tagen fällig wird.", m.date(m.now), days))
		return
	}
	paragraph(p, "",
		m.T("As of %s, the register has these dates, up to %d days ahead.", "Mit Stand vom %s nennt das Register diese Termine, bis zu %d Tage voraus.", m.date(m.now), days),
		when(m.due.unconfirmed, m.T("Its latest changes could not be read, so the list may be out of date.", "Die jüngsten Änderungen ließen sich nicht lesen; die Liste kann veraltet sein.")))
	var rows [][]string
	for _, d := range m.due.deadlines {
		name := d.GetName()
		date := m.dueDate(d)
		if d.GetCount() > 0 {
			name = m.T("%d more", "%d weitere", d.GetCount())
		}
		if d.GetCount() > 1 && d.GetDate() != "" {
			date = m.T("from %s", "ab %s", date)
		}
		rows = append(rows, []string{date, m.dueKind(d.GetKind()), name})
	}
	m.table(p, []string{m.T("Date", "Datum"), m.T("What is due", "Was ansteht"), "Name"}, rows, 3, len(rows))
}

func (m *month) dueDate(d *fleetv1.Deadline) string {
	date, err := time.Parse(time.DateOnly, d.GetDate())
	if err != nil {
		return m.T("unknown", "unbekannt")
	}
	return strings.ReplaceAll(m.date(date), " ", "\u00a0") + when(d.GetDays() < 0, m.T(" (past)", " (verstrichen)"))
}

func (m *month) dueKind(kind string) string {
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
