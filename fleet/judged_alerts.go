package fleet

import "time"

// A judged alert is one that a controller's node works out itself, because it needs what the
// telemetry program lacks: backup plans, inventories or advisories. The node sends the program a
// complete list for each group, and an alert that is missing from the list is over. Judged alerts
// hold beside any rule file, and need no reading of a machine that is switched off.

// JudgedAlertsPath, followed by a group, is where the telemetry program takes (POST) and gives (GET)
// that group's alerts as a JSON array. Only its own node can reach it.
const JudgedAlertsPath = "/alerts/judged/"

// The groups of judged alerts.
const (
	BackupAlerts   = "backups"
	SearchAlerts   = "searches"
	SupportAlerts  = "support"
	AdvisoryAlerts = "advisories"
	RequestAlerts  = "requests"
)

// The alerts of the groups SupportAlerts and AdvisoryAlerts.
const (
	SupportEnded           = "SupportEnded"
	VulnerabilityExploited = "VulnerabilityExploited"
	VulnerabilityFeedOld   = "VulnerabilityFeedOld"
)

// RequestWaiting is the alert of the group RequestAlerts.
const RequestWaiting = "RequestWaiting"

// The reasons for which a judged alert ends without a cure.
const (
	RiskAccepted    = "risk accepted"
	NoLongerPresent = "no longer present"
)

// JudgedAlert is an alert that holds, that cannot be judged, or that has ended without a cure.
type JudgedAlert struct {
	// Rule, Node and Thing identify it within its group. Node is empty for an alert about no device.
	Rule, Node, Thing string
	// Unknown says that the alert neither begins nor ends now. The fields below are then unused.
	Unknown bool `json:",omitempty"`
	// EndReason says that the alert is over although its cause was not cured, and why. The fields below
	// are then unused.
	EndReason string `json:",omitempty"`

	Severity string `json:",omitempty"`
	// Labels are added to those that every alert has.
	Labels map[string]string `json:",omitempty"`
	Value  float64           `json:",omitempty"`
	// Summary and Action are in English. Quote is foreign text, which follows the summary.
	Summary, Action, Quote string `json:",omitempty"`
	// Causes is for the node, which notes there what has kept the alert firing since it began.
	Causes []string `json:"-"`
	// Wait is how long it has to hold before it fires.
	Wait time.Duration `json:",omitempty"`
}

// AsUnknown returns the same alert as one that cannot be judged.
func (a JudgedAlert) AsUnknown() JudgedAlert {
	return JudgedAlert{Rule: a.Rule, Node: a.Node, Thing: a.Thing, Unknown: true}
}

// EndedAs returns the same alert as one that is over for a reason.
func (a JudgedAlert) EndedAs(reason string) JudgedAlert {
	return JudgedAlert{Rule: a.Rule, Node: a.Node, Thing: a.Thing, EndReason: reason}
}

// Severities lists those that a saved search can alert with, the most severe first.
func Severities() []string { return []string{"critical", "warning", "info"} }
