package fleet

import "time"

// A computed alert is an alert that a controller's node works out itself, because it depends on
// data that the telemetry program lacks: backup plans, inventories or advisories. The node sends
// the program a complete list for each group of alerts, and an alert that is missing from the list
// is over. Computed alerts apply in addition to any rule file. They need no readings, so they also
// work for a machine that is switched off.

// ComputedAlertsPath, followed by a group, is the URL path at which the telemetry program accepts
// (POST) and returns (GET) that group's alerts as a JSON array. Only the program's own node can
// reach it.
const ComputedAlertsPath = "/alerts/judged/"

// The groups of computed alerts.
const (
	BackupAlerts   = "backups"
	SearchAlerts   = "searches"
	SupportAlerts  = "support"
	AdvisoryAlerts = "advisories"
	RequestAlerts  = "requests"
)

// The rule names of the alerts in the groups SupportAlerts and AdvisoryAlerts.
const (
	SupportEnded           = "SupportEnded"
	VulnerabilityExploited = "VulnerabilityExploited"
	VulnerabilityFeedOld   = "VulnerabilityFeedOld"
)

// RequestWaiting is the rule name of the alerts in the group RequestAlerts.
const RequestWaiting = "RequestWaiting"

// The reasons for which a computed alert can end although its cause was not fixed.
const (
	RiskAccepted    = "risk accepted"
	NoLongerPresent = "no longer present"
)

// ComputedAlert is one entry in a group's list. It describes an active alert, unless Unknown or
// EndReason is set.
type ComputedAlert struct {
	// Rule, Node and Thing identify the alert within its group. Node is empty if the alert is not
	// about a device. Thing is the alert's subject, such as a backup plan or a feed, and may be
	// empty.
	Rule, Node, Thing string
	// Unknown means that the condition cannot be evaluated now, so the alert neither begins nor
	// ends. The fields below are then unused.
	Unknown bool `json:",omitempty"`
	// EndReason, if set, says why the alert is over although its cause was not fixed. The fields
	// below are then unused.
	EndReason string `json:",omitempty"`

	Severity string `json:",omitempty"`
	// Labels are added to the labels that every alert has.
	Labels map[string]string `json:",omitempty"`
	Value  float64           `json:",omitempty"`
	// Summary and Action are in English. Quote is text from outside warren, and is shown after the
	// summary.
	Summary, Action, Quote string `json:",omitempty"`
	// Causes lists everything that has kept the alert firing since it began, such as CVEs. Only the
	// node uses this field.
	Causes []string `json:"-"`
	// Wait is how long the condition has to hold before the alert fires.
	Wait time.Duration `json:",omitempty"`
}

// AsUnknown returns the entry which says that this alert cannot be evaluated now.
func (a ComputedAlert) AsUnknown() ComputedAlert {
	return ComputedAlert{Rule: a.Rule, Node: a.Node, Thing: a.Thing, Unknown: true}
}

// EndedAs returns the entry which says that this alert is over, for the given reason.
func (a ComputedAlert) EndedAs(reason string) ComputedAlert {
	return ComputedAlert{Rule: a.Rule, Node: a.Node, Thing: a.Thing, EndReason: reason}
}

// Severities returns the severities that the alert of a saved search can have, the most severe
// first.
func Severities() []string { return []string{"critical", "warning", "info"} }
