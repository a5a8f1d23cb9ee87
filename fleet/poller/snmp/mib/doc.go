// Package mib turns what an SNMP agent answers into a reading.
//
//	Device.Begin ──> Poll.Read, for each profile ──> Poll.Finish
//
// A Device keeps what one poll needs of earlier ones: counters, and all that is read seldom.
// Read carries out the entries of a profile, and then the reader that it names. There is a
// reader for each standard MIB that needs logic. Where two profiles give the same series or
// field, the first counts, except that any of them can raise a flag such as warren_battery_bad.
//
// Only a state that is listed as healthy is healthy. Any other raises a flag, fails a component
// or is a problem, and profiles that give the same text raise one problem.
//
// A reader reports what it has got before an error, too.
package mib
