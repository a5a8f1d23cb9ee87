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

// How many rows the tables have at most, and how many machines the last section names.
const (
	maxRows      = 10
	maxIncidents = 20
	maxPlans     = 25
	maxNamed     = 300
)

func (m *month) html(v verdict) []byte {
	p := &report.Page{}
	p.Begin(m.Language, m.title(), styleSheet)
	p.Add("<header>\n<div><p class=\"kind\">%s</p>\n<h1><bdi>%s</bdi></h1>\n<p class=\"aside\">%s</p></div>\n<div class=\"provider\">",
		m.T("IT report for %s", "IT-Bericht %s", m.monthName(m.from)), m.customer, m.period())
	if len(m.logo) > 0 {
		p.Add(`<img alt="" src="data:%s;base64,%s">`, m.logoType, base64.StdEncoding.EncodeToString(m.logo))
	}
	p.Add("<bdi>%s</bdi></div>\n</header>\n<main>\n<section class=\"verdict %s\"><h2>%s</h2>\n<p>%s</p></section>\n", m.provider, v.tone, v.headline, strings.Join(v.reasons, " "))
	var sections []func(*report.Page)
	if len(m.machines) > 0 {
		sections = []func(*report.Page){m.figures, m.availability, m.planning, m.incidentList}
		if m.hasBackups() {
			sections = append(sections, m.backups)
		}
		sections = append(sections, m.updates)
		if m.checksVulnerabilities() {
			sections = append(sections, m.vulnerabilities)
		}
		sections = append(sections, m.security, m.ticketList, m.workDone, m.coverage)
	} else if m.hasTickets() || m.ticketsUnknown() {
		sections = append(sections, m.ticketList)
	}
	if m.due != nil {
		const afterPlanning = 3
		sections = slices.Insert(sections, min(afterPlanning, len(sections)), m.dueDates)
	}
	for _, section := range sections {
		p.Add("<section>")
		section(p)
		p.Add("</section>\n")
	}
	p.Add("</main>\n<footer>%s</footer>\n</body>\n</html>\n",
		m.T("Prepared by %s on %s. Times are in the time zone %s.", "Erstellt von %s am %s. Zeiten gelten in der Zeitzone %s.", m.provider, m.date(m.now), m.zone()))
	return p.Bytes()
}

func (m *month) zone() string {
	if name := m.now.Location().String(); name != "Local" {
		return name
	}
	return m.from.Format("MST")
}

func (m *month) period() string {
	period := m.T("1 to %s", "1. bis %s", m.date(m.to.Add(-1)))
	switch {
	case m.to.Equal(m.now):
		return period + m.T(", %s. The month is still in progress.", ", %s Uhr. Der Monat läuft noch.", m.to.Format("15:04"))
	case m.to.Before(m.from.AddDate(0, 1, 0)):
		return period + m.T(". The rest of the month is not covered.", ". Der Rest des Monats ist nicht enthalten.")
	}
	return period
}

