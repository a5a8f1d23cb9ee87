// Package ticket defines the events of the help desk, computes a ticket's state from its events,
// and stores the events in files.
//
// A ticket is a set of signed events. Fold computes the same state from the same set, in whatever
// order the events arrived. Two copies of a ticket therefore merge by their union, and never
// conflict. These rules decide the state:
//
//   - A "call" is an event that calls for an answer: the opening, a reply, an alert or a reopening.
//     An answer or a closing says how many calls its author had seen. A call that nobody has seen
//     keeps the ticket open.
//   - The latest assignment counts.
//
// An event's time is the time at which a controller received it, or the earliest such time if
// several controllers did. That time is not signed, and neither is an alert's severity. A machine's
// own clock decides nothing.
//
// A Store keeps one file for each ticket, with one line for each event. In memory it has only
// summaries, and a journal of the tickets that have changed. It can erase a customer's events up to
// a given time, and judges each event by the earlier of its signed time and its received time.
//
// The package does not decide who may read or write a ticket.
package ticket
