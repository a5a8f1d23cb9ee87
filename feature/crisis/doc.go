// Package crisis lets an admin declare a crisis, during which only essential jobs are rolled out,
// and lists the crises in force.
//
//	admin ── Change ──> a signed document that expires ──> each controller's roster
//	                              │                          │            │
//	              List <──────────┘               jobs are held back   the help desk
//
// There is at most one crisis document for all customers together, and one for each customer. A
// document holds the reason, the end time, and the essential jobs with their deadlines. The leader
// holds back all other roll-outs (fleet/job/dispatch), so the managed machines know nothing of a
// crisis.
//
// The feature runs no background work. It remembers the latest list of crises, and shows that list
// when no controller answers.
package crisis
