package summary

import (
	"math"
	"slices"

	"warren/fleet"
	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

// A tone rates a verdict or a figure. Each tone is also a class in the style sheet.
const (
	toneGood    = "good"
	toneRemarks = "remarks"
	toneUnknown = "unknown"
	toneBad     = "bad"
)

// verdict is the overall result at the top of a summary, for a reader who reads nothing else.
type verdict struct {
	tone, headline string
	reasons        []string
}

// hasAgent reports whether the machine runs warren. Only the ID of a polled device contains a
// source.
func (d *machine) hasAgent() bool { return fleet.SourceOf(d.Node) == "" }

func updatesUnknown(c *report.Condition) bool   { return c == nil || !c.UpdatesKnown }
func isUnpatched(c *report.Condition) bool      { return c != nil && (c.Security > 0 || c.Held) }
func isUnscored(c *report.Condition) bool       { return c == nil || c.Score == nil }
func hasFailedChecks(c *report.Condition) bool  { return c != nil && len(c.Failed) > 0 }
func hasUnknownChecks(c *report.Condition) bool { return c != nil && len(c.Unknown) > 0 }

// availabilityTone rates an availability against the target. The tone is good only if the target is
// met even with all unknown time as downtime.
func (m *month) availabilityTone(u uptime) string {
	switch {
	case u.availability() < m.target:
		return toneBad
	case u.worstAvailability() >= m.target:
		return toneGood
	}
	return toneUnknown
}

// countOpenIncidents counts the incidents that were open at the end of the period, and the critical
// ones among them.
func (m *month) countOpenIncidents() (all, critical int) {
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

// unrecordedPercent returns the share of the period in which no controller recorded history.
func (m *month) unrecordedPercent() float64 {
	var u uptime
	u.addSpans(m.recordingGaps(), m.from.Unix(), m.to.Unix())
	return 100 * float64(u[history.Unknown]) / float64(max(1, m.to.Unix()-m.from.Unix()))
}

// hasLargeGaps reports whether more of the period is unrecorded than the target allows as downtime.
// Counts for such a period are only lower bounds.
func (m *month) hasLargeGaps() bool { return m.unrecordedPercent() > 100-m.target }

// addRiskReasons adds the verdict's sentences about accepted risks.
func (m *month) addRiskReasons(addIf func(condition bool, tone, sentence string)) {
	note := m.acceptedIncidentsNote()
	addIf(note != "", toneRemarks, note)

	var vulnerabilities uint32
	for _, d := range m.computersWhere(func(c *report.Condition) bool { return c != nil }) {
		vulnerabilities += d.lastCondition.AcceptedRisks
	}
	addIf(vulnerabilities > 0, toneRemarks, m.T("Vulnerabilities that stay open as accepted risks, counted for each machine: %d.",
		"Schwachstellen, die als akzeptierte Risiken offen bleiben, je Gerät gezählt: %d.", vulnerabilities))
}

// computeVerdict collects the reasons for the verdict, each a sentence with a tone. The worst tone
// decides the headline.
func (m *month) computeVerdict() verdict {
	var v verdict
	var tones []string
	addIf := func(condition bool, tone, sentence string) {
		if condition {
			tones = append(tones, tone)
			v.reasons = append(v.reasons, sentence)
		}
	}

	if len(m.machines) == 0 {
		reason := m.T("None of these devices was being looked after in it.", "Keines dieser Geräte wurde in dieser Zeit betreut.")
		if m.hasLargeGaps() {
			reason = m.T("Availability, incidents and security in it are unknown.", "Verfügbarkeit, Störungen und Sicherheit in dieser Zeit sind unbekannt.")
		}
		addIf(true, toneUnknown, reason)
		m.addTicketReasons(addIf)
		return verdict{toneUnknown, m.T("There are no records of this period.", "Für diesen Zeitraum gibt es keine Aufzeichnungen."), v.reasons}
	}

	countOf := func(list []*machine) string { return m.Machines(len(list), true) }

	// Rate the availability.
	availability := m.formatPercent(m.total.availability())
	target := m.formatPercent(m.target)
	tone := m.availabilityTone(m.total)
	switch {
	case len(m.machinesOfKind(history.AlwaysOn)) == 0:
		addIf(true, toneRemarks, m.T("None of the devices is meant to be on at all times, so no availability is measured.",
			"Keines der Geräte muss ständig laufen; daher wird keine Verfügbarkeit gemessen."))
	case math.IsNaN(m.total.availability()):
		addIf(true, toneUnknown, m.T("The availability is unknown.", "Die Verfügbarkeit ist unbekannt."))
	case tone == toneGood:
		addIf(true, tone, m.T("Availability was %s, which meets the target of %s.", "Die Verfügbarkeit lag bei %s und erfüllt das Ziel von %s.", availability, target))
	case tone == toneBad:
		addIf(true, tone, m.T("Availability was %s, below the target of %s.", "Die Verfügbarkeit lag bei %s und damit unter dem Ziel von %s.", availability, target))
	default:
		addIf(true, tone, m.T("Availability was %s in the recorded time, but too much is unknown to confirm the target of %s.",
			"In der aufgezeichneten Zeit lag die Verfügbarkeit bei %s; um das Ziel von %s zu bestätigen, ist aber zu viel unbekannt.", availability, target))
	}

	addIf(m.hasLargeGaps(), toneUnknown, m.T("There is no record of %s of the period.", "Für %s des Zeitraums gibt es keine Aufzeichnung.", m.formatPercent(m.unrecordedPercent())))
	mostlyUnknown := m.machinesWhere(func(d *machine) bool {
		return d.Kind == history.AlwaysOn && d.uptime[history.Unknown] > d.measuredSeconds()+d.uptime[history.Off]+d.uptime[history.Maintenance]
	})
	addIf(!m.hasLargeGaps() && len(mostlyUnknown) > 0, toneUnknown, m.T("The state of %s was unknown most of the time.", "Der Zustand von %s war die meiste Zeit unbekannt.", m.Devices(len(mostlyUnknown), true)))

	// Rate the incidents.
	open, critical := m.countOpenIncidents()
	count := textIf(m.incidentsTruncated, m.T("at least ", "mindestens ")) + m.Count(len(m.incidents), "incident", "Störung", "Störungen")
	switch {
	case len(m.incidents) == 0:
		addIf(true, toneGood, m.T("No incident was recorded.", "Es wurde keine Störung aufgezeichnet."))
	case open == 0:
		addIf(true, toneGood, m.T("We recorded %s; none is still open.", "Wir haben %s aufgezeichnet; keine ist mehr offen.", count))
	case critical == 0:
		addIf(true, toneRemarks, m.T("We recorded %s, with %d still open at the end.", "Wir haben %s aufgezeichnet, davon am Ende noch offen: %d.", count, open))
	default:
		addIf(true, toneBad, m.T("We recorded %s, with %d still open at the end (%d critical).",
			"Wir haben %s aufgezeichnet, davon am Ende noch offen: %d (kritisch: %d).", count, open, critical))
	}
	addIf(m.incidentsTruncated, toneUnknown, m.T("There were more incidents than are kept.", "Es gab mehr Störungen, als gespeichert werden."))
	m.addRiskReasons(addIf)

	m.addBackupReasons(addIf)
	m.addTicketReasons(addIf)

	// Rate the updates and the security.
	unpatched := m.computersWhere(isUnpatched)
	updatesUnreported := m.computersWhere(updatesUnknown)
	failingChecks := m.computersWhere(hasFailedChecks)
	unscored := m.computersWhere(isUnscored)
	addIf(len(unpatched) > 0, toneRemarks, m.T("Security updates are waiting on %s.", "Auf %s stehen Sicherheitsupdates aus.", countOf(unpatched)))
	addIf(len(updatesUnreported) > 0, toneUnknown, m.T("For %s it is unknown whether updates are missing.", "Bei %s ist unbekannt, ob Updates fehlen.", countOf(updatesUnreported)))
	addIf(len(failingChecks) > 0, toneRemarks, m.T("Security can be improved on %s.", "Auf %s lässt sich die Sicherheit verbessern.", countOf(failingChecks)))
	addIf(len(unscored) > 0, toneUnknown, m.T("The security of %s is unknown.", "Die Sicherheit von %s ist unbekannt.", countOf(unscored)))
	partlyChecked := m.computersWhere(func(c *report.Condition) bool { return hasUnknownChecks(c) && !isUnscored(c) })
	addIf(len(partlyChecked) > 0, toneRemarks, m.T("Some security checks gave no result on %s.", "Auf %s blieben einzelne Sicherheitsprüfungen ohne Ergebnis.", countOf(partlyChecked)))
	m.addVulnerabilityReasons(addIf)
	m.addSupportReasons(addIf)

	// Add the things that the customer should plan for.
	findings := len(m.planningFindings()) + m.countUnlistedFindings()
	addIf(findings > 0, toneRemarks, m.T("We recommend planning for %s.", "Wir empfehlen, %s einzuplanen.", m.Count(findings, "item", "Punkt", "Punkte")))
	upcoming, past := m.due.countDates()
	addIf(upcoming == 1, toneRemarks, m.T("One due date is coming up.", "Ein Termin steht an."))
	addIf(upcoming > 1, toneRemarks, m.T("%d due dates are coming up.", "%d Termine stehen an.", upcoming))
	addIf(past == 1, toneRemarks, m.T("One due date has passed.", "Ein Termin ist verstrichen."))
	addIf(past > 1, toneRemarks, m.T("%d due dates have passed.", "%d Termine sind verstrichen.", past))
	addIf(m.withheldCount > 0, toneUnknown, m.T("Left out for lack of access: %s.", "Mangels Zugriff ausgelassen: %s.", m.Machines(m.withheldCount, false)))

	switch {
	case slices.Contains(tones, toneBad):
		v.tone, v.headline = toneBad, m.T("Your IT needs attention.", "Ihre IT braucht Aufmerksamkeit.")
	case slices.Contains(tones, toneUnknown):
		v.tone, v.headline = toneUnknown, m.T("The records are incomplete, so there is no full verdict.", "Die Aufzeichnungen sind unvollständig; ein Gesamturteil ist nicht möglich.")
	case slices.Contains(tones, toneRemarks):
		v.tone, v.headline = toneRemarks, m.T("Your IT ran reliably, and a few points are open.", "Ihre IT lief zuverlässig, einige Punkte sind offen.")
	default:
		v.tone, v.headline = toneGood, m.T("Your IT ran reliably, and nothing is open.", "Ihre IT lief zuverlässig, und nichts ist offen.")
	}
	return v
}
