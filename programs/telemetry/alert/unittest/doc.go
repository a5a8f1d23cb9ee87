// Package unittest runs unit tests of rules, in the format of "promtool test rules".
//
// It gives the same verdicts as promtool, so alerts behave as in Prometheus and not as on a
// controller: a test has no machines, alerts are not grouped, and an alert ends when its data
// stops. Native histograms are refused.
//
// Tests run in memory, since Prometheus' test loader links an assertion library and writes a
// database. This package's own tests compare its verdicts with those of Debian's promtool.
package unittest
