// Package unittest runs unit tests of rules, in the format of "promtool test rules".
//
// It gives promtool's verdicts, so alerts follow Prometheus here: a test has no
// machines, and nothing is grouped or kept for want of a fresh reading. Native
// histograms are refused.
//
// Tests run in memory, since Prometheus' test loader links an assertion library and
// writes a database. Debian's promtool checks that the verdicts agree.
package unittest
