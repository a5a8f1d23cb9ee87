// Package impact works out what stops if a vendor, a contract or a machine fails.
//
// A row stops when any row in its "needs" field stops. A row also stops when one of its contracts
// or its vendor does, unless the row is hardware that the firm owns. For example, a laptop goes on
// running while the shop that sold it is down, and only loses its support. A component that is
// retired or lost needs nothing.
//
//	operation -needs-> service -contract-> contract -vendor-> vendor
//	                      '-needs-> server ..vendor..> vendor (support only)
//
// Every walk visits each row only once, so it takes linear time and ends even if links form a
// cycle. Rows that are removed, or hidden from the Book's reader, are not part of the graph.
package impact
