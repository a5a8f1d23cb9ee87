// Package alerting gives a controller a digest of the register, for its alerts and monthly
// summaries.
//
//	rows, roster, catalogue -> book.Book -> RegisterDigest -> telemetry program
//
// Each controller makes its own digest, even without a quorum. The digest lists the dates that are
// near or unknown, and the devices that critical components and operations need. The digest's size
// is bounded, and the Book is dropped once the digest is made.
//
// A new digest is made only when the rows or the day change. A change of the devices also causes
// one, but only if the register has a row that could need or lend a device.
package alerting
