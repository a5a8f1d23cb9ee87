// Package inventory collects a machine's hardware, software and security settings, and reports
// changes to them.
//
//	files, programs ──> sources ──> readings ─┬─> Inventory, PackageList ──> outbox
//	                                          ├─> facts, compared ─> Events ──> outbox
//	                                          └─> Samples
//
// Each section of the inventory has a source, which is read again when one of its files has changed
// or its interval has passed. A source that fails or hangs is listed in Inventory.Unread and gets a
// sample that says so. It does not hold up the other sources.
//
// A reading also yields facts, such as the set of admins or of open ports. Events come from
// comparing them with the facts of the last successful reading, which are kept on disk. So changes
// made while the node was down are reported. The first reading of a section, and a failed reading,
// cause no events. A crash between reporting and saving repeats an event rather than losing it. If
// the disk cannot be written, the collector works from memory.
//
// Logins are events too. They come from the system's log, which is read from a cursor that is saved
// with the facts. Package authlog decides which logins are reported.
//
// A private machine, which belongs to its user (BYOD), uses none of the sources. Collector.Preview
// reads everything that such a machine reports.
//
// On Linux, the sources read files and run the system's own programs. Costly programs such as apt,
// dnf and smartctl are not run while the node starts. On Windows, the sources use the registry and
// system libraries, since running PowerShell each minute would cost more than the whole node. Only
// Defender, BitLocker and other vendors' products need WMI. On macOS, the sources parse the output
// of the system's programs. Windows and macOS are read mostly by interval, and seldom by watching
// files.
//
// Certificates are parsed with encoding/asn1, because crypto/x509 refuses serial
// numbers, curves and extensions that servers use.
//
// The package changes nothing on the machine and uses no network, with two exceptions on Windows.
// First, Windows asks its domain for the names of accounts. Second, every two days winget and
// Chocolatey are asked for outdated programs, for at most four minutes each; they contact their
// sources, and write their own caches and logs.
package inventory
