package summary

import (
	"cmp"
	_ "embed"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strings"

	"warren/fleet/report"
	"warren/fleet/support"
	"warren/programs/telemetry/history"
)

//go:embed page.css
var styleSheet string

// The limits on the rows of a table, and on the names in a list.
const (
	maxRows           = 10
	maxIncidents      = 20
	maxFindings       = 25
	maxListedMachines = 300
)

// renderHTML returns the summary as one HTML page. Each text is passed to m.T in both English and
// German.
func (m *month) renderHTML(v verdict) []byte {
	p := &report.Page{}
	p.Begin(m.Language, m.reportTitle(), styleSheet)
	p.Add("<header>\n<div><p class=\"kind\">%s</p>\n<h1><bdi>%s</bdi></h1>\n<p class=\"aside\">%s</p></div>\n<div class=\"provider\">",
		m.T("IT report for %s", "IT-Bericht %s", m.monthAndYear(m.from)), m.customerName, m.describePeriod())
	if len(m.logo) > 0 {
		p.Add(`<img alt="" src="data:%s;base64,%s">`, m.logoType, base64.StdEncoding.EncodeToString(m.logo))
	}
	p.Add("<bdi>%s</bdi></div>\n</header>\n<main>\n<section class=\"verdict %s\"><h2>%s</h2>\n<p>%s</p></section>\n", m.providerName, v.tone, v.headline, strings.Join(v.reasons, " "))

	var sections []func(*report.Page)
	if len(m.machines) > 0 {
		sections = []func(*report.Page){m.writeKeyFigures, m.writeAvailability, m.writePlanning, m.writeIncidents}
		if m.hasBackups() {
			sections = append(sections, m.writeBackups)
		}
		sections = append(sections, m.writeUpdates)
		if m.checksVulnerabilities() {
			sections = append(sections, m.writeVulnerabilities)
		}
		sections = append(sections, m.writeSecurity, m.writeTickets, m.writeWorkDone, m.writeDeviceLists)
	} else if m.hasTickets() || m.ticketsUnknown() {
		sections = append(sections, m.writeTickets)
	}
	if m.due != nil {
		// The due dates follow the section on planning.
		const dueDatesIndex = 3
		sections = slices.Insert(sections, min(dueDatesIndex, len(sections)), m.writeDueDates)
	}

	for _, section := range sections {
		p.Add("<section>")
		section(p)
		p.Add("</section>\n")
	}
	p.Add("</main>\n<footer>%s</footer>\n</body>\n</html>\n",
		m.T("Prepared by %s on %s. Times are in the time zone %s.", "Erstellt von %s am %s. Zeiten gelten in der Zeitzone %s.", m.providerName, m.formatDate(m.now), m.zoneName()))
	return p.Bytes()
}

func (m *month) zoneName() string {
	if name := m.now.Location().String(); name != "Local" {
		return name
	}
	return m.from.Format("MST")
}

func (m *month) describePeriod() string {
	period := m.T("1 to %s", "1. bis %s", m.formatDate(m.to.Add(-1)))
	switch {
	case m.to.Equal(m.now):
		return period + m.T(", %s. The month is still in progress.", ", %s Uhr. Der Monat läuft noch.", m.to.Format("15:04"))
	case m.to.Before(m.from.AddDate(0, 1, 0)):
		return period + m.T(". The rest of the month is not covered.", ". Der Rest des Monats ist nicht enthalten.")
	}
	return period
}

