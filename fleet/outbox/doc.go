// Package outbox is the durable queue from a machine to its controllers.
//
//	Put ──> lane: segment files, oldest first ──> Send, one for each controller
//
// Each kind of entry has its own queue, called a lane. An entry stays in its lane after delivery,
// until the lane is full. The outbox does not record which controller has which entries. Instead,
// the controller states or confirms its position for every batch. A controller that is new, was
// away or lost data in a crash therefore catches up in the same way.
//
// Put returns when the entry is on disk. A record that a crash left incomplete is dropped at the
// next start. While the disk is full or read-only, new entries are kept in memory and sent from
// there, and they are written once the disk works again. A lossless lane refuses the entry instead.
// It also refuses an entry while it is full of entries that no controller has.
//
// A segment is a file of about Lane.BatchSize bytes, and is sent as one batch. The outbox therefore
// needs no index, and keeps only one segment of each lane in memory. The file name of a full
// segment contains a summary, so that Open reads only two record headers of each file and not the
// whole backlog.
//
// Sequence numbers rise within a stream, with gaps. They follow the time of day, so a state folder
// that was restored from a backup does not repeat any. If the clock is behind as well, a
// controller's receipt reveals the repetition, and the entries that were put since the start get
// new numbers. Those entries are lost if the node restarts, or reaches a new controller, before it
// reaches a controller that has its earlier entries.
//
// Entries are sent with their age, not with a date. Ages are measured by the time since boot, which
// nobody can set. The time of day is used only to work out how long the machine was off.
package outbox
