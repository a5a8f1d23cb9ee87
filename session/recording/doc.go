// Package recording is the format of recorded sessions.
//
//	kind --Add--> Writer --header, chunks--> outbox --> controllers
//	                 `--Mark--> audit log
//	controllers --chunks--> Cipher.Open --events--> a player, Cast or Search
//
// A recording is a header, which the device signs, and a list of chunks. The header holds the
// recording's own key, encrypted to each admin's machine, and that key's hash.
//
// A chunk holds the events of at most one second. All numbers are big-endian:
//
//	first event's time 8 · last event's time 8 · flags 1 · size 4 · SHA-256 of the body 32 · body
//
// The fields before the body are the chunk's Descriptor. Times are milliseconds from the
// recording's start, and flag 1 marks a seek point. The body is the events, compressed with zstd
// and encrypted with AES-256-GCM. The nonce is the chunk's index, and times and flags are
// additional data. An event is its time as a varint, its session.EventKind, its length as a varint,
// and its data.
//
// A hash chain begins with the header's hash and takes in each descriptor. A Mark puts the chain's
// length and head into the audit log. So a reader can check the list of descriptors against that
// log, and then any one chunk against its descriptor, without reading the others.
//
// Guarantees: without the key nobody can read, alter or reorder chunks. Once a Mark confirms a
// chunk, not even a holder of the key can alter or remove it unnoticed. Times and sizes of chunks
// are not secret.
//
// The package neither stores nor sends recordings; feature/recordings does.
package recording
