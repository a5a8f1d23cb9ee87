// Package history keeps, for 13 months, the facts about each machine that a monthly report needs:
// when the machine was up, down or in maintenance, its incidents and their acknowledgements, its
// condition on each day, and how much work was done on it.
//
//	roster, alert engine ── every 10 s ──┐
//	the node's Notes ────── every hour ──┼─> DIR/2026-11-03.gz <──> other controllers
//	                                     └─> Read
//
// There is one file for each day in UTC. Times are kept to the second, so a month can begin in any
// time zone. A row belongs to a machine and to the customer that the machine had on that day. The
// row stays when the machine is revoked or moves to another customer.
//
// All data is added by one merge operation, for which order and repetition do not matter.
// Controllers therefore fill their gaps by merging each other's files. Where they disagree,
// maintenance outweighs up, and up outweighs down, since one controller may have been out of reach.
//
// A time that no span covers was not recorded by any controller. New data is saved every five
// minutes and at shutdown, so a crash leaves such a gap. A damaged file counts as missing.
package history
