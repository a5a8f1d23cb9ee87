// Package inventory finds out what a machine is, and reports what changes on it.
//
//	files, programs ──> sources ──> readings ─┬─> Inventory, PackageList ──> outbox
//	                                          ├─> facts, compared ─> Events ──> outbox
//	                                          └─> Samples
//
// Each section of the inventory has a source, which is read again when one of its
// files has changed or its interval has passed. A source that fails or hangs is
// named in Inventory.Unread, gets a sample that says so, and holds up no other.
//
// Events come from comparing facts with those of the last successful reading,
// which are kept on disk. So changes made while the node was down are reported,
// while the first reading of a section and a failed one report none. A crash
// between reporting and saving repeats an event rather than losing it. If the disk
// takes no writes, the collector works from memory.
//
// Logins are events too. They come from the system's log, which is read on from a cursor
// that is kept with the facts; package authlog judges them.
//
// A private machine uses none of the sources: private.go has all that it reads.
//
// Linux is read from files and the system's own programs; apt, dnf and smartctl wait
// until the node has settled. Windows is read by interval alone, from its registry and
// libraries, since PowerShell each minute would cost more than the whole node. Only
// Defender, BitLocker and other vendors' products need WMI. macOS is read by interval too,
// from what its own programs print.
//
// Certificates are parsed with encoding/asn1, because crypto/x509 refuses serial
// numbers, curves and extensions that servers use.
//
// The package changes nothing on the machine, and uses no network, with two exceptions on
// Windows. Windows names the accounts of its domain. And every two days winget and
// Chocolatey are asked for outdated programs, for at most four minutes each; they contact
// their sources, and write their own caches and logs.
package inventory
