// Package authlog reads attempts to log in from the messages of sshd and PAM, and decides
// which of them are events and which are suspicious.
//
//	journal, log file, event log ──> Attempt ──> Merger ──> Review ──> events, incidents
//	                                                         ^ │
//	                                                         History
//
// Strangers choose the user names in these messages. So a message is recognised only by its
// beginning, and the address is read from the end at which the stranger's text cannot stand.
// The name of a failed attempt is kept only if the machine has such an account, because people
// type their passwords there.
//
// A History and the events of an hour are bounded, whatever the log holds. The package reads
// no clock and no file.
package authlog
