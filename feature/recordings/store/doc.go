// Package store is a controller's folder of recordings, which it cannot read.
//
//	NODE/cursor     how far the device's lane has come
//	NODE/ID.chunks  the chunks, one after the other
//	NODE/ID.stored  a recordingv1.Stored, which also says how much of that file counts
//
// A recording is entered when its header arrives, or when the audit log first names it. It keeps the
// device's notes, so it stays verifiable when that log has dropped their text. When its chunks are
// deleted, the entry stays for a while and says why.
//
// Promises: what a receipt names is on disk, and a piece that arrives twice counts once. One device
// cannot displace the recordings of a device that holds less. All methods are safe for concurrent
// use.
//
// Controllers do not copy from each other: every device sends to all of them.
package store
