// Package ticket has the events of the help desk, what follows from them, and their files.
//
// A ticket is a set of signed events. Fold gives the same state for the same set, in whatever
// order it arrived, so two copies merge by their union and never conflict:
//
//   - Some events call for an answer: the opening, a reply, an alert, a reopening. An answer and a
//     closing say how many calls their author has seen. A call that nobody has seen keeps the
//     ticket open.
//   - The latest assignment counts.
//
// Times are those at which a controller took an event, the earliest where several did. They are
// not signed, and neither is an alert's severity. A machine's own clock decides nothing.
//
// A Store keeps one file for each ticket, with one line for each event. In memory it has only
// summaries, and a journal of the tickets that have changed. It erases a customer's events up to a
// time, by the earlier of their signed time and the controller's.
//
// The package does not decide who may read or write a ticket.
package ticket