// writeTable writes a table of up to limit rows, with a note if there are more. The columns from
// index firstNumberColumn onwards are styled as numbers. Without rows, it writes nothing.
func (m *month) writeTable(p *report.Page, heading []string, rows [][]string, firstNumberColumn, limit int) {
	if len(rows) == 0 {
		return
	}

	p.Add("<table>\n<thead>")
	for i, row := range slices.Concat([][]string{heading}, rows[:min(len(rows), limit)]) {
		p.Add("<tr>")
		for j, text := range row {
			tag := "td"
			class := ""
			if i == 0 {
				tag = "th"
			}
			if j >= firstNumberColumn {
				class = ` class="number"`
			}
			p.Add("<"+tag+class+">%s</"+tag+">", text)
		}
		p.Add("</tr>\n")
		if i == 0 {
			p.Add("</thead><tbody>\n")
		}
	}
	p.Add("</tbody></table>\n")

	if len(rows) > limit {
		p.Add("<p class=\"aside\">%s</p>\n", m.T("These are the %d most important of %d.", "Das sind die %d wichtigsten von %d.", limit, len(rows)))
	}
}

// writeParagraph writes the non-empty sentences as one paragraph, if there are any.
func writeParagraph(p *report.Page, class string, sentences ...string) {
	if text := joinNonEmpty(" ", sentences...); text != "" {
		p.Add("<p class=\"%s\">%s</p>\n", class, text)
	}
}

// textIf returns text if the condition is true, and "" otherwise. With cmp.Or, it selects the first
// text whose condition is true.
func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// undercountNote returns a warning that a count may be too low, or "" if enough of the period was
// recorded.
func (m *month) undercountNote() string {
	return textIf(m.hasLargeGaps(), m.T("There may have been more in the time without a record.", "In der Zeit ohne Aufzeichnung kann es weitere gegeben haben."))
}

// writeKeyFigures writes the four figures at the top of the page: availability, incidents, updates
// and security.
func (m *month) writeKeyFigures(p *report.Page) {
	writeFigure := func(tone, label, value, note string) {
		p.Add("<div class=\"%s\"><dt>%s</dt><dd><b>%s</b>%s</dd></div>\n", tone, label, value, note)
	}

	p.Add("<dl class=\"figures\">\n")
	writeFigure(m.availabilityTone(m.total), m.T("Availability", "Verfügbarkeit"), m.formatPercent(m.total.availability()), m.T("target: %s", "Ziel: %s", m.formatPercent(m.target)))

	// In each figure, cmp.Or picks the tone of the first condition that is true.
	open, critical := m.countOpenIncidents()
	writeFigure(cmp.Or(textIf(critical > 0, toneBad), textIf(open > 0, toneRemarks), textIf(m.hasLargeGaps() || m.incidentsTruncated, toneUnknown), toneGood), m.T("Incidents", "Störungen"),
		textIf(m.incidentsTruncated, "≥\u00a0")+fmt.Sprint(len(m.incidents)), m.T("still open: %d", "noch offen: %d", open))

	// If some computers have not reported their updates, the number of waiting security updates is
	// only a lower bound, and a zero is shown as unknown.
	_, security := m.countPendingUpdates()
	someUnknown, noComputers := len(m.computersWhere(updatesUnknown)) > 0, len(m.computersWhere(func(*report.Condition) bool { return true })) == 0
	note := m.T("security updates waiting:\u00a0%s", "offene Sicherheitsupdates:\u00a0%s", cmp.Or(
		textIf((someUnknown || noComputers) && security == 0, m.T("unknown", "unbekannt")), textIf(someUnknown, fmt.Sprint("≥\u00a0", security)), fmt.Sprint(security)))
	writeFigure(cmp.Or(textIf(len(m.computersWhere(isUnpatched)) > 0, toneRemarks), textIf(someUnknown || noComputers, toneUnknown), toneGood), m.T("Updates installed", "Installierte Updates"), fmt.Sprint(m.work[report.Updated]), note)

	score := m.finalScore()
	writeFigure(cmp.Or(textIf(score < 100, toneRemarks), textIf(noComputers || len(m.computersWhere(isUnscored))+len(m.computersWhere(hasUnknownChecks)) > 0, toneUnknown), toneGood), m.T("Security", "Sicherheit"),
		cmp.Or(textIf(math.IsNaN(score), dash), fmt.Sprint(score)), m.T("of 100 points", "von 100 Punkten"))
	p.Add("</dl>")
}

