package report

import (
	"fmt"
	"time"

	"warren/fleet"
)

// The names of the alerts about backup plans. No rule file defines them or can replace them.
const (
	BackupFailed     = "BackupFailed"
	BackupOverdue    = "BackupOverdue"
	BackupNever      = "BackupNever"
	BackupPartial    = "BackupPartial"
	BackupShrunk     = "BackupShrunk"
	BackupUnverified = "BackupUnverified"
)

// BackupRules returns the names of the alerts about backup plans.
func BackupRules() []string {
	return []string{BackupFailed, BackupOverdue, BackupNever, BackupPartial, BackupShrunk, BackupUnverified}
}

// ComputedRules returns the names of all computed alerts except those of saved searches.
func ComputedRules() []string {
	return append(BackupRules(), fleet.SupportEnded, fleet.VulnerabilityExploited, fleet.VulnerabilityFeedOld, fleet.RequestWaiting)
}

// UnverifiedWait is how long a BackupUnverified alert waits before it fires. The wait gives a store
// time to verify a first backup that has arrived late.
const UnverifiedWait = time.Hour

// BackupAlert is an alert that holds for one plan on one machine.
type BackupAlert struct {
	Node, Plan, Rule string
	// Reason is untrusted text, and may be empty.
	Reason string
	// Unknown is true if the alert must neither begin nor end now. If Rule is empty, the same goes
	// for all alerts about the plan.
	Unknown bool
	// Accepted is true if the alert has ended because somebody has accepted its cause.
	Accepted bool
}

// ComputedAlerts converts a to computed alerts: one, or one for each backup rule if a.Rule is
// empty. device is the name of a's machine.
func (a BackupAlert) ComputedAlerts(device string) []fleet.ComputedAlert {
	if a.Rule == "" {
		var all []fleet.ComputedAlert
		for _, rule := range BackupRules() {
			all = append(all, fleet.ComputedAlert{Rule: rule, Node: a.Node, Thing: a.Plan, Unknown: true})
		}
		return all
	}

	problem, action := backupAlertTexts(a.Rule)
	alert := fleet.ComputedAlert{
		Rule: a.Rule, Node: a.Node, Thing: a.Plan, Unknown: a.Unknown, Severity: "warning", Labels: map[string]string{"plan": a.Plan},
		Summary: fmt.Sprintf("The backup %s of %s %s", a.Plan, device, problem), Action: fmt.Sprintf(action, device), Quote: a.Reason,
	}
	if a.Accepted {
		alert = alert.EndedAs(fleet.RiskAccepted)
	}
	if a.Rule == BackupUnverified {
		alert.Wait = UnverifiedWait
	}
	return []fleet.ComputedAlert{alert}
}

// backupAlertTexts returns the end of an alert's summary, and the recommended action. The action is
// a format string that takes the machine's name.
func backupAlertTexts(rule string) (problem, action string) {
	switch rule {
	case BackupFailed:
		return "has failed", "Remove the cause, and then run: warren snapshots take %s"
	case BackupOverdue:
		return "is overdue", "Check that the machine and its store are switched on, and then run: warren snapshots take %s"
	case BackupNever:
		return "has never been made", "Check that the machine is switched on and up to date, and then run: warren snapshots take %s"
	case BackupPartial:
		return "is incomplete", "Make what is missing readable or take it out of the plan, and then run: warren snapshots take %s"
	case BackupShrunk:
		return "is suddenly less than half its size", "Find out whether data was lost: warren snapshots files %[1]s --times. If none was, run: warren snapshots accept %[1]s"
	}
	return "has not been verified for too long", "Check its store, and then run: warren snapshots verify %s"
}

// Backup is the state of one backup plan on a machine. It is stored in the history's files.
type Backup struct {
	Plan string `json:"plan"`
	// State is the state that "warren snapshots" shows, or "" if it was not known.
	State string `json:"state,omitempty"`
	// Last is when the last backup arrived, and Verified is when a test restore last passed. Both
	// are in Unix seconds, and 0 means never.
	Last     int64 `json:"last,omitempty"`
	Verified int64 `json:"verified,omitempty"`
	// Alerts are the names of the alerts whose conditions held, including alerts that were switched
	// off.
	Alerts []string `json:"alerts,omitempty"`
}
