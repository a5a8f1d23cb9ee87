// Package mib turns the answers of an SNMP agent into a reading.
//
//	Device.Begin ──> Poll.Read, for each profile ──> Poll.Finish
//
// A Device keeps the state that a poll needs from earlier polls: counters, and the values that are
// seldom read. Read fetches the entries of a profile, and then runs the reader that the profile
// names. A reader is Go code for a standard MIB that needs more logic than a profile can express.
// If two profiles give the same series or field, the first one wins, except that any profile can
// raise a flag such as warren_battery_bad.
//
// A state counts as healthy only if it is listed as healthy. Any other state raises a flag, marks a
// component as failed or is reported as a problem. If several profiles report a problem with the
// same text, only one problem is raised.
//
// A reader that meets an error still reports the values that it read before the error.
package mib