// table writes up to most rows, and says how many it leaves out. Columns from numbers on are figures.
func (m *month) table(p *report.Page, heading []string, rows [][]string, numbers, most int) {
	if len(rows) == 0 {
		return
	}
	p.Add("<table>\n<thead>")
	for i, row := range slices.Concat([][]string{heading}, rows[:min(len(rows), most)]) {
		p.Add("<tr>")
		for j, text := range row {
			tag := "td"
			class := ""
			if i == 0 {
				tag = "th"
			}
			if j >= numbers {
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
	if len(rows) > most {
		p.Add("<p class=\"aside\">%s</p>\n", m.T("These are the %d most important of %d.", "Das sind die %d wichtigsten von %d.", most, len(rows)))
	}
}

func paragraph(p *report.Page, class string, sentences ...string) {
	if text := joined(" ", sentences...); text != "" {
		p.Add("<p class=\"%s\">%s</p>\n", class, text)
	}
}

// when is a sentence or nothing.
func when(holds bool, sentence string) string {
	if holds {
		return sentence
	}
	return ""
}

// atLeast marks a count of a period that was not recorded throughout.
func (m *month) atLeast() string {
	return when(m.patchy(), m.T("There may have been more in the time without a record.", "In der Zeit ohne Aufzeichnung kann es weitere gegeben haben."))
}

func (m *month) figures(p *report.Page) {
	figure := func(tone, label, value, note string) {
		p.Add("<div class=\"%s\"><dt>%s</dt><dd><b>%s</b>%s</dd></div>\n", tone, label, value, note)
	}
	p.Add("<dl class=\"figures\">\n")
	figure(m.tone(m.total), m.T("Availability", "Verfügbarkeit"), m.percent(m.total.percent()), m.T("target: %s", "Ziel: %s", m.percent(m.target)))
	open, critical := m.open()
	figure(cmp.Or(when(critical > 0, bad), when(open > 0, remarks), when(m.patchy() || m.cut, unknown), good), m.T("Incidents", "Störungen"),
		when(m.cut, "≥\u00a0")+fmt.Sprint(len(m.incidents)), m.T("still open: %d", "noch offen: %d", open))
	_, security := m.waiting()
	blind, none := len(m.computers(updatesUnknown)) > 0, len(m.computers(func(*report.Condition) bool { return true })) == 0
	note := m.T("security updates waiting:\u00a0%s", "offene Sicherheitsupdates:\u00a0%s", cmp.Or(
		when((blind || none) && security == 0, m.T("unknown", "unbekannt")), when(blind, fmt.Sprint("≥\u00a0", security)), fmt.Sprint(security)))
	figure(cmp.Or(when(len(m.computers(unpatched)) > 0, remarks), when(blind || none, unknown), good), m.T("Updates installed", "Installierte Updates"), fmt.Sprint(m.work[report.Updated]), note)
	score := m.score()
	figure(cmp.Or(when(score < 100, remarks), when(none || len(m.computers(unscored))+len(m.computers(unchecked)) > 0, unknown), good), m.T("Security", "Sicherheit"),
		cmp.Or(when(math.IsNaN(score), dash), fmt.Sprint(score)), m.T("of 100 points", "von 100 Punkten"))
	p.Add("</dl>")
}

func (m *month) availability(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Availability", "Verfügbarkeit"))
	counted := m.ofKind(history.AlwaysOn)
	desks := m.ofKind(history.Workplace)
	down := slices.DeleteFunc(slices.Clone(counted), func(d *machine) bool {
		return d.uptime[history.Down] == 0 && (m.patchy() || m.tone(d.uptime) != unknown)
	})
	paragraph(p, "",
		when(len(counted) > 0, m.T("Availability is measured on %s that should always be on.", "Gemessen wird die Verfügbarkeit von %s im Dauerbetrieb.", m.Devices(len(counted), true))),
		when(len(counted) > 0 && m.total[history.Down] == 0, m.T("No outage was recorded.", "Es wurde kein Ausfall aufgezeichnet.")),
		when(len(desks) > 0, m.T("It leaves out %s that may be switched off, such as desks and laptops.", "Nicht mitgezählt: %s ohne Dauerbetrieb, etwa Arbeitsplätze und Laptops.", m.Machines(len(desks), false))))
	if len(counted) > 0 {
		m.dayChart(p)
	}
	slices.SortStableFunc(down, func(a, b *machine) int { return cmp.Compare(a.percent(), b.percent()) })
	var rows [][]string
	for _, d := range down {
		outages := 0
		for _, s := range d.Spans {
			if s.State == history.Down {
				outages++
			}
		}
		length := func(s history.State) string { return cmp.Or(when(d.uptime[s] > 0, m.duration(d.uptime[s])), dash) }
		rows = append(rows, []string{d.Name, fmt.Sprint(outages), length(history.Down), length(history.Unknown), m.percent(d.percent())})
	}
	m.table(p, []string{m.T("Device", "Gerät"), m.T("Outages", "Ausfälle"), m.T("Downtime", "Ausfallzeit"), m.T("Unknown", "Unbekannt"), m.T("Availability", "Verfügbarkeit")}, rows, 1, maxRows)
	periods := func(spans []history.Span) string {
		var all []string
		for _, s := range spans {
			all = append(all, fmt.Sprintf("%s (%s)", m.moment(s.From), m.duration(s.To-s.From)))
		}
		if len(all) > 6 {
			all = append(all[:5], m.T("and %d more", "und %d weitere", len(all)-5))
		}
		return strings.Join(all, "; ")
	}
	windows := m.maintenance()
	gaps := m.gaps()
	paragraph(p, "aside",
		when(len(windows) > 0, m.T("Planned maintenance does not count as downtime: %s.", "Geplante Wartung zählt nicht als Ausfall: %s.", periods(windows))),
		when(len(gaps) > 0, m.T("Time without a record is unknown, and counts as neither up nor down: %s.", "Zeit ohne Aufzeichnung ist unbekannt und zählt weder als Betrieb noch als Ausfall: %s.", periods(gaps))))
}

func (m *month) incidentList(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Incidents", "Störungen"))
	var reactions, repairs []int64
	for _, in := range m.incidents {
		if in.Acknowledged >= m.from.Unix() {
			reactions = append(reactions, in.Acknowledged-in.Fired)
		}
		if in.Ended && !in.Removed {
			repairs = append(repairs, in.Until-in.Fired)
		}
	}
	mean := func(all []int64) string {
		var sum int64
		for _, n := range all {
			sum += n
		}
		return m.duration(sum / int64(max(1, len(all))))
	}
	paragraph(p, "",
		when(len(m.incidents) == 0, m.T("No incident was recorded.", "Es wurde keine Störung aufgezeichnet.")),
		when(len(reactions) > 0, m.T("A technician acknowledged %d of %d, after %s on average.", "%d von %d hat ein Techniker bestätigt (im Mittel: %s).", len(reactions), len(m.incidents), mean(reactions))),
		when(len(repairs) > 0, m.T("%d of %d ended, after %s on average.", "Behoben wurden %d von %d (im Mittel: %s).", len(repairs), len(m.incidents), mean(repairs))),
		m.acceptedIncidents(),
		when(m.cut, m.T("Some devices had more incidents on one day than are kept.", "Einzelne Geräte hatten an einem Tag mehr Störungen, als gespeichert werden.")),
		m.atLeast())
	m.incidentTable(p, slices.Clone(m.incidents))
}

// acceptedIncidents counts the incidents that ended because somebody accepted the risk. It is empty for none.
func (m *month) acceptedIncidents() string {
	n := len(slices.DeleteFunc(slices.Clone(m.incidents), func(in incident) bool { return !in.Accepted }))
	return when(n > 0, m.T("Accepted as a risk, and not resolved: %s.", "Als Risiko akzeptiert und nicht behoben: %s.", m.Count(n, "incident", "Störung", "Störungen")))
}

// incidentTable lists the most important of some incidents, and reorders all.
func (m *month) incidentTable(p *report.Page, all []incident) {
	rank := func(in incident) string { return when(in.Ended, "z") + when(in.Severity != "critical", "y") }
	slices.SortStableFunc(all, func(a, b incident) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Until-b.Fired, a.Until-a.Fired))
	})
	slices.SortStableFunc(all[:min(len(all), maxIncidents)], func(a, b incident) int { return cmp.Compare(a.Fired, b.Fired) })
	var rows [][]string
	for _, in := range all {
		rows = append(rows, []string{
			strings.ReplaceAll(m.moment(in.Fired), " ", "\u00a0"), m.list(in.machines, 3),
			joined(": ", cmp.Or(m.Rule(in.Rule), in.Rule), in.Thing) + when(in.Severity == "critical", m.T(" (critical)", " (kritisch)")),
			cmp.Or(when(in.Acknowledged != 0, m.duration(in.Acknowledged-in.Fired)), dash),
			cmp.Or(when(!in.Ended, m.T("still open", "noch offen")), when(in.Accepted, m.T("risk accepted", "Risiko akzeptiert")),
				when(in.Removed, m.T("withdrawn", "entfallen")), m.duration(in.Until-in.Fired)),
		})
	}
	m.table(p, []string{
		m.T("Began", "Beginn"), m.T("Device", "Gerät"), m.T("What happened", "Was geschah"), m.T("Time to acknowledge", "Zeit bis Bestätigung"), m.T("Time to resolve", "Zeit bis Behebung"),
	}, rows, 3, maxIncidents)
}

