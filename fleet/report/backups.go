package report

import (
	"fmt"
	"time"

	"warren/fleet"
)

// The alerts about backup plans, which no rule file has or replaces.
const (
	BackupFailed     = "BackupFailed"
	BackupOverdue    = "BackupOverdue"
	BackupNever      = "BackupNever"
	BackupPartial    = "BackupPartial"
	BackupShrunk     = "BackupShrunk"
	BackupUnverified = "BackupUnverified"
)

// BackupRules lists their names.
func BackupRules() []string {
	return []string{BackupFailed, BackupOverdue, BackupNever, BackupPartial, BackupShrunk, BackupUnverified}
}

// JudgedRules lists the names of all judged alerts but those of saved searches.
func JudgedRules() []string {
	return append(BackupRules(), fleet.SupportEnded, fleet.VulnerabilityExploited, fleet.VulnerabilityFeedOld, fleet.RequestWaiting)
}

// UnverifiedFor gives a store the time to verify a first backup that has come late.
const UnverifiedFor = time.Hour

// BackupAlert is an alert that holds for one plan on one machine.
type BackupAlert struct {
	Node, Plan, Rule string
	// Reason is foreign text, and may be empty.
	Reason string
	// Unknown tells that the alert neither begins nor ends now. Without a Rule, that goes for all.
	Unknown bool
	// Accepted tells that the alert is over because somebody has accepted its cause.
	Accepted bool
}

// Judged returns the alerts that a stands for. device is the name of its machine.
func (a BackupAlert) Judged(device string) []fleet.JudgedAlert {
	if a.Rule == "" {
		var all []fleet.JudgedAlert
		for _, rule := range BackupRules() {
			all = append(all, fleet.JudgedAlert{Rule: rule, Node: a.Node, Thing: a.Plan, Unknown: true})
		}
		return all
	}

	what, action := backupWords(a.Rule)
	judged := fleet.JudgedAlert{
		Rule: a.Rule, Node: a.Node, Thing: a.Plan, Unknown: a.Unknown, Severity: "warning", Labels: map[string]string{"plan": a.Plan},
		Summary: fmt.Sprintf("The backup %s of %s %s", a.Plan, device, what), Action: fmt.Sprintf(action, device), Quote: a.Reason,
	}
	if a.Accepted {
		judged = judged.EndedAs(fleet.RiskAccepted)
	}
	if a.Rule == BackupUnverified {
		judged.Wait = UnverifiedFor
	}
	return []fleet.JudgedAlert{judged}
}

// backupWords returns the end of an alert's summary, and its action with %s for the machine's name.
func backupWords(rule string) (what, action string) {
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

// Backup is how one plan stood on a machine. It is part of the history's files.
type Backup struct {
	Plan string `json:"plan"`
	// State is as in "warren snapshots", or empty where it was not known.
	State string `json:"state,omitempty"`
	// Last is when the last backup arrived, and Verified when a restore last passed; 0 is never.
	Last     int64 `json:"last,omitempty"`
	Verified int64 `json:"verified,omitempty"`
	// Alerts are the names of those that held, also if they were switched off.
	Alerts []string `json:"alerts,omitempty"`
}
