// Package store keeps a controller's recordings in a folder. The recordings are encrypted, so the
// store cannot read their content. Each device has these files:
//
//	NODE/cursor     the last entry of the device's outbox lane that has been stored
//	NODE/ID.chunks  the chunks of one recording, one after the other
//	NODE/ID.stored  its entry: a recordingv1.Stored, which says how much of ID.chunks is valid
//
// A recording gets its entry when its header arrives, or when the audit log first names it. The
// entry keeps the device's signed notes, so the recording stays verifiable after the audit log has
// dropped their text. When the chunks are deleted, the entry stays for a while and says why.
//
// The store promises that everything a receipt acknowledges is on disk, and that a piece that
// arrives twice is stored once. A device cannot displace the recordings of a device that uses less
// space. All methods are safe for concurrent use.
//
// Controllers do not copy from each other: every device sends to all of them.
package store
