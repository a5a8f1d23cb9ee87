// Package status is a controller's side of backups. It hands documents to members, derives the state
// of each plan on each machine from their reports, and backs the controller itself up.
//
//	documents ──> members that lack them ──> Nudge ──> the member syncs
//	reports of machines and stores ──> Rows ──> people, alerts
//	this controller's own state ──> encrypted to the admins ──> stores
//
// A store reports which backups have arrived and which were verified. A machine reports only why
// its last attempt has failed. Every controller keeps the last report of each member on disk, so
// that it still knows the state of a member that is offline. Nothing here needs a quorum.
//
// A row is the state of one plan on one machine. A copy is an encrypted backup of a controller's
// own state. Copies go to stores, or else to holders, which are ordinary members.
package status