func (m *month) writeAvailability(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Availability", "Verfügbarkeit"))
	alwaysOn := m.machinesOfKind(history.AlwaysOn)
	desktops := m.machinesOfKind(history.Workplace)
	// The table lists the machines that had downtime. It also lists those with too much unknown
	// time, unless the record as a whole has large gaps.
	affected := slices.DeleteFunc(slices.Clone(alwaysOn), func(d *machine) bool {
		return d.uptime[history.Down] == 0 && (m.hasLargeGaps() || m.availabilityTone(d.uptime) != toneUnknown)
	})

	writeParagraph(p, "",
		textIf(len(alwaysOn) > 0, m.T("Availability is measured on %s that should always be on.", "Gemessen wird die Verfügbarkeit von %s im Dauerbetrieb.", m.Devices(len(alwaysOn), true))),
		textIf(len(alwaysOn) > 0 && m.total[history.Down] == 0, m.T("No outage was recorded.", "Es wurde kein Ausfall aufgezeichnet.")),
		textIf(len(desktops) > 0, m.T("It leaves out %s that may be switched off, such as desks and laptops.", "Nicht mitgezählt: %s ohne Dauerbetrieb, etwa Arbeitsplätze und Laptops.", m.Machines(len(desktops), false))))
	if len(alwaysOn) > 0 {
		m.writeDayChart(p)
	}

	slices.SortStableFunc(affected, func(a, b *machine) int { return cmp.Compare(a.availability(), b.availability()) })
	var rows [][]string
	for _, d := range affected {
		outages := 0
		for _, s := range d.Spans {
			if s.State == history.Down {
				outages++
			}
		}
		timeIn := func(s history.State) string {
			return cmp.Or(textIf(d.uptime[s] > 0, m.formatDuration(d.uptime[s])), dash)
		}
		rows = append(rows, []string{d.Name, fmt.Sprint(outages), timeIn(history.Down), timeIn(history.Unknown), m.formatPercent(d.availability())})
	}
	m.writeTable(p, []string{m.T("Device", "Gerät"), m.T("Outages", "Ausfälle"), m.T("Downtime", "Ausfallzeit"), m.T("Unknown", "Unbekannt"), m.T("Availability", "Verfügbarkeit")}, rows, 1, maxRows)

	listSpans := func(spans []history.Span) string {
		var all []string
		for _, s := range spans {
			all = append(all, fmt.Sprintf("%s (%s)", m.formatDateTime(s.From), m.formatDuration(s.To-s.From)))
		}
		if len(all) > 6 {
			all = append(all[:5], m.T("and %d more", "und %d weitere", len(all)-5))
		}
		return strings.Join(all, "; ")
	}

	windows := m.maintenanceSpans()
	gaps := m.recordingGaps()
	writeParagraph(p, "aside",
		textIf(len(windows) > 0, m.T("Planned maintenance does not count as downtime: %s.", "Geplante Wartung zählt nicht als Ausfall: %s.", listSpans(windows))),
		textIf(len(gaps) > 0, m.T("Time without a record is unknown, and counts as neither up nor down: %s.", "Zeit ohne Aufzeichnung ist unbekannt und zählt weder als Betrieb noch als Ausfall: %s.", listSpans(gaps))))
}

func (m *month) writeIncidents(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Incidents", "Störungen"))
	// Both lists are in seconds.
	var ackDelays, repairTimes []int64
	for _, in := range m.incidents {
		if in.Acknowledged >= m.from.Unix() {
			ackDelays = append(ackDelays, in.Acknowledged-in.Fired)
		}
		if in.Ended && !in.Removed {
			repairTimes = append(repairTimes, in.Until-in.Fired)
		}
	}

	formatMean := func(all []int64) string {
		var sum int64
		for _, n := range all {
			sum += n
		}
		return m.formatDuration(sum / int64(max(1, len(all))))
	}

	writeParagraph(p, "",
		textIf(len(m.incidents) == 0, m.T("No incident was recorded.", "Es wurde keine Störung aufgezeichnet.")),
		textIf(len(ackDelays) > 0, m.T("A technician acknowledged %d of %d, after %s on average.", "%d von %d hat ein Techniker bestätigt (im Mittel: %s).", len(ackDelays), len(m.incidents), formatMean(ackDelays))),
		textIf(len(repairTimes) > 0, m.T("%d of %d ended, after %s on average.", "Behoben wurden %d von %d (im Mittel: %s).", len(repairTimes), len(m.incidents), formatMean(repairTimes))),
		m.acceptedIncidentsNote(),
		textIf(m.incidentsTruncated, m.T("Some devices had more incidents on one day than are kept.", "Einzelne Geräte hatten an einem Tag mehr Störungen, als gespeichert werden.")),
		m.undercountNote())
	m.writeIncidentTable(p, slices.Clone(m.incidents))
}

