// Package catchup gives a controller that was restored or rolled back the part of the trust log
// that it has lost. Every member holds that part, which is called its tail here.
//
//	Follow, gossip ── Hear ──> ask through the tunnel ──┐
//	                                                    ├─> verify ─> compare ─> Store.Replace
//	member, or a machine that joined since ── Offer ────┘
//
// A controller cannot know that its disk was rolled back, so it asks at every start. Its first own
// entry would fork the log, so Hold keeps changes back until members have answered, and for a
// minute at most. After an admin's restore or recovery it keeps them back until most members have
// answered, however long that takes, or until GiveUp. A tail that turns up later is still taken if
// it continues the log.
//
// The tails carry people's signatures, so neither the controller nor a member gains any authority.
// But an admin who was revoked after the backup can sign a tail that verifies. Therefore several
// members are asked before any tail is adopted, and if they disagree an admin has to choose.
//
// Secrets and rows come back through feature/register, once this package has begun a new
// document.Epoch. Nothing brings back what only controllers keep: other documents, jobs, invites and
// the audit log's records of sessions.
package catchup
