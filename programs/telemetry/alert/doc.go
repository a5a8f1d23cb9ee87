// Package alert evaluates the rules in force on one controller and keeps the state
// of their alerts.
//
//	roster ──> rules, silences, presence ─┐
//	series ──> one goroutine per group ───┴─> state ──> Config.Notify, AlertService
//	                                            └─────> state.json
//
// Controllers do not replicate alerts. They arrive at the same alerts because they hold the same
// series, evaluate at the same clock times, and derive an alert's ID only from its rule, its
// machine and its thing. A thing is the part of a machine that an alert is about, such as a mount,
// a certificate or a service. A controller that sees an alert late asks the others when the alert
// began.
//
// The engine differs from Prometheus where it knows more about machines. Missing readings resolve
// no alert. Machines that go down together are one alert. A controller that loses contact with all
// machines, or is overloaded, raises an alert about itself (self_alerts.go). The alert of a default
// rule ends only when a newer reading covers the same thing, or shows that the thing has been
// removed (evidence.go). A rule that fails keeps its alerts as they are, and is listed by
// Engine.Problems.
//
// For a device without an agent, a successful poll takes the place of a reading (polled.go). A dead
// switch and the devices behind it are one alert, and so is a site where everything is down
// (topology.go). Devices that have lost their pollers are also one alert (unpolled.go).
//
// Some alerts have no rule. The register's deadlines raise alerts, and its critical components make
// their devices' alerts more severe (register.go). The node decides the alerts about backups, saved
// searches, ends of support and vulnerabilities, and sends them to the engine (computed_alerts.go).
//
// People can adjust a rule's threshold or switch the rule off. These adjustments apply on top of
// the rules in force (threshold.go).
//
// Each group of rules has its own goroutine, so the slow hourly baselines never delay the alert for
// a dead machine. Default rules read at most an hour of raw samples for each selector, and take
// longer history from series that are recorded hourly. The engine looks up readings only for
// machines that have an alert.
//
// This package sends no notifications: that is the work of package notify.
package alert
