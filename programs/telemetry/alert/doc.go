// Package alert evaluates the rules in force on one controller and keeps the state
// of their alerts.
//
//	roster ──> rules, silences, presence ─┐
//	series ──> one goroutine per group ───┴─> state ──> Config.Notify, AlertService
//	                                            └─────> state.json
//
// Controllers do not copy alerts. They arrive at the same ones because they
// hold the same series, evaluate at the same clock times, and derive an alert's id
// from its rule, machine and thing alone. One that sees an alert late asks the
// others when it began.
//
// It differs from Prometheus where it knows more about machines: missing readings
// resolve nothing, machines that go down together are one alert, and a controller
// that loses everybody or is overloaded reports itself (own.go). The alert of a
// default rule ends only when its very thing was read, or has been removed
// (evidence.go). A rule that fails keeps its alerts as they are and is listed by
// Engine.Problems.
//
// For a device without an agent, a good poll takes the place of a reading (polled.go). A dead
// switch with what is behind it, and a site where everything is down, are one alert each
// (topology.go), and so are the devices that have lost their pollers (unpolled.go).
//
// The register's deadlines raise alerts without a rule, and its critical components make their
// devices' alerts more severe (register.go). The node judges the alerts about backups,
// saved searches, ends of support and vulnerabilities (judged.go).
//
// People's thresholds, and rules that they have switched off, apply on top of the rules in force
// (threshold.go).
//
// Each group has a goroutine, so hourly baselines never delay the alert for a dead
// machine. Default rules read at most an hour of raw samples for each selector, and
// longer history from hourly recorded series. Readings are looked up only for machines
// that have an alert.
//
// It tells nobody: that is the work of package notify.
package alert
