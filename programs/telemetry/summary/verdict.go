package summary

import (
	"math"
	"slices"

	"warren/fleet"
	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

// The tones of a verdict or a figure, which are also classes of the style sheet.
const (
	good    = "good"
	remarks = "remarks"
	unknown = "unknown"
	bad     = "bad"
)

// verdict is what a reader who reads nothing else should know.
type verdict struct {
	tone, headline string
	reasons        []string
}

func (d *machine) hasAgent() bool { return fleet.SourceOf(d.Node) == "" }

func updatesUnknown(c *report.Condition) bool { return c == nil || !c.UpdatesKnown }
func unpatched(c *report.Condition) bool      { return c != nil && (c.Security > 0 || c.Held) }
func unscored(c *report.Condition) bool       { return c == nil || c.Score == nil }
func failing(c *report.Condition) bool        { return c != nil && len(c.Failed) > 0 }
func unchecked(c *report.Condition) bool      { return c != nil && len(c.Unknown) > 0 }

// tone judges an availability against the target.
func (m *month) tone(u uptime) string {
	switch {
	case u.percent() < m.target:
		return bad
	case u.worst() >= m.target:
		return good
	}
	return unknown
}

// open counts the incidents that had not ended, and the critical ones among them.
func (m *month) open() (all, critical int) {
	for _, in := range m.incidents {
		if !in.Ended {
			all++
			if in.Severity == "critical" {
				critical++
			}
		}
	}
	return all, critical
}

// unrecorded is the share of the period, in percent, in which no controller recorded.
func (m *month) unrecorded() float64 {
	var u uptime
	u.add(m.gaps(), m.from.Unix(), m.to.Unix())
	return 100 * float64(u[history.Unknown]) / float64(max(1, m.to.Unix()-m.from.Unix()))
}

// patchy tells that so much of the period is unrecorded that counts of it are lower bounds.
func (m *month) patchy() bool { return m.unrecorded() > 100-m.target }

// judgeAcceptedRisks adds to the reasons of a verdict.
func (m *month) judgeAcceptedRisks(say func(holds bool, tone, sentence string)) {
	incidents := m.acceptedIncidents()
	say(incidents != "", remarks, incidents)

	var vulnerabilities uint32
	for _, d := range m.computers(func(c *report.Condition) bool { return c != nil }) {
		vulnerabilities += d.last.AcceptedRisks
	}
	say(vulnerabilities > 0, remarks, m.T("Vulnerabilities that stay open as accepted risks, counted for each machine: %d.",
		"Schwachstellen, die als akzeptierte Risiken offen bleiben, je Gerät gezählt: %d.", vulnerabilities))
}

func (m *month) verdict() verdict {
	var v verdict
	var tones []string
	say := func(holds bool, tone, sentence string) {
		if holds {
			tones = append(tones, tone)
			v.reasons = append(v.reasons, sentence)
		}
	}

	if len(m.machines) == 0 {
		why := m.T("None of these devices was being looked after in it.", "Keines dieser Geräte wurde in dieser Zeit betreut.")
		if m.patchy() {
			why = m.T("Availability, incidents and security in it are unknown.", "Verfügbarkeit, Störungen und Sicherheit in dieser Zeit sind unbekannt.")
		}
		say(true, unknown, why)
		m.judgeTickets(say)
		return verdict{unknown, m.T("There are no records of this period.", "Für diesen Zeitraum gibt es keine Aufzeichnungen."), v.reasons}
	}

	on := func(list []*machine) string { return m.Machines(len(list), true) }
	share := m.percent(m.total.percent())
	target := m.percent(m.target)
	tone := m.tone(m.total)
	switch {
	case len(m.ofKind(history.AlwaysOn)) == 0:
		say(true, remarks, m.T("None of the devices is meant to be on at all times, so no availability is measured.",
			"Keines der Geräte muss ständig laufen; daher wird keine Verfügbarkeit gemessen."))
	case math.IsNaN(m.total.percent()):
		say(true, unknown, m.T("The availability is unknown.", "Die Verfügbarkeit ist unbekannt."))
	case tone == good:
		say(true, tone, m.T("Availability was %s, which meets the target of %s.", "Die Verfügbarkeit lag bei %s und erfüllt das Ziel von %s.", share, target))
	case tone == bad:
		say(true, tone, m.T("Availability was %s, below the target of %s.", "Die Verfügbarkeit lag bei %s und damit unter dem Ziel von %s.", share, target))
	default:
		say(true, tone, m.T("Availability was %s in the recorded time, but too much is unknown to confirm the target of %s.",
			"In der aufgezeichneten Zeit lag die Verfügbarkeit bei %s; um das Ziel von %s zu bestätigen, ist aber zu viel unbekannt.", share, target))
	}
	say(m.patchy(), unknown, m.T("There is no record of %s of the period.", "Für %s des Zeitraums gibt es keine Aufzeichnung.", m.percent(m.unrecorded())))
	blank := m.where(func(d *machine) bool {
		return d.Kind == history.AlwaysOn && d.uptime[history.Unknown] > d.measured()+d.uptime[history.Off]+d.uptime[history.Maintenance]
	})
	say(!m.patchy() && len(blank) > 0, unknown, m.T("The state of %s was unknown most of the time.", "Der Zustand von %s war die meiste Zeit unbekannt.", m.Devices(len(blank), true)))

	open, critical := m.open()
	count := when(m.cut, m.T("at least ", "mindestens ")) + m.Count(len(m.incidents), "incident", "Störung", "Störungen")
	switch {
	case len(m.incidents) == 0:
		say(true, good, m.T("No incident was recorded.", "Es wurde keine Störung aufgezeichnet."))
	case open == 0:
		say(true, good, m.T("We recorded %s; none is still open.", "Wir haben %s aufgezeichnet; keine ist mehr offen.", count))
	case critical == 0:
		say(true, remarks, m.T("We recorded %s, with %d still open at the end.", "Wir haben %s aufgezeichnet, davon am Ende noch offen: %d.", count, open))
	default:
		say(true, bad, m.T("We recorded %s, with %d still open at the end (%d critical).",
			"Wir haben %s aufgezeichnet, davon am Ende noch offen: %d (kritisch: %d).", count, open, critical))
	}
	say(m.cut, unknown, m.T("There were more incidents than are kept.", "Es gab mehr Störungen, als gespeichert werden."))
	m.judgeAcceptedRisks(say)

	m.judgeBackups(say)
	m.judgeTickets(say)
	waiting := m.computers(unpatched)
	blind := m.computers(updatesUnknown)
	weak := m.computers(failing)
	unjudged := m.computers(unscored)
	say(len(waiting) > 0, remarks, m.T("Security updates are waiting on %s.", "Auf %s stehen Sicherheitsupdates aus.", on(waiting)))
	say(len(blind) > 0, unknown, m.T("For %s it is unknown whether updates are missing.", "Bei %s ist unbekannt, ob Updates fehlen.", on(blind)))
	say(len(weak) > 0, remarks, m.T("Security can be improved on %s.", "Auf %s lässt sich die Sicherheit verbessern.", on(weak)))
	say(len(unjudged) > 0, unknown, m.T("The security of %s is unknown.", "Die Sicherheit von %s ist unbekannt.", on(unjudged)))
	partly := m.computers(func(c *report.Condition) bool { return unchecked(c) && !unscored(c) })
	say(len(partly) > 0, remarks, m.T("Some security checks gave no result on %s.", "Auf %s blieben einzelne Sicherheitsprüfungen ohne Ergebnis.", on(partly)))
	m.judgeVulnerabilities(say)
	m.judgeSupport(say)
	plans := len(m.plans()) + m.unlistedPlans()
	say(plans > 0, remarks, m.T("We recommend planning for %s.", "Wir empfehlen, %s einzuplanen.", m.Count(plans, "item", "Punkt", "Punkte")))
	near, past := m.due.countDates()
	say(near == 1, remarks, m.T("One due date is coming up.", "Ein Termin steht an."))
	say(near > 1, remarks, m.T("%d due dates are coming up.", "%d Termine stehen an.", near))
	say(past == 1, remarks, m.T("One due date has passed.", "Ein Termin ist verstrichen."))
	say(past > 1, remarks, m.T("%d due dates have passed.", "%d Termine sind verstrichen.", past))
	say(m.withheld > 0, unknown, m.T("Left out for lack of access: %s.", "Mangels Zugriff ausgelassen: %s.", m.Machines(m.withheld, false)))

	switch {
	case slices.Contains(tones, bad):
		v.tone, v.headline = bad, m.T("Your IT needs attention.", "Ihre IT braucht Aufmerksamkeit.")
	case slices.Contains(tones, unknown):
		v.tone, v.headline = unknown, m.T("The records are incomplete, so there is no full verdict.", "Die Aufzeichnungen sind unvollständig; ein Gesamturteil ist nicht möglich.")
	case slices.Contains(tones, remarks):
		v.tone, v.headline = remarks, m.T("Your IT ran reliably, and a few points are open.", "Ihre IT lief zuverlässig, einige Punkte sind offen.")
	default:
		v.tone, v.headline = good, m.T("Your IT ran reliably, and nothing is open.", "Ihre IT lief zuverlässig, und nichts ist offen.")
	}
	return v
}
