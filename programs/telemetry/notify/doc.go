// Package notify tells people when an alert fires and when it ends.
//
// Every controller evaluates the rules by itself and passes all its alerts to its
// Notifier. One controller sends: the leader, or without one the controller with
// the lowest NodeID among those that reach each other. It compares the alerts with
// a journal of what each receiver was last told, and the difference is the next
// message.
//
//	alerts ──> routes ──> journal ──> webhook, mail, chat
//	                         ^
//	                         └──> the other controllers' journals
//
// A message is written to the journal and copied to the other controllers before
// it is sent, and marked as delivered afterwards. So delivery is at least once: a
// controller that takes over repeats only what was in flight, under the same id.
// Receivers do not wait for each other, and neither do the addresses, rooms or chats
// of one receiver: a recipient who misses a message gets a queue of their own until
// they have caught up. Controllers' clocks need not agree.
//
// The help desk asks for the messages about a ticket until none is left. The journal
// says which of them were sent, and by the same election one controller sends the rest.
//
// The journal also has the outcome of the last delivery to each receiver, of each scheduled report
// and of the answers to each ticket. So any controller can say what does not arrive.
//
// The package does not decide what fires or what is silenced; package alert does.
package notify
