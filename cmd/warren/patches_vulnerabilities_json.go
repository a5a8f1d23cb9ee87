package main

import (
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
)

type vulnerabilitiesJSON struct {
	Machines []machineVulnerabilitiesJSON `json:"machines"`
	Findings []vulnerabilityFindingJSON   `json:"findings"`
	Feeds    []feedJSON                   `json:"feeds"`
	// NoAccess counts the machines that were left out because you may not read them.
	NoAccess uint32 `json:"no_access"`
	// Undecided counts the machines that were left out because a field of the search is unknown for them.
	Undecided uint32 `json:"undecided"`
	// NotChecked names the kinds of software that are never checked, such as `containers` and `firmware`.
	NotChecked []string `json:"not_checked"`
}

// machineVulnerabilitiesJSON has null for what is unknown.
type machineVulnerabilitiesJSON struct {
	Device   string `json:"device"`
	ID       string `json:"id"`
	Customer string `json:"customer"`
	// Unknown says why a count is null or may be too low.
	Unknown           string   `json:"unknown"`
	Fixable           *uint32  `json:"fixable"`
	Exploited         *uint32  `json:"exploited"`
	UncheckedPackages []string `json:"unchecked_packages"`
	// Support is `supported`, `ending`, `ended` or `unknown`.
	Support string `json:"support"`
	// SupportEnds is a date, such as `2028-06-30`.
	SupportEnds *string `json:"support_ends"`
	Open        *uint32 `json:"open"`
	System      string  `json:"system"`
	// AtLeast names the counts that may be too low: any of `exploited`, `fixable` and `open`.
	AtLeast []string `json:"at_least"`
}

// vulnerabilityFindingJSON has null for what is unknown, and for the fixed version where there is none.
type vulnerabilityFindingJSON struct {
	CVE        string   `json:"cve"`
	Advisories []string `json:"advisories"`
	Source     string   `json:"source"`
	Packages   []string `json:"packages"`
	Installed  string   `json:"installed"`
	// Fixed is the version that has the fix, and null where there is none.
	Fixed *string `json:"fixed"`
	// State is one of [the states of a finding](vulnerabilities.md#findings).
	State string `json:"state"`
	// Urgency is `critical`, `high`, `medium`, `low` or null.
	Urgency   *string  `json:"urgency"`
	Exploited *bool    `json:"exploited"`
	EPSS      *float64 `json:"epss"`
	Devices   []string `json:"devices"`
	// Accepted is there only for a finding whose [risk is accepted](vulnerabilities.md#accept-a-risk).
	Accepted *acceptanceJSON `json:"accepted,omitempty"`
}

type acceptanceJSON struct {
	Until  string `json:"until"`
	Reason string `json:"reason"`
	By     string `json:"by"`
}

func vulnerabilitiesOf(found *jobv1.KnownVulnerabilities) vulnerabilitiesJSON {
	report := found.GetReport()
	out := vulnerabilitiesJSON{
		Machines: []machineVulnerabilitiesJSON{}, Findings: []vulnerabilityFindingJSON{}, Feeds: nonNil(mapped(report.GetFeeds(), feedOf)),
		NoAccess: found.GetNoAccess(), Undecided: found.GetUndecided(), NotChecked: []string{"containers", "firmware", "Windows programs", "snaps", "Flatpaks"},
	}

	for _, m := range report.GetMachines() {
		out.Machines = append(out.Machines, machineVulnerabilitiesJSON{
			Device: m.GetDevice(), ID: m.GetId(), Customer: m.GetCustomer(), Unknown: m.GetUnknown(), Fixable: m.Fixable, Exploited: m.Exploited,
			UncheckedPackages: nonNil(m.GetUncheckedPackages()), Support: m.GetSupport(), SupportEnds: textOrNull(utcDate(m.GetSupportEnds())),
			Open: m.Open, System: m.GetSystem(), AtLeast: nonNil(m.GetAtLeast()),
		})
	}

	for _, f := range report.GetFindings() {
		finding := vulnerabilityFindingJSON{
			CVE: f.GetCve(), Advisories: nonNil(f.GetAdvisories()), Source: f.GetSource(), Packages: nonNil(f.GetPackages()), Installed: f.GetInstalled(),
			Fixed: textOrNull(f.GetFixed()), State: f.GetState(), Urgency: textOrNull(f.GetUrgency()), Exploited: f.Exploited, EPSS: f.Epss,
			Devices: ofMachines(report, f, (*fleetv1.MachineVulnerabilities).GetDevice),
		}
		if f.GetAcceptedUntil() != 0 {
			finding.Accepted = &acceptanceJSON{Until: stamp(millis(f.GetAcceptedUntil())), Reason: f.GetAcceptedReason(), By: f.GetAcceptedBy()}
		}
		out.Findings = append(out.Findings, finding)
	}
	return out
}

// textOrNull turns empty text into JSON's null.
func textOrNull(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
