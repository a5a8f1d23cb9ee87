package report

import fleetv1 "warren/api/warren/fleet/v1"

// Vulnerabilities counts a machine's open vulnerabilities. It is stored in the history's files.
type Vulnerabilities struct {
	// Open includes Exploited. Unless Known is true, either count may be too low.
	Open      uint32 `json:"open,omitempty"`
	Exploited uint32 `json:"exploited,omitempty"`
	Known     bool   `json:"known,omitempty"`
	// OpenKnown is true if Open is exact. It can be exact even while it is unknown which
	// vulnerabilities are exploited.
	OpenKnown bool `json:"open_known,omitempty"`
	// Uncompared is true if advisories are published for the machine's system, but the feed or the
	// inventory was missing.
	Uncompared bool `json:"uncompared,omitempty"`
	// Unchecked are the packages that were not checked although the feed has advisories for them.
	Unchecked []string `json:"unchecked,omitempty"`
}

// VulnerabilitiesOf converts a machine's counts to the form that the history keeps.
func VulnerabilitiesOf(m *fleetv1.MachineVulnerabilities) *Vulnerabilities {
	return &Vulnerabilities{
		Open: m.GetOpen(), Exploited: m.GetExploited(), Known: len(m.GetAtLeast()) == 0, OpenKnown: m.GetUnknown() == "",
		Uncompared: m.GetFeed() != "" && !m.GetCompared(), Unchecked: m.GetUncheckedWithAdvisories(),
	}
}

// The kinds of Work for closed vulnerabilities. The ClosedAfter kinds count those that were closed
// late, and no kind counts those that were closed promptly. The reason is that the history keeps
// the highest count of any controller, and a new controller, which found each vulnerability later,
// would count too many as prompt.
const (
	Closed           = "closed"
	ClosedAfterDay   = "closed-after-day"
	ClosedAfterWeek  = "closed-after-week"
	ClosedAfterMonth = "closed-after-month"
	// ClosedExploited is a prefix. The CVE of a closed vulnerability that was known to be exploited
	// follows it.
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