// acceptedIncidentsNote returns a sentence that counts the incidents that ended because somebody
// accepted the risk, or "" if there are none.
func (m *month) acceptedIncidentsNote() string {
	n := len(slices.DeleteFunc(slices.Clone(m.incidents), func(in incident) bool { return !in.Accepted }))
	return textIf(n > 0, m.T("Accepted as a risk, and not resolved: %s.", "Als Risiko akzeptiert und nicht behoben: %s.", m.Count(n, "incident", "Störung", "Störungen")))
}

// writeIncidentTable writes the most important incidents, in the order in which they began. It
// reorders the slice.
func (m *month) writeIncidentTable(p *report.Page, incidents []incident) {
	// Open incidents are the most important, then critical ones, and then the longest. The letters
	// only make the keys sort in that order.
	sortKey := func(in incident) string { return textIf(in.Ended, "z") + textIf(in.Severity != "critical", "y") }
	slices.SortStableFunc(incidents, func(a, b incident) int {
		return cmp.Or(cmp.Compare(sortKey(a), sortKey(b)), cmp.Compare(b.Until-b.Fired, a.Until-a.Fired))
	})
	slices.SortStableFunc(incidents[:min(len(incidents), maxIncidents)], func(a, b incident) int { return cmp.Compare(a.Fired, b.Fired) })

	var rows [][]string
	for _, in := range incidents {
		rows = append(rows, []string{
			strings.ReplaceAll(m.formatDateTime(in.Fired), " ", "\u00a0"), m.formatList(in.machineNames, 3),
			joinNonEmpty(": ", cmp.Or(m.RuleTitle(in.Rule), in.Rule), in.Thing) + textIf(in.Severity == "critical", m.T(" (critical)", " (kritisch)")),
			cmp.Or(textIf(in.Acknowledged != 0, m.formatDuration(in.Acknowledged-in.Fired)), dash),
			cmp.Or(textIf(!in.Ended, m.T("still open", "noch offen")), textIf(in.Accepted, m.T("risk accepted", "Risiko akzeptiert")),
				textIf(in.Removed, m.T("withdrawn", "entfallen")), m.formatDuration(in.Until-in.Fired)),
		})
	}
	m.writeTable(p, []string{
		m.T("Began", "Beginn"), m.T("Device", "Gerät"), m.T("What happened", "Was geschah"), m.T("Time to acknowledge", "Zeit bis Bestätigung"), m.T("Time to resolve", "Zeit bis Behebung"),
	}, rows, 3, maxIncidents)
}

// countPendingUpdates counts the updates that were known to be pending at the end of the period,
// and the security updates among them.
func (m *month) countPendingUpdates() (all, security int) {
	for _, d := range m.computersWhere(func(c *report.Condition) bool { return c != nil }) {
		all += int(d.lastCondition.Pending)
		security += int(d.lastCondition.Security)
	}
	return all, security
}