// waiting counts the updates that were known to wait at the end.
func (m *month) waiting() (all, security int) {
	for _, d := range m.computers(func(c *report.Condition) bool { return c != nil }) {
		all += int(d.last.Pending)
		security += int(d.last.Security)
	}
	return all, security
}

func (m *month) updates(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Updates and patches", "Updates und Patches"))
	all, security := m.waiting()
	blind := m.computers(updatesUnknown)
	known := m.computers(func(c *report.Condition) bool { return !updatesUnknown(c) })
	paragraph(p, "",
		m.T("Updates installed: %d.", "Installierte Updates: %d.", m.work[report.Updated]), m.atLeast(),
		when(all > 0, m.T("Waiting at the end of the period: %d, of which %d for security.", "Am Ende des Zeitraums noch ausstehend: %d, davon %d für die Sicherheit.", all, security)),
		when(all == 0 && len(known) > 0, m.T("No update was waiting on %s.", "Auf %s stand kein Update aus.", m.Machines(len(known), true))),
		when(len(blind) > 0, m.T("It is unknown whether updates are missing on: %s.", "Ob Updates fehlen, ist unbekannt bei: %s.", m.list(names(blind), maxRows))),
		when(!m.checksVulnerabilities(), m.T("The machines were not checked for known vulnerabilities.", "Die Geräte wurden nicht auf bekannte Schwachstellen geprüft.")))
	behind := m.computers(unpatched)
	slices.SortStableFunc(behind, func(a, b *machine) int { return cmp.Compare(b.last.Security, a.last.Security) })
	var rows [][]string
	for _, d := range behind {
		rows = append(rows, []string{d.Name, d.last.System, fmt.Sprint(d.last.Security) + when(d.last.Held, m.T(" + held back", " + zurückgehaltene")), fmt.Sprint(d.last.Pending)})
	}
	m.table(p, []string{m.T("Machine", "Gerät"), "System", m.T("Security updates waiting", "Offene Sicherheitsupdates"), m.T("All updates waiting", "Alle offenen Updates")}, rows, 2, maxRows)
}

