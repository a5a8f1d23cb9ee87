package patch

import (
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/vulnerability"
)

// MissedFix is a published fix that a job has not installed.
type MissedFix struct {
	CVE string
	// Fixed is the first version without the vulnerability.
	Fixed   string
	Devices []string
}

// MissedFixes compares the results of PlanFix's jobs with the report from which they were planned,
// and returns the fixes that were not installed. That can happen because a job succeeds once its
// packages are up to date, even if the machine's repositories do not offer the fix yet. Only
// machines on which the job has succeeded are checked.
func MissedFixes(report *fleetv1.VulnerabilityReport, results []*jobv1.Result) (missed []MissedFix) {
	// done maps a node's ID to its successful result.
	done := map[string]*jobv1.Result{}
	for _, r := range results {
		if r.GetState() == jobv1.State_STATE_DONE {
			done[r.GetNode()] = r
		}
	}

	for _, finding := range report.GetFindings() {
		isPlanned := len(finding.GetUpdates()) > 0 || finding.GetSource() == vulnerability.WindowsSource
		if finding.GetState() != vulnerability.Fixable || !isPlanned {
			continue
		}

		var devices []string
		for _, position := range finding.GetMachines() {
			m := report.GetMachines()[position]
			fixesFinding := func(c *jobv1.Change) bool { return mayFix(c, finding, m.GetFeed()) }
			if r := done[m.GetId()]; r != nil && !slices.ContainsFunc(r.GetChanges(), fixesFinding) {
				devices = append(devices, m.GetDevice())
			}
		}
		if len(devices) > 0 {
			missed = append(missed, MissedFix{CVE: finding.GetCve(), Fixed: finding.GetFixed(), Devices: devices})
		}
	}
	return missed
}

// mayFix reports false only if a change is known not to fix a finding. A finding gives the versions
// of a source package. A few binary packages, and the updates of Windows, are numbered differently,
// so their versions cannot be compared, and any change to them counts as a fix.
func mayFix(c *jobv1.Change, finding *fleetv1.VulnerabilityFinding, feed string) bool {
	if finding.GetSource() == vulnerability.WindowsSource {
		return true
	}
	if !slices.Contains(finding.GetUpdates(), c.GetSubject()) {
		return false
	}

	// The change counts as a fix if its versions cannot be compared with the finding's, if it
	// removed the package, or if it installed a version that has the fix.
	isNumberedAsSource := slices.Contains(splitVersions(c.GetBefore()), finding.GetInstalled()) || strings.HasPrefix(c.GetSubject(), "linux-image-")
	hasFix := func(version string) bool { return vulnerability.HasFix(feed, version, finding.GetFixed()) }
	return !isNumberedAsSource || c.GetAfter() == "" || slices.ContainsFunc(splitVersions(c.GetAfter()), hasFix)
}
