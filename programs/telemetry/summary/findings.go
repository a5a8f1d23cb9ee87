package summary

import (
	"maps"
	"slices"
	"time"

	"warren/fleet/report"
	"warren/fleet/support"
)

const (
	// nearlyFull is the used share from which a disk is reported, however slowly it fills.
	nearlyFull = 0.9
	// minObservation is how long a disk must have been observed before its growth is projected.
	minObservation = 7 * day
)

// finding is something that the customer should decide or budget for, such as a failing disk.
type finding struct {
	// due is when the finding becomes a fault. It is zero for a part that is already failing.
	due          time.Time
	text         string
	machineNames []string
}

// planningFindings returns the findings from the machines' conditions at the end of the period, the
// most urgent first. Machines with the same text share one finding.
func (m *month) planningFindings() (out []finding) {
	indexByText := map[string]int{}
	for _, d := range m.machinesWhere(func(d *machine) bool { return d.lastCondition != nil }) {
		add := func(due time.Time, text string) {
			if _, known := indexByText[text]; !known {
				indexByText[text] = len(out)
				out = append(out, finding{due: due, text: text})
			}
			out[indexByText[text]].machineNames = append(out[indexByText[text]].machineNames, d.Name)
		}

		c := d.lastCondition
		for _, part := range c.Failing {
			add(time.Time{}, m.T("Replace %s, which is failing.", "%s ist defekt und sollte ersetzt werden.", part))
		}

		// c.Mount is the machine's fullest disk, and c.Used is the used share of that disk.
		// report.Horizon is how far ahead the report looks.
		switch timeLeft, used := d.timeUntilFull(), m.formatWholePercent(100*c.Used); {
		case timeLeft < report.Horizon:
			add(m.to.Add(timeLeft), m.T("The disk %s is %s full. At the present rate it will be full in about %s.", "Der Datenträger %s ist zu %s belegt und bei gleichem Wachstum in etwa %s voll.",
				c.Mount, used, m.Count(int(timeLeft/(7*day))+1, "week", "Woche", "Wochen")))
		case c.Used >= nearlyFull:
			add(m.to.Add(report.Horizon), m.T("The disk %s is %s full. Free up or add space.", "Der Datenträger %s ist zu %s belegt. Bitte Platz schaffen oder erweitern.", c.Mount, used))
		}

		for _, name := range slices.Sorted(maps.Keys(c.Certificates)) {
			if end := m.localTime(c.Certificates[name]); end.Before(m.to) {
				add(end, m.T("The certificate %s expired on %s.", "Das Zertifikat %s ist am %s abgelaufen.", name, m.formatDate(end)))
			} else {
				add(end, m.T("The certificate %s expires on %s.", "Das Zertifikat %s läuft am %s ab.", name, m.formatDate(end)))
			}
		}

		release := c.Release()
		end := release.End
		switch release.State(m.to) {
		case support.Ended:
			add(end, m.T("Regular security updates for %s ended in %s. Upgrade or replace.", "Für %s gibt es seit %s keine regulären Sicherheitsupdates mehr. Bitte aktualisieren oder ersetzen.", release.Name, m.monthAndYear(end)))
		case support.Ending:
			add(end, m.T("Regular security updates for %s end in %s.", "Die regulären Sicherheitsupdates für %s enden im %s.", release.Name, m.monthAndYear(end)))
		}
	}

	slices.SortStableFunc(out, func(a, b finding) int { return a.due.Compare(b.due) })
	return out
}

// countUnlistedFindings counts the failing parts and expiring certificates that did not fit into
// the machines' conditions.
func (m *month) countUnlistedFindings() (n int) {
	for _, d := range m.machinesWhere(func(d *machine) bool { return d.lastCondition != nil }) {
		n += d.lastCondition.Unlisted
	}
	return n
}

// timeUntilFull estimates when the fullest disk will be full, from its growth during the period.
// The result is at most report.Horizon, and is exactly that if there is no estimate.
func (d *machine) timeUntilFull() time.Duration {
	// Compare with the earliest condition in which the same disk was the fullest.
	first := d.conditions[slices.IndexFunc(d.conditions, func(c *report.Condition) bool { return c.Mount == d.lastCondition.Mount })]
	observed := time.Duration(d.lastCondition.Time-first.Time) * time.Second
	growth := d.lastCondition.Used - first.Used
	if observed < minObservation || growth <= 0 {
		return report.Horizon
	}
	return time.Duration(min(float64(report.Horizon), float64(observed)*(1-d.lastCondition.Used)/growth))
}

// withSupport returns the computers whose operating system has the given support state at the end
// of the period.
func (m *month) withSupport(state string) []*machine {
	return m.computersWhere(func(c *report.Condition) bool { return c != nil && c.Release().State(m.to) == state })
}

// addSupportReasons adds the verdict's sentences about the end of support for operating systems.
func (m *month) addSupportReasons(addIf func(condition bool, tone, sentence string)) {
	ended := len(m.withSupport(support.Ended))
	addIf(ended > 0, toneRemarks, m.T("The system of %s no longer gets security updates.", "Das System von %s erhält keine Sicherheitsupdates mehr.", m.Machines(ended, true)))

	endUnknown := len(m.withSupport(support.Unknown))
	addIf(endUnknown > 0, toneRemarks, m.T("For %s it is unknown how long the system gets security updates.",
		"Bei %s ist unbekannt, wie lange das System Sicherheitsupdates erhält.", m.Machines(endUnknown, true)))
}