func (m *month) security(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Security", "Sicherheit"))
	score := m.score()
	before := m.earlier[len(m.earlier)-1]
	unjudged := m.computers(unscored)
	paragraph(p, "",
		when(math.IsNaN(score), m.T("There is no security score for this period.", "Für diesen Zeitraum gibt es keinen Sicherheitswert.")),
		when(score >= 0, m.T("The computers score %.0f of 100 points on average.", "Die Geräte erreichen im Mittel %.0f von 100 Punkten.", score)),
		when(score > before, m.T("That is up from %.0f a month before.", "Das ist besser als im Vormonat (%.0f).", before)),
		when(score < before, m.T("That is down from %.0f a month before.", "Das ist schlechter als im Vormonat (%.0f).", before)),
		when(score == before, m.T("That is the same as a month before.", "Das entspricht dem Vormonat.")),
		when(score >= 0, m.T("Checks without a result do not count.", "Prüfungen ohne Ergebnis zählen nicht mit.")),
		when(len(unjudged) > 0, m.T("Nothing is known of: %s.", "Keine Angaben gibt es zu: %s.", m.list(names(unjudged), maxRows))))
	var rows [][]string
	for _, check := range m.checks() {
		failed := m.computers(func(c *report.Condition) bool { return c != nil && slices.Contains(c.Failed, check[0]) })
		open := m.computers(func(c *report.Condition) bool { return c != nil && slices.Contains(c.Unknown, check[0]) })
		if len(failed)+len(open) > 0 {
			rows = append(rows, []string{check[1], fmt.Sprint(len(failed)), fmt.Sprint(len(open))})
		}
	}
	p.Add(`<div class="two">`)
	m.trendChart(p, append(slices.Clone(m.earlier), score))
	m.table(p, []string{m.T("Check", "Prüfung"), m.T("Machines that fail it", "Geräte mit Mangel"), m.T("No result", "Ohne Ergebnis")}, rows, 1, len(rows))
	p.Add("</div>")
}

