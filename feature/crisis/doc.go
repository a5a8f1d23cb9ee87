// Package crisis declares crises, and tells people of them.
//
//	admin ── Change ──> a signed document that expires ──> each controller's roster
//	                              │                          │            │
//	              List <──────────┘               jobs are held back   the desk
//
// There is one document for everybody and one for each customer. It has the reason, the
// end, and the essential jobs with their deadlines. The leader holds back all other
// roll-outs (fleet/job/dispatch); machines know nothing of a crisis.
//
// The feature runs nothing. It remembers the last list, for when no controller answers.
package crisis
