// Package mib turns what an SNMP agent answers into a reading.
//
//	Device.Begin ──> Poll.Read, for each profile ──> Poll.Finish
//
// A Device keeps what a poll needs from earlier polls: counters, and everything that is read
// seldom. Read fetches the entries of a profile, and then runs the reader that the profile names.
// There is a reader for each standard MIB that needs logic. Where two profiles give the same series
// or field, the first counts, except that any profile can raise a flag such as warren_battery_bad.
//
// Only a state that is listed as healthy is healthy. Any other state raises a flag, fails a
// component or is a problem. Profiles that give the same text raise one problem together.
//
// A reader that meets an error still reports what it has read before.
package mib
