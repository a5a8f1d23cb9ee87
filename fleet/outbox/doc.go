// Package outbox is the durable queue from a machine to its controllers.
//
//	Put ──> lane: segment files, oldest first ──> Send, one for each controller
//
// An entry stays after it was delivered, until its lane is full. The outbox does
// not record who has what: the controller says or confirms that for every batch, so
// one that is new, was away or lost data in a crash is filled in the same way.
//
// Put returns when the entry is on disk. A record that a crash tore is dropped at
// the next start. While the disk is full or read-only, new entries are held and
// sent from memory, and written when that works again. A lossless lane refuses
// an entry instead, and also when it is full of entries that no controller has.
//
// A segment is a file of Lane.Batch and is sent as one batch, so there is no index, and one
// segment of each lane is in memory. The name of a full one summarises it, so that a start
// reads two headers of it and not the whole backlog.
//
// Sequence numbers rise within a stream, with gaps. They follow the time of day,
// so a state folder that was restored from a copy does not repeat any. Where the
// clock is behind as well, the controller's receipt shows it, and the entries put
// since the start are numbered again. Those are lost if the node restarts, or reaches a
// new controller, before it reaches one that knew it.
//
// Entries are sent with their age, not their date. Ages are measured by the time
// since boot, which nobody sets; the time of day tells only how long the machine
// was off.
package outbox
