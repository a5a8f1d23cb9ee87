// Package catalog stores every machine's inventory and events on a controller.
//
//	devices ── Deliver ──> DIR/NODE/{inventory,packages,events} <──> other controllers
//	                       summaries, in memory ── CatalogService ──> technicians
//
// A machine reports in lanes (see fleet.Lane), and each lane has one file. The file includes a
// mark: the stream and sequence number of the last entry that was stored.
//
// An entry is on disk before the sender gets its receipt, and is stored only once. Its time is this
// controller's clock minus the age that the sender states. A malformed or oversized entry is
// acknowledged and dropped, so that it cannot block its lane. If the disk is full, deliveries are
// refused and the devices keep them. The latest readings and the time at which a machine was last
// seen are saved only every few minutes.
//
// Before an entry is decoded, it is checked against the limits of 2 MiB and 100,000 values. Strings
// are cut at 256 bytes and lose their control characters. If a machine's signed record says that it
// is private, its inventory is cut down to the fields that a private machine may share.
//
// Every ten seconds each controller copies the data that it lacks from the others, through package
// changefeed. A new controller thus also learns of machines that are switched off. The later
// inventory wins, events are keyed by stream and sequence number, and times are corrected by the
// difference between the clocks. A former member's files are deleted 30 days after it was last
// seen.
//
// A device without an agent has the same files, which are filled by its pollers' deliveries. The
// mark of a poller's lane is in DIR/POLLER/LANE, and is written after the devices' files. Unlike a
// member's summary, the summary of such a device includes the device's record. A polled inventory
// that exceeds the limits is truncated, with a note that says so. An event that two pollers report
// is stored once.
//
// The devices of a device set (the sensors or virtual machines behind one broker or account) share
// one file, DIR/SOURCE/devices-KIND. A delivery appends the whole record of each device that it
// changes, with one fsync. The file is rewritten once half of it is outdated. Memory holds a
// summary of each device. Reports from pollers and records from other controllers go through the
// same merge, in which a removal overrides all older data. Each device keeps an inventory of up to
// 64 KiB and its last 100 events.
//
// Members' packages are compared with the feeds of security advisories whenever either has changed,
// and the results are kept in memory. DIR/NODE/findings records when each vulnerability was first
// found. That file is not copied between controllers.
//
// This package authenticates nobody. The node identifies each sender and caller, and lets only
// controllers reach /peer/catalog.
package catalog
