package report

// BackupAlertsPath is where the telemetry program takes all BackupAlerts, as a JSON array. Only
// its own node can reach it.
const BackupAlertsPath = "/alerts/backups"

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

// BackupAlert is an alert that holds for one plan on one machine.
type BackupAlert struct {
	Node, Plan, Rule string
	// Reason is foreign text, and may be empty.
	Reason string `json:",omitempty"`
	// Unknown tells that the alert neither begins nor ends now. Without a Rule, that goes for all.
	Unknown bool `json:",omitempty"`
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
