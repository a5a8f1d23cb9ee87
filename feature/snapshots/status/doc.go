// Package status is a controller's side of backups, and says how each one stands.
//
//	documents ──> who is concerned ──> Nudge ──> the member syncs
//	reports of machines and stores ──> Rows ──> people, alerts
//	this controller's own state ──> encrypted to the admins ──> stores
//
// The store says what has arrived and what has been verified, and the machine only why its last
// attempt has failed. Every controller keeps the last report of each member on disk, so that it
// still knows of one that is gone. Nothing here needs a quorum.
package status
