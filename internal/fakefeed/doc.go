// Package fakefeed writes made-up feeds of security advisories in their publishers' formats, for tests,
// benchmarks and the tour.
package fakefeed
