// Package desk is the help desk: tickets from people at machines, from alerts and from technicians.
//
//	local user --> their machine signs --> outbox ---+
//	alert -------> a controller signs ---------------+--> a controller's files <--> the others'
//	technician --> their node signs -----------------+             |
//	                                                               +--> notifier --> mail, webhook
//
// Tickets stay out of Raft, so one controller is enough to read and write them. The controller
// that first takes an event checks its author's rights, and hands it to the others that are in
// reach before it acknowledges it. Controllers also follow each other's changes through package
// changefeed, and copy whatever has a valid signature. Package ticket makes the same state of it
// everywhere.
//
// The machines of technicians and of requesters verify the events that they show, so a controller
// can withhold one but not forge it. The queue, the times, and the sessions and jobs in a
// timeline are the controller's word.
//
// Offboarding a customer puts a time into their profile, which only admins can sign. Each controller
// then deletes the customer's events up to that time, and leaves them out when they come again.
//
// A machine keeps its users' tickets too, so that they can be written and read with no controller
// in reach. It reads those files, and asks a controller, only when a user asks.
package desk
