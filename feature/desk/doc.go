// Package desk is the help desk. Its tickets come from people at machines, from alerts and from
// technicians.
//
//	local user --> their machine signs --> outbox ---+
//	alert -------> a controller signs ---------------+--> a controller's files <--> the others'
//	technician --> their node signs -----------------+             |
//	                                                               +--> notifier --> mail, webhook
//
// Tickets stay out of Raft, so one controller is enough to read and write them. The controller that
// first receives an event checks the author's rights. Before it acknowledges the event, it passes
// the event to the other controllers that it can reach. Controllers also follow each other's
// changes through package changefeed, and copy every event that has a valid signature. Package
// ticket computes the same state from those events on every machine.
//
// The machines of technicians and of requesters verify the events that they show, so a controller
// can withhold an event but cannot forge one. They have to trust the controller for the queue, the
// times, and the sessions and jobs in a timeline.
//
// Offboarding a customer puts an erasure time into the customer's profile, which only admins can
// sign. Each controller then deletes the customer's events up to that time, and ignores them if
// they arrive again.
//
// A machine also keeps its own users' tickets, so that the users can write and read them while no
// controller is in reach. The machine reads those files, and contacts a controller, only when a
// user asks.
package desk
