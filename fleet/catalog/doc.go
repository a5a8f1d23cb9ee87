// Package catalog keeps, on a controller, every machine's inventory and events.
//
//	devices ── Deliver ──> DIR/NODE/{inventory,packages,events} <──> other controllers
//	                       summaries, in memory ── CatalogService ──> technicians
//
// An entry is on disk before its receipt is given, counts once, and is dated by its
// age on this controller's clock. One that is malformed or too large is
// acknowledged and dropped, so that it cannot block its lane. Where the disk is full
// deliveries are refused, and devices keep them. The latest readings and the time a
// machine was last seen are saved only every few minutes.
//
// Each controller asks the others what they hold and copies what it lacks, so a new
// one also learns of machines that are switched off.
//
// The node proves who delivers and who asks, and lets only controllers reach
// /peer/catalog.
package catalog
