package summary

import (
	"maps"
	"slices"
	"strings"
	"time"

	"warren/fleet/report"
)

const (
	// fullFrom is the share of a disk from which it is worth a remark, however slowly it fills.
	fullFrom = 0.9
	// minGrowth is how long a disk has to be watched before its growth is projected.
	minGrowth = 7 * day
	// supportNotice is how long before its end the support of a system is mentioned.
	supportNotice = 365 * day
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
		switch system, end := endOfSupport(c); {
		case system == "":
		case end.Before(m.to):
			add(end, m.T("Regular security updates for %s ended in %s. Upgrade or replace.", "Für %s gibt es seit %s keine regulären Sicherheitsupdates mehr. Bitte aktualisieren oder ersetzen.", system, m.monthName(end)))
		case end.Sub(m.to) < supportNotice:
			add(end, m.T("Regular security updates for %s end in %s.", "Die regulären Sicherheitsupdates für %s enden im %s.", system, m.monthName(end)))
		}
	}
	slices.SortStableFunc(out, func(a, b plan) int { return a.due.Compare(b.due) })
	return out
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

// endOfSupport is when a system's maker stops publishing security updates without a special
// contract. system is empty for one that the table lacks.
func endOfSupport(c *report.Condition) (system string, end time.Time) {
	major, _, _ := strings.Cut(c.Version, ".")
	switch c.OS {
	case "debian":
		system = "Debian " + major
	case "ubuntu":
		system = "Ubuntu " + c.Version
	case "rhel", "rocky", "almalinux":
		system = "Enterprise Linux " + major
	case "windows":
		if !strings.Contains(c.System, "LTS") { // the long-term editions have dates of their own
			system = strings.TrimPrefix(c.System, "Microsoft ")
		}
	}
	for _, row := range [...][2]string{
		{"Debian 10", "2024-06-30"},
		{"Debian 11", "2026-08-31"},
		{"Debian 12", "2028-06-30"},
		{"Debian 13", "2030-06-30"},
		{"Ubuntu 18.04", "2023-05-31"},
		{"Ubuntu 20.04", "2025-05-29"},
		{"Ubuntu 22.04", "2027-06-01"},
		{"Ubuntu 24.04", "2029-05-31"},
		{"Ubuntu 24.10", "2025-07-10"},
		{"Ubuntu 25.04", "2026-01-15"},
		{"Ubuntu 25.10", "2026-07-09"},
		{"Ubuntu 26.04", "2031-05-29"},
		{"Enterprise Linux 8", "2029-05-31"},
		{"Enterprise Linux 9", "2032-05-31"},
		{"Enterprise Linux 10", "2035-05-31"},
		{"Windows 10", "2025-10-14"},
		{"Windows Server 2012", "2023-10-10"},
		{"Windows Server 2016", "2027-01-12"},
		{"Windows Server 2019", "2029-01-09"},
		{"Windows Server 2022", "2031-10-14"},
	} {
		if strings.HasPrefix(system+" ", row[0]+" ") {
			end, _ = time.Parse(time.DateOnly, row[1]) // the table has only dates
			return row[0], end
		}
	}
	return "", end
}
