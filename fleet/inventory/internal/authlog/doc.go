// Package authlog reads login attempts from the messages of sshd and PAM. It decides which attempts
// are reported as events, and which are suspicious.
//
//	journal, log file, event log ──> Attempt ──> Merger ──> Review ──> events, incidents
//	                                                         ^ │
//	                                                         History
//
// An attacker can choose the user names in these messages. So a message is recognised only by its
// beginning, and the address is read from a position that the attacker's text cannot reach. The
// user name of a failed attempt is kept only if the machine has such an account, because people
// sometimes type their password at the prompt for the name.
//
// The size of a History and the number of events per hour are bounded, whatever the log holds. The
// package reads no clock and no file.
package authlog