func (m *month) workDone(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Work done", "Geleistete Arbeit"))
	var rows [][]string
	add := func(what string, kinds ...string) {
		n := 0
		for _, kind := range kinds {
			n += m.work[kind]
		}
		if n > 0 {
			rows = append(rows, []string{what, fmt.Sprint(n)})
		}
	}
	add(m.T("Remote support sessions on a screen", "Fernwartungssitzungen am Bildschirm"), "view", "control")
	add(m.T("Administration sessions in a terminal", "Administrationssitzungen im Terminal"), "shell")
	add(m.T("Sessions for files and connections", "Sitzungen für Dateien und Verbindungen"), "files", "forward")
	add(m.T("Update jobs, counted for each machine", "Update-Aufträge, je Gerät gezählt"), report.PatchJob)
	add(m.T("Other jobs, counted for each machine", "Weitere Aufträge, je Gerät gezählt"), report.Job)
	m.table(p, []string{m.T("Kind of work", "Art der Arbeit"), m.T("Number", "Anzahl")}, rows, 1, len(rows))
	paragraph(p, "", when(len(rows) == 0, m.T("No session and no job was recorded.", "Es wurden keine Sitzungen und Aufträge aufgezeichnet.")), m.atLeast())
}

func (m *month) planning(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("What to plan for", "Was Sie einplanen sollten"))
	var rows [][]string
	for _, item := range m.plans() {
		rows = append(rows, []string{m.list(item.machines, 4), item.text})
	}
	m.table(p, []string{m.T("Machine", "Gerät"), m.T("Finding", "Befund")}, rows, 2, maxPlans)
	blind := m.computers(func(c *report.Condition) bool { return c == nil })
	undated := m.withSupport(support.Unknown)
	paragraph(p, "",
		when(m.unlistedPlans() > 0, m.T("Further failing parts and expiring certificates that are not listed: %d.",
			"Weitere defekte Teile und ablaufende Zertifikate, die nicht aufgeführt sind: %d.", m.unlistedPlans())),
		when(len(rows) == 0, m.T("We know of no disk that is filling or failing, and no watched certificate that expires soon.",
			"Uns ist kein volllaufender oder defekter Datenträger und kein bald ablaufendes überwachtes Zertifikat bekannt.")),
		when(len(rows)+len(undated)+len(blind) == 0, m.T("No system is near its end of support.", "Kein System steht kurz vor dem Supportende.")),
		when(len(undated) > 0, m.T("The end of support is unknown for the systems of: %s.", "Das Supportende ist unbekannt für die Systeme von: %s.", m.list(names(undated), maxRows))),
		when(len(blind) > 0, m.T("Nothing is known of: %s.", "Keine Angaben gibt es zu: %s.", m.list(names(blind), maxRows))))
}

func (m *month) coverage(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Devices in this report", "Geräte in diesem Bericht"))
	group := func(label string, holds func(*machine) bool) {
		if all := m.where(holds); len(all) > 0 {
			p.Add("<p class=\"aside\"><b>%s (%s):</b> %s</p>\n", label, fmt.Sprint(len(all)), m.list(names(all), maxNamed))
		}
	}
	group(m.T("Always on", "Im Dauerbetrieb"), func(d *machine) bool { return d.present && d.Kind == history.AlwaysOn })
	group(m.T("May be switched off", "Ohne Dauerbetrieb"), func(d *machine) bool { return d.present && d.Kind == history.Workplace })
	group(m.T("No longer looked after at the end", "Am Ende nicht mehr betreut"), func(d *machine) bool { return !d.present && d.Kind != history.Unmeasured })
	group(m.T("Sensors and sources with incidents", "Sensoren und Quellen mit Störungen"), func(d *machine) bool { return d.Kind == history.Unmeasured })
}
