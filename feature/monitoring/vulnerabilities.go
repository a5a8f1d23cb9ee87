package monitoring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
	"warren/fleet/vulnerability"
)

// This file turns the catalogue's findings into alerts, and into notes for the monthly report.

// listAdvisoryAlerts raises one alert for each machine with an exploited vulnerability, and one for
// each outdated feed. Even an outdated feed can show that an update has closed a vulnerability, and
// the machine's alert then ends.
func (m *monitor) listAdvisoryAlerts(ctx context.Context, now time.Time, previous []fleet.ComputedAlert) ([]fleet.ComputedAlert, error) {
	roster := m.controller.Roster()
	feeds := m.catalog.Feeds()
	var exploited *fleetv1.VulnerabilityReport
	var err error
	if feeds.HasAdvisories() && feeds.KnowsExploited() {
		var nodes []string
		for _, machine := range roster.GetMachines() {
			nodes = append(nodes, machine.GetId())
		}
		exploited, err = m.catalog.ReportVulnerabilities(ctx, nodes, &fleetv1.VulnerabilityFilter{Exploited: true})
	}

	alerts := m.listFeedAlerts(now)
	cves := cvesByMachine(exploited)
	// Keep only the previous alerts about exploited vulnerabilities that have not ended.
	previous = slices.DeleteFunc(slices.Clone(previous), func(a fleet.ComputedAlert) bool { return a.Rule != fleet.VulnerabilityExploited || a.EndReason != "" })
	earlierCauses := map[string][]string{}
	for _, a := range previous {
		earlierCauses[a.Node] = a.Causes
	}

	// Raise the alerts of the machines that have exploited vulnerabilities now.
	wasChecked := map[string]bool{}
	alerting := map[string]bool{}
	for i, machine := range exploited.GetMachines() {
		id := machine.GetId()
		wasChecked[id] = machine.GetCompared()
		alerting[id] = len(cves[i]) > 0
		if alerting[id] {
			a := newExploitedAlert(machine, cves[i])
			a.Causes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(cves[i], earlierCauses[id]))))
			alerts = append(alerts, a)
		}
	}

	// Decide how the other previous alerts go on. An alert that is not listed ends as fixed.
	for _, a := range previous {
		switch {
		// The alert was raised again above, or its machine has left the roster.
		case alerting[a.Node], roster.Machine(a.Node) == nil:
		// It is not known whether the vulnerability is gone.
		case !wasChecked[a.Node] || m.catalog.MayStillBeExploited(a.Node):
			alerts = append(alerts, a.AsUnknown())
		case m.isAnyCauseAccepted(a):
			alerts = append(alerts, a.EndedAs(fleet.RiskAccepted))
		}
	}

	if err != nil {
		return alerts, fmt.Errorf("the alerts about vulnerabilities are out of date: %w", err)
	}
	return alerts, nil
}

// isAnyCauseAccepted reports whether one of the vulnerabilities that caused an alert is still on
// the machine as an accepted risk. The causes are lost at a restart; any accepted vulnerability of
// the machine then counts.
func (m *monitor) isAnyCauseAccepted(a fleet.ComputedAlert) bool {
	return slices.ContainsFunc(m.catalog.AcceptedCVEs(a.Node), func(cve string) bool { return len(a.Causes) == 0 || slices.Contains(a.Causes, cve) })
}

// cvesByMachine returns the CVEs of each machine in a report, in the order of the report's
// machines. found may be nil.
func cvesByMachine(found *fleetv1.VulnerabilityReport) [][]string {
	cves := make([][]string, len(found.GetMachines()))
	for _, finding := range found.GetFindings() {
		for _, position := range finding.GetMachines() {
			if !slices.Contains(cves[position], finding.GetCve()) {
				cves[position] = append(cves[position], finding.GetCve())
			}
		}
	}
	return cves
}

func newExploitedAlert(machine *fleetv1.MachineVulnerabilities, cves []string) fleet.ComputedAlert {
	subject := "a vulnerability that is"
	if len(cves) > 1 {
		subject = fmt.Sprintf("%d vulnerabilities that are", len(cves))
	}

	const maxNamed = 3
	quote := strings.Join(cves[:min(len(cves), maxNamed)], ", ")
	if len(cves) > maxNamed {
		quote += ", …"
	}
	return fleet.ComputedAlert{
		Rule: fleet.VulnerabilityExploited, Node: machine.GetId(), Severity: "critical", Value: float64(len(cves)), Quote: quote,
		Summary: fmt.Sprintf("%s has %s known to be exploited", machine.GetDevice(), subject),
		Action:  fmt.Sprintf("Install the fix: warren patches apply %s --exploited", machine.GetDevice()),
	}
}

// listFeedAlerts raises an alert for each outdated feed. It leaves out the feeds that no machine
// needs, and EPSS, whose scores are used only for sorting.
func (m *monitor) listFeedAlerts(now time.Time) (alerts []fleet.ComputedAlert) {
	stale := slices.DeleteFunc(m.feeds.Status(now), func(f *fleetv1.Feed) bool { return !f.GetStale() })
	if len(stale) == 0 {
		return nil
	}

	// KEV is the feed that lists the vulnerabilities that are known to be exploited.
	needed := append(m.catalog.FeedsInUse(), vulnerability.KEV)
	for _, f := range stale {
		if !slices.Contains(needed, f.GetName()) {
			continue
		}
		alerts = append(alerts, fleet.ComputedAlert{
			Rule: fleet.VulnerabilityFeedOld, Thing: f.GetName(), Severity: "warning", Labels: map[string]string{"feed": f.GetName()}, Quote: f.GetError(),
			Summary: fmt.Sprintf("The feed %s is old or missing, so new vulnerabilities go unnoticed", f.GetName()),
			Action:  "Fetch or import it again. To see its age and why fetching fails: warren patches feeds",
		})
	}
	return alerts
}

// addVulnerabilityNotes adds to the notes of some machines how many vulnerabilities are open, and
// which were closed at or after since. It adds nothing if the mesh has no feeds of advisories.
func (m *monitor) addVulnerabilityNotes(ctx context.Context, notes report.Notes, nodes []string, since time.Time) error {
	if !m.catalog.Feeds().HasAdvisories() {
		return nil
	}

	found, err := m.catalog.ReportVulnerabilities(ctx, nodes, &fleetv1.VulnerabilityFilter{CountsOnly: true})
	if err != nil {
		return err
	}
	for _, machine := range found.GetMachines() {
		id := machine.GetId()
		if c := notes.Conditions[id]; c != nil {
			c.Vulnerabilities = report.VulnerabilitiesOf(machine)
			c.AcceptedRisks = uint32(len(m.catalog.AcceptedCVEs(id)))
		}

		history, err := m.catalog.ClosedFindings(id)
		if err != nil {
			return err
		}
		for _, closed := range history {
			if closed.GetTime() >= since.UnixMilli() {
				notes.Work[id] = append(notes.Work[id], report.ClosedWork(closed)...)
			}
		}
	}
	return nil
}
