package summary

import (
	"maps"
	"slices"
	"time"

	"warren/fleet/report"
	"warren/fleet/support"
)

const (
	// fullFrom is the share of a disk from which it is worth a remark, however slowly it fills.
	fullFrom = 0.9
	// minGrowth is how long a disk has to be watched before its growth is projected.
	minGrowth = 7 * day
)

// plan is something that the customer should decide or budget for.
type plan struct {
	// due is when it becomes a fault.
	due      time.Time
	text     string
	machines []string
}

// plans are from the conditions at the end of the period, the most urgent first.
func (m *month) plans() (out []plan) {
	index := map[string]int{}
	for _, d := range m.where(func(d *machine) bool { return d.last != nil }) {
		add := func(due time.Time, text string) {
			if _, known := index[text]; !known {
				index[text] = len(out)
				out = append(out, plan{due: due, text: text})
			}
			out[index[text]].machines = append(out[index[text]].machines, d.Name)
		}
		c := d.last
		for _, part := range c.Failing {
			add(time.Time{}, m.T("Replace %s, which is failing.", "%s ist defekt und sollte ersetzt werden.", part))
		}
		switch left, used := d.untilFull(), m.whole(100*c.Used); {
		case left < report.Horizon:
			add(m.to.Add(left), m.T("The disk %s is %s full. At the present rate it will be full in about %s.", "Der Datenträger %s ist zu %s belegt und bei gleichem Wachstum in etwa %s voll.",
				c.Mount, used, m.Count(int(left/(7*day))+1, "week", "Woche", "Wochen")))
		case c.Used >= fullFrom:
			add(m.to.Add(report.Horizon), m.T("The disk %s is %s full. Free up or add space.", "Der Datenträger %s ist zu %s belegt. Bitte Platz schaffen oder erweitern.", c.Mount, used))
		}
		for _, name := range slices.Sorted(maps.Keys(c.Certificates)) {
			if end := m.at(c.Certificates[name]); end.Before(m.to) {
				add(end, m.T("The certificate %s expired on %s.", "Das Zertifikat %s ist am %s abgelaufen.", name, m.date(end)))
			} else {
				add(end, m.T("The certificate %s expires on %s.", "Das Zertifikat %s läuft am %s ab.", name, m.date(end)))
			}
		}
		release := c.Release()
		end := release.End
		switch release.State(m.to) {
		case support.Ended:
			add(end, m.T("Regular security updates for %s ended in %s. Upgrade or replace.", "Für %s gibt es seit %s keine regulären Sicherheitsupdates mehr. Bitte aktualisieren oder ersetzen.", release.Name, m.monthName(end)))
		case support.Ending:
			add(end, m.T("Regular security updates for %s end in %s.", "Die regulären Sicherheitsupdates für %s enden im %s.", release.Name, m.monthName(end)))
		}
	}
	slices.SortStableFunc(out, func(a, b plan) int { return a.due.Compare(b.due) })
	return out
}

// unlistedPlans counts what the conditions had no room for.
func (m *month) unlistedPlans() (n int) {
	for _, d := range m.where(func(d *machine) bool { return d.last != nil }) {
		n += d.last.Unlisted
	}
	return n
}

// untilFull projects the growth of the fullest disk over the period. It is at most report.Horizon.
func (d *machine) untilFull() time.Duration {
	first := d.conditions[slices.IndexFunc(d.conditions, func(c *report.Condition) bool { return c.Mount == d.last.Mount })]
	watched := time.Duration(d.last.Time-first.Time) * time.Second
	grown := d.last.Used - first.Used
	if watched < minGrowth || grown <= 0 {
		return report.Horizon
	}
	return time.Duration(min(float64(report.Horizon), float64(watched)*(1-d.last.Used)/grown))
}

// withSupport returns the computers whose system is in a state of support at the end of the period.
func (m *month) withSupport(state string) []*machine {
	return m.computers(func(c *report.Condition) bool { return c != nil && c.Release().State(m.to) == state })
}

// judgeSupport adds to the reasons of a verdict.
func (m *month) judgeSupport(say func(holds bool, tone, sentence string)) {
	ended := len(m.withSupport(support.Ended))
	say(ended > 0, remarks, m.T("The system of %s no longer gets security updates.", "Das System von %s erhält keine Sicherheitsupdates mehr.", m.Machines(ended, true)))

	undated := len(m.withSupport(support.Unknown))
	say(undated > 0, remarks, m.T("For %s it is unknown how long the system gets security updates.",
		"Bei %s ist unbekannt, wie lange das System Sicherheitsupdates erhält.", m.Machines(undated, true)))
}