func (m *month) writeUpdates(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Updates and patches", "Updates und Patches"))
	all, security := m.countPendingUpdates()
	unreported := m.computersWhere(updatesUnknown)
	reported := m.computersWhere(func(c *report.Condition) bool { return !updatesUnknown(c) })

	writeParagraph(p, "",
		m.T("Updates installed: %d.", "Installierte Updates: %d.", m.work[report.Updated]), m.undercountNote(),
		textIf(all > 0, m.T("Waiting at the end of the period: %d, of which %d for security.", "Am Ende des Zeitraums noch ausstehend: %d, davon %d für die Sicherheit.", all, security)),
		textIf(all == 0 && len(reported) > 0, m.T("No update was waiting on %s.", "Auf %s stand kein Update aus.", m.Machines(len(reported), true))),
		textIf(len(unreported) > 0, m.T("It is unknown whether updates are missing on: %s.", "Ob Updates fehlen, ist unbekannt bei: %s.", m.formatList(namesOf(unreported), maxRows))),
		textIf(!m.checksVulnerabilities(), m.T("The machines were not checked for known vulnerabilities.", "Die Geräte wurden nicht auf bekannte Schwachstellen geprüft.")))

	unpatched := m.computersWhere(isUnpatched)
	slices.SortStableFunc(unpatched, func(a, b *machine) int { return cmp.Compare(b.lastCondition.Security, a.lastCondition.Security) })
	var rows [][]string
	for _, d := range unpatched {
		rows = append(rows, []string{d.Name, d.lastCondition.System, fmt.Sprint(d.lastCondition.Security) + textIf(d.lastCondition.Held, m.T(" + held back", " + zurückgehaltene")), fmt.Sprint(d.lastCondition.Pending)})
	}
	m.writeTable(p, []string{m.T("Machine", "Gerät"), "System", m.T("Security updates waiting", "Offene Sicherheitsupdates"), m.T("All updates waiting", "Alle offenen Updates")}, rows, 2, maxRows)
}

func (m *month) writeSecurity(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Security", "Sicherheit"))
	score := m.finalScore()
	previousScore := m.earlierScores[len(m.earlierScores)-1]
	unscored := m.computersWhere(isUnscored)

	// An unknown score is NaN, so every comparison with it is false.
	writeParagraph(p, "",
		textIf(math.IsNaN(score), m.T("There is no security score for this period.", "Für diesen Zeitraum gibt es keinen Sicherheitswert.")),
		textIf(score >= 0, m.T("The computers score %.0f of 100 points on average.", "Die Geräte erreichen im Mittel %.0f von 100 Punkten.", score)),
		textIf(score > previousScore, m.T("That is up from %.0f a month before.", "Das ist besser als im Vormonat (%.0f).", previousScore)),
		textIf(score < previousScore, m.T("That is down from %.0f a month before.", "Das ist schlechter als im Vormonat (%.0f).", previousScore)),
		textIf(score == previousScore, m.T("That is the same as a month before.", "Das entspricht dem Vormonat.")),
		textIf(score >= 0, m.T("Checks without a result do not count.", "Prüfungen ohne Ergebnis zählen nicht mit.")),
		textIf(len(unscored) > 0, m.T("Nothing is known of: %s.", "Keine Angaben gibt es zu: %s.", m.formatList(namesOf(unscored), maxRows))))

	var rows [][]string
	for _, check := range m.postureChecks() {
		failed := m.computersWhere(func(c *report.Condition) bool { return c != nil && slices.Contains(c.Failed, check[0]) })
		noResult := m.computersWhere(func(c *report.Condition) bool { return c != nil && slices.Contains(c.Unknown, check[0]) })
		if len(failed)+len(noResult) > 0 {
			rows = append(rows, []string{check[1], fmt.Sprint(len(failed)), fmt.Sprint(len(noResult))})
		}
	}

	p.Add(`<div class="two">`)
	m.writeTrendChart(p, append(slices.Clone(m.earlierScores), score))
	m.writeTable(p, []string{m.T("Check", "Prüfung"), m.T("Machines that fail it", "Geräte mit Mangel"), m.T("No result", "Ohne Ergebnis")}, rows, 1, len(rows))
	p.Add("</div>")
}

