// Package alerting tells a controller's alerts and monthly summaries what they need of the register.
//
//	rows, roster, catalogue -> book.Book -> RegisterDigest -> telemetry program
//
// Each controller makes its own digest, even without a quorum. The digest has the dates that are
// near or unknown, and the devices that critical components and operations need. Its size is
// bounded, and the Book is dropped once the digest is made. A new digest is made only when the rows
// or the day change, or when the devices change and the register has a row that could need them.
package alerting
