package summary

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/fleet/report"
)

func vulnerabilitiesOf(c *report.Condition) *report.Vulnerabilities {
	if c == nil || c.Vulnerabilities == nil {
		return &report.Vulnerabilities{}
	}
	return c.Vulnerabilities
}

func vulnerable(c *report.Condition) bool             { return vulnerabilitiesOf(c).Open > 0 }
func exploitable(c *report.Condition) bool            { return vulnerabilitiesOf(c).Exploited > 0 }
func vulnerabilitiesUnknown(c *report.Condition) bool { return !vulnerabilitiesOf(c).Known }

// vulnerabilitiesUncompared reports whether a feed or the machine's inventory was missing.
func vulnerabilitiesUncompared(c *report.Condition) bool {
	return c == nil || c.Vulnerabilities == nil || c.Vulnerabilities.Uncompared
}

// checksVulnerabilities reports whether the mesh had a feed of advisories at the end of the period.
func (m *month) checksVulnerabilities() bool {
	return len(m.computers(func(c *report.Condition) bool { return c != nil && c.Vulnerabilities != nil })) > 0
}

// judgeVulnerabilities adds to the reasons of a verdict.
func (m *month) judgeVulnerabilities(say func(holds bool, tone, sentence string)) {
	uncompared := len(m.computers(vulnerabilitiesUncompared))
	say(uncompared > 0, unknown, m.T("Known vulnerabilities were not checked on %s.", "Auf %s wurde nicht auf bekannte Schwachstellen geprüft.", m.Machines(uncompared, true)))

	exploited := len(m.computers(exploitable))
	open := len(m.computers(vulnerable))
	blind := len(m.computers(vulnerabilitiesUnknown)) - uncompared
	say(exploited > 0, bad, m.T("Vulnerabilities that attackers exploit are open on %s.", "Auf %s sind Schwachstellen offen, die Angreifer ausnutzen.", m.Machines(exploited, true)))
	say(open > exploited, remarks, m.T("Known vulnerabilities are open on %s.", "Auf %s sind bekannte Schwachstellen offen.", m.Machines(open, true)))
	say(blind > 0, remarks, m.T("The vulnerabilities of %s are not fully known.", "Die Schwachstellen von %s sind nicht vollständig bekannt.", m.Machines(blind, true)))
}

// vulnerabilities says what was closed and how soon, and what is still open.
func (m *month) vulnerabilities(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Known vulnerabilities", "Bekannte Schwachstellen"))
	open := m.computers(vulnerable)
	blind := m.computers(vulnerabilitiesUnknown)
	clean := m.computers(func(c *report.Condition) bool { return !vulnerable(c) && !vulnerabilitiesUnknown(c) })
	paragraph(p, "", m.closedVulnerabilities()...)
	paragraph(p, "",
		when(len(clean) > 0, m.T("None was open at the end on %s.", "Auf %s war am Ende keine offen.", m.Machines(len(clean), true))),
		when(len(blind) > 0, m.T("There may be unknown ones on: %s.", "Unbekannte kann es geben auf: %s.", m.list(m.withUncheckedPackages(blind), maxRows))))

	slices.SortStableFunc(open, func(a, b *machine) int {
		x, y := vulnerabilitiesOf(a.last), vulnerabilitiesOf(b.last)
		return cmp.Or(cmp.Compare(y.Exploited, x.Exploited), cmp.Compare(y.Open, x.Open))
	})
	var rows [][]string
	for _, d := range open {
		v := vulnerabilitiesOf(d.last)
		rows = append(rows, []string{d.Name, d.last.System, m.countOfFindings(v.Exploited, v.Known), m.countOfFindings(v.Open, v.Known || v.OpenKnown)})
	}
	m.table(p, []string{m.T("Machine", "Gerät"), "System", m.T("Exploited by attackers", "Von Angreifern ausgenutzt"), m.T("Open at the end", "Am Ende offen")}, rows, 2, maxRows)

	paragraph(p, "aside", m.T(
		"This goes by the advisories of each system's maker. It does not count accepted risks, or vulnerabilities without a fix unless they are exploited. Containers, firmware and Windows programs are not checked, and neither are snaps, Flatpaks, or kernels and packages that do not come from the system's maker.",
		"Grundlage sind die Sicherheitshinweise des jeweiligen Systemherstellers. Nicht mitgezählt sind akzeptierte Risiken sowie Schwachstellen ohne Korrektur, sofern sie nicht ausgenutzt werden. Container, Firmware und Windows-Programme werden nicht geprüft, ebenso wenig Snaps, Flatpaks sowie Kernel und Pakete, die nicht vom Systemhersteller stammen."))
}

// countOfFindings words a count, which is a lower bound unless it is exact.
func (m *month) countOfFindings(n uint32, isExact bool) string {
	switch {
	case isExact:
		return fmt.Sprint(n)
	case n == 0:
		return m.T("unknown", "unbekannt")
	}
	return m.T("at least %d", "mindestens %d", n)
}

// withUncheckedPackages names machines, each with the unchecked packages that the feed has advisories for.
func (m *month) withUncheckedPackages(machines []*machine) (out []string) {
	const named = 5
	for _, d := range machines {
		packages := vulnerabilitiesOf(d.last).Unchecked
		out = append(out, d.Name+when(len(packages) > 0, m.T(" (not checked: %s)", " (nicht geprüft: %s)", m.list(packages, named))))
	}
	return out
}

func (m *month) closedVulnerabilities() []string {
	closed := m.work[report.Closed]
	afterDay := min(m.work[report.ClosedAfterDay], closed)
	afterWeek := min(m.work[report.ClosedAfterWeek], afterDay)
	afterMonth := min(m.work[report.ClosedAfterMonth], afterWeek)

	var exploited []string
	for _, kind := range slices.Sorted(maps.Keys(m.work)) {
		if cve, isExploited := strings.CutPrefix(kind, report.ClosedExploited); isExploited {
			exploited = append(exploited, cve)
		}
	}

	howSoon := joined(", ",
		when(closed > afterDay, m.T("%d within a day", "%d binnen eines Tages", closed-afterDay)),
		when(afterDay > afterWeek, m.T("%d within a week", "%d binnen einer Woche", afterDay-afterWeek)),
		when(afterWeek > afterMonth, m.T("%d within 30 days", "%d binnen 30 Tagen", afterWeek-afterMonth)),
		when(afterMonth > 0, m.T("%d later", "%d später", afterMonth)))
	return []string{
		m.T("Vulnerabilities closed, counted for each machine: %d.", "Geschlossene Schwachstellen, je Gerät gezählt: %d.", closed),
		when(closed > 0, m.T("From the time when we found them, we closed %s.", "Ab ihrer Entdeckung durch uns haben wir %s geschlossen.", howSoon)),
		when(len(exploited) > 0, m.T("These of them are exploited by attackers: %s.", "Davon werden von Angreifern ausgenutzt: %s.", m.list(exploited, maxRows))),
		m.atLeast(),
	}
}