func (m *month) writeWorkDone(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Work done", "Geleistete Arbeit"))
	var rows [][]string
	addRow := func(label string, kinds ...string) {
		n := 0
		for _, kind := range kinds {
			n += m.work[kind]
		}
		if n > 0 {
			rows = append(rows, []string{label, fmt.Sprint(n)})
		}
	}

	addRow(m.T("Remote support sessions on a screen", "Fernwartungssitzungen am Bildschirm"), "view", "control")
	addRow(m.T("Administration sessions in a terminal", "Administrationssitzungen im Terminal"), "shell")
	addRow(m.T("Sessions for files and connections", "Sitzungen für Dateien und Verbindungen"), "files", "forward")
	addRow(m.T("Update jobs, counted for each machine", "Update-Aufträge, je Gerät gezählt"), report.PatchJob)
	addRow(m.T("Other jobs, counted for each machine", "Weitere Aufträge, je Gerät gezählt"), report.Job)

	m.writeTable(p, []string{m.T("Kind of work", "Art der Arbeit"), m.T("Number", "Anzahl")}, rows, 1, len(rows))
	writeParagraph(p, "", textIf(len(rows) == 0, m.T("No session and no job was recorded.", "Es wurden keine Sitzungen und Aufträge aufgezeichnet.")), m.undercountNote())
}

func (m *month) writePlanning(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("What to plan for", "Was Sie einplanen sollten"))
	var rows [][]string
	for _, item := range m.planningFindings() {
		rows = append(rows, []string{m.formatList(item.machineNames, 4), item.text})
	}
	m.writeTable(p, []string{m.T("Machine", "Gerät"), m.T("Finding", "Befund")}, rows, 2, maxFindings)

	unreported := m.computersWhere(func(c *report.Condition) bool { return c == nil })
	supportUnknown := m.withSupport(support.Unknown)
	writeParagraph(p, "",
		textIf(m.countUnlistedFindings() > 0, m.T("Further failing parts and expiring certificates that are not listed: %d.",
			"Weitere defekte Teile und ablaufende Zertifikate, die nicht aufgeführt sind: %d.", m.countUnlistedFindings())),
		textIf(len(rows) == 0, m.T("We know of no disk that is filling or failing, and no watched certificate that expires soon.",
			"Uns ist kein volllaufender oder defekter Datenträger und kein bald ablaufendes überwachtes Zertifikat bekannt.")),
		textIf(len(rows)+len(supportUnknown)+len(unreported) == 0, m.T("No system is near its end of support.", "Kein System steht kurz vor dem Supportende.")),
		textIf(len(supportUnknown) > 0, m.T("The end of support is unknown for the systems of: %s.", "Das Supportende ist unbekannt für die Systeme von: %s.", m.formatList(namesOf(supportUnknown), maxRows))),
		textIf(len(unreported) > 0, m.T("Nothing is known of: %s.", "Keine Angaben gibt es zu: %s.", m.formatList(namesOf(unreported), maxRows))))
}

func (m *month) writeDeviceLists(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Devices in this report", "Geräte in diesem Bericht"))
	writeGroup := func(label string, matches func(*machine) bool) {
		if all := m.machinesWhere(matches); len(all) > 0 {
			p.Add("<p class=\"aside\"><b>%s (%s):</b> %s</p>\n", label, fmt.Sprint(len(all)), m.formatList(namesOf(all), maxListedMachines))
		}
	}

	writeGroup(m.T("Always on", "Im Dauerbetrieb"), func(d *machine) bool { return d.presentAtEnd && d.Kind == history.AlwaysOn })
	writeGroup(m.T("May be switched off", "Ohne Dauerbetrieb"), func(d *machine) bool { return d.presentAtEnd && d.Kind == history.Workplace })
	writeGroup(m.T("No longer looked after at the end", "Am Ende nicht mehr betreut"), func(d *machine) bool { return !d.presentAtEnd && d.Kind != history.Unmeasured })
	writeGroup(m.T("Sensors and sources with incidents", "Sensoren und Quellen mit Störungen"), func(d *machine) bool { return d.Kind == history.Unmeasured })
}
