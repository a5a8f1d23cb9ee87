package report

import fleetv1 "warren/api/warren/fleet/v1"

// Vulnerabilities counts a machine's open findings. It is part of the history's files.
type Vulnerabilities struct {
	// Open includes Exploited. There may be more of either unless Known.
	Open      uint32 `json:"open,omitempty"`
	Exploited uint32 `json:"exploited,omitempty"`
	Known     bool   `json:"known,omitempty"`
	// OpenKnown is true if Open is exact, which it can be while it is unknown what is exploited.
	OpenKnown bool `json:"open_known,omitempty"`
	// Uncompared marks a system for which advisories are published, but whose feed or inventory was missing.
	Uncompared bool `json:"uncompared,omitempty"`
	// Unchecked are the packages that were not checked although the feed has advisories for them.
	Unchecked []string `json:"unchecked,omitempty"`
}

// VulnerabilitiesOf returns what the history keeps of a machine's counts.
func VulnerabilitiesOf(m *fleetv1.MachineVulnerabilities) *Vulnerabilities {
	return &Vulnerabilities{
		Open: m.GetOpen(), Exploited: m.GetExploited(), Known: len(m.GetAtLeast()) == 0, OpenKnown: m.GetUnknown() == "",
		Uncompared: m.GetFeed() != "" && !m.GetCompared(), Unchecked: m.GetUncheckedWithAdvisories(),
	}
}

// The kinds of Work for closed vulnerabilities. They count the late ones and not the prompt ones, since the
// history keeps the highest count of any controller, and a new controller has found each vulnerability later.
const (
	Closed           = "closed"
	ClosedAfterDay   = "closed-after-day"
	ClosedAfterWeek  = "closed-after-week"
	ClosedAfterMonth = "closed-after-month"
	// ClosedExploited is followed by the CVE of one that was known to be exploited.
	ClosedExploited = "closed:"
)

// ClosedWork returns the Work for the findings that one inventory has closed.
func ClosedWork(closed *fleetv1.ClosedFindings) (all []Work) {
	add := func(kind string, count uint32) {
		if count > 0 {
			all = append(all, Work{Time: closed.GetTime() / 1000, Kind: kind, Count: int(count)})
		}
	}

	add(Closed, closed.GetCount())
	add(ClosedAfterDay, closed.GetAfterDay())
	add(ClosedAfterWeek, closed.GetAfterWeek())
	add(ClosedAfterMonth, closed.GetAfterMonth())
	for _, cve := range closed.GetExploited() {
		add(ClosedExploited+cve, 1)
	}
	return all
}
