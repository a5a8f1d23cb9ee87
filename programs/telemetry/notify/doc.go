// Package notify tells people when an alert fires and when it ends.
//
// Every controller evaluates the rules by itself and passes all its alerts to its Notifier. Only
// one controller sends: the leader or, if there is none, the controller with the lowest NodeID
// among those that reach each other. The sending controller compares the alerts with a journal of
// what each receiver was last told. The difference is the next message.
//
//	alerts ──> routes ──> journal ──> webhook, mail, chat
//	                         ^
//	                         └──> the other controllers' journals
//
// A message is written to the journal and copied to the other controllers before it is sent, and
// is marked as delivered afterwards. Delivery is therefore at least once: a controller that takes
// over repeats only the messages that were in flight, under the same IDs. Controllers' clocks need
// not agree.
//
// A failing receiver does not delay the others. The same holds for the recipients of one receiver,
// which are its addresses, rooms or chats: a recipient who misses a message gets a separate queue
// until they have caught up.
//
// The package also sends messages about tickets. The help desk repeats its request for a ticket
// until all the messages are sent. The journal records which of them have gone out, and the sending
// controller sends the rest.
//
// The journal also holds the outcome of the last delivery to each receiver, of each scheduled
// report, and of the answers to each ticket. Any controller can therefore list the failures.
//
// The package does not decide which alerts fire or are silenced; package alert does.
package notify
