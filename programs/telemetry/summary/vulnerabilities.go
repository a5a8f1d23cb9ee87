package summary

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/fleet/report"
)

// vulnerabilitiesOf returns the vulnerabilities in a condition, which may be nil. It never returns
// nil.
func vulnerabilitiesOf(c *report.Condition) *report.Vulnerabilities {
	if c == nil || c.Vulnerabilities == nil {
		return &report.Vulnerabilities{}
	}
	return c.Vulnerabilities
}

func isVulnerable(c *report.Condition) bool           { return vulnerabilitiesOf(c).Open > 0 }
func isExploitable(c *report.Condition) bool          { return vulnerabilitiesOf(c).Exploited > 0 }
func vulnerabilitiesUnknown(c *report.Condition) bool { return !vulnerabilitiesOf(c).Known }

// vulnerabilitiesUnchecked reports whether a machine could not be checked at all, because a feed of
// advisories or the machine's inventory was missing.
func vulnerabilitiesUnchecked(c *report.Condition) bool {
	return c == nil || c.Vulnerabilities == nil || c.Vulnerabilities.Uncompared
}

// checksVulnerabilities reports whether the mesh had a feed of advisories at the end of the period.
func (m *month) checksVulnerabilities() bool {
	return len(m.computersWhere(func(c *report.Condition) bool { return c != nil && c.Vulnerabilities != nil })) > 0
}

// addVulnerabilityReasons adds the verdict's sentences about known vulnerabilities.
func (m *month) addVulnerabilityReasons(addIf func(condition bool, tone, sentence string)) {
	unchecked := len(m.computersWhere(vulnerabilitiesUnchecked))
	addIf(unchecked > 0, toneUnknown, m.T("Known vulnerabilities were not checked on %s.", "Auf %s wurde nicht auf bekannte Schwachstellen geprüft.", m.Machines(unchecked, true)))

	exploited := len(m.computersWhere(isExploitable))
	open := len(m.computersWhere(isVulnerable))
	// The machines with unknown vulnerabilities include the unchecked ones, which have their own
	// sentence above.
	partlyKnown := len(m.computersWhere(vulnerabilitiesUnknown)) - unchecked
	addIf(exploited > 0, toneBad, m.T("Vulnerabilities that attackers exploit are open on %s.", "Auf %s sind Schwachstellen offen, die Angreifer ausnutzen.", m.Machines(exploited, true)))
	addIf(open > exploited, toneRemarks, m.T("Known vulnerabilities are open on %s.", "Auf %s sind bekannte Schwachstellen offen.", m.Machines(open, true)))
	addIf(partlyKnown > 0, toneRemarks, m.T("The vulnerabilities of %s are not fully known.", "Die Schwachstellen von %s sind nicht vollständig bekannt.", m.Machines(partlyKnown, true)))
}

// writeVulnerabilities writes how many vulnerabilities were closed and how soon, and how many are
// still open.
func (m *month) writeVulnerabilities(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Known vulnerabilities", "Bekannte Schwachstellen"))
	vulnerable := m.computersWhere(isVulnerable)
	uncertain := m.computersWhere(vulnerabilitiesUnknown)
	clean := m.computersWhere(func(c *report.Condition) bool { return !isVulnerable(c) && !vulnerabilitiesUnknown(c) })
	writeParagraph(p, "", m.describeClosedVulnerabilities()...)
	writeParagraph(p, "",
		textIf(len(clean) > 0, m.T("None was open at the end on %s.", "Auf %s war am Ende keine offen.", m.Machines(len(clean), true))),
		textIf(len(uncertain) > 0, m.T("There may be unknown ones on: %s.", "Unbekannte kann es geben auf: %s.", m.formatList(m.namesWithUncheckedPackages(uncertain), maxRows))))

	slices.SortStableFunc(vulnerable, func(a, b *machine) int {
		x, y := vulnerabilitiesOf(a.lastCondition), vulnerabilitiesOf(b.lastCondition)
		return cmp.Or(cmp.Compare(y.Exploited, x.Exploited), cmp.Compare(y.Open, x.Open))
	})
	var rows [][]string
	for _, d := range vulnerable {
		v := vulnerabilitiesOf(d.lastCondition)
		rows = append(rows, []string{d.Name, d.lastCondition.System, m.formatCount(v.Exploited, v.Known), m.formatCount(v.Open, v.Known || v.OpenKnown)})
	}
	m.writeTable(p, []string{m.T("Machine", "Gerät"), "System", m.T("Exploited by attackers", "Von Angreifern ausgenutzt"), m.T("Open at the end", "Am Ende offen")}, rows, 2, maxRows)

	writeParagraph(p, "aside", m.T(
		"This goes by the advisories of each system's maker. It does not count accepted risks, or vulnerabilities without a fix unless they are exploited. Containers, firmware and Windows programs are not checked, and neither are snaps, Flatpaks, or kernels and packages that do not come from the system's maker.",
		"Grundlage sind die Sicherheitshinweise des jeweiligen Systemherstellers. Nicht mitgezählt sind akzeptierte Risiken sowie Schwachstellen ohne Korrektur, sofern sie nicht ausgenutzt werden. Container, Firmware und Windows-Programme werden nicht geprüft, ebenso wenig Snaps, Flatpaks sowie Kernel und Pakete, die nicht vom Systemhersteller stammen."))
}

// formatCount formats a number of vulnerabilities, as a lower bound unless it is exact.
func (m *month) formatCount(n uint32, isExact bool) string {
	switch {
	case isExact:
		return fmt.Sprint(n)
	case n == 0:
		return m.T("unknown", "unbekannt")
	}
	return m.T("at least %d", "mindestens %d", n)
}

// namesWithUncheckedPackages returns the machines' names. Each name is followed by the packages
// that were not checked although the feed has advisories for them.
func (m *month) namesWithUncheckedPackages(machines []*machine) (out []string) {
	const maxPackages = 5
	for _, d := range machines {
		packages := vulnerabilitiesOf(d.lastCondition).Unchecked
		out = append(out, d.Name+textIf(len(packages) > 0, m.T(" (not checked: %s)", " (nicht geprüft: %s)", m.formatList(packages, maxPackages))))
	}
	return out
}

// describeClosedVulnerabilities returns the sentences about the vulnerabilities that were closed in
// the period.
func (m *month) describeClosedVulnerabilities() []string {
	// Each count includes the next: afterDay counts all that took more than a day to close.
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

	howSoon := joinNonEmpty(", ",
		textIf(closed > afterDay, m.T("%d within a day", "%d binnen eines Tages", closed-afterDay)),
		textIf(afterDay > afterWeek, m.T("%d within a week", "%d binnen einer Woche", afterDay-afterWeek)),
		textIf(afterWeek > afterMonth, m.T("%d within 30 days", "%d binnen 30 Tagen", afterWeek-afterMonth)),
		textIf(afterMonth > 0, m.T("%d later", "%d später", afterMonth)))
	return []string{
		m.T("Vulnerabilities closed, counted for each machine: %d.", "Geschlossene Schwachstellen, je Gerät gezählt: %d.", closed),
		textIf(closed > 0, m.T("From the time when we found them, we closed %s.", "Ab ihrer Entdeckung durch uns haben wir %s geschlossen.", howSoon)),
		textIf(len(exploited) > 0, m.T("These of them are exploited by attackers: %s.", "Davon werden von Angreifern ausgenutzt: %s.", m.formatList(exploited, maxRows))),
		m.undercountNote(),
	}
}
