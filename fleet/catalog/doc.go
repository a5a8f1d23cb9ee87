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
// An entry is bounded before it is decoded, to 2 MiB and 100,000 values. Strings are cut
// at 256 bytes and lose control characters. The signed record decides whether an
// inventory is cut to a private machine's fields.
//
// Every ten seconds each controller copies what it lacks from the others, through package
// changefeed, so a new one also learns of machines that are switched off. The later inventory
// wins, events are keyed by stream and sequence number, and times are corrected by the clocks'
// difference. A former member's files go 30 days after it was last seen.
//
// A device without an agent has the same files, which its pollers' deliveries fill. How far
// a poller's lane has come is in DIR/POLLER/LANE, written after the devices' files. Its
// summary carries its record, which no member has otherwise. An inventory past the bounds is
// cut and says so, and an event that two pollers report is kept once.
//
// The devices of a device set share one file, DIR/SOURCE/devices-KIND. A delivery appends
// the whole record of each device that it changes, with one fsync, and the file is rewritten once
// half of it is outdated. Memory holds a summary of each. Reports from pollers and records from
// other controllers go through one merge, in which a removal outweighs all that is older. A
// device keeps an inventory of up to 64 KiB and its last 100 events.
//
// Members' packages are compared with the feeds of advisories when either has changed, and the
// results are kept in memory. DIR/NODE/findings has since when each finding is known, and is not copied.
//
// The node proves who delivers and who asks, and lets only controllers reach
// /peer/catalog.
package catalog
