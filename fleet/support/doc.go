// Package support knows until when the maker of an operating system publishes security updates
// without a special contract.
//
// A small table of dates is built in. An admin can import newer dates from endoflife.date, which
// count before the built-in ones. A release that neither has, or whose maker has announced no date,
// is Unknown and never Supported.
//
// The package reads no clock and does no I/O.
package support
