// Package impact answers what stops if a vendor, a contract or a machine fails.
//
// A row stops when a row in its field needs stops. It also stops with its contracts and its vendor,
// unless it is hardware that the firm owns: a laptop goes on running while the shop that sold
// it is down, and only loses its support. A component that is retired or lost needs nothing.
//
//	operation -needs-> service -contract-> contract -vendor-> vendor
//	                      '-needs-> server ..vendor..> vendor (support only)
//
// Every walk visits a row once, so it takes linear time and ends where links form a cycle.
// Rows that are removed, or hidden from the Book's reader, are not part of the graph.
package impact
