// Package alerting tells a controller's alerts and monthly summaries what they need of the register.
//
//	rows, roster, catalogue -> book.Book -> RegisterDigest -> telemetry program
//
// Each controller does so by itself, also without a quorum. The digest has the dates that are
// near or unknown, and the devices that critical components and operations need. It is bounded,
// and the Book is dropped once it is made. It is made again only when the rows or the day change,
// or the devices while the register has something that could need them.
package alerting
