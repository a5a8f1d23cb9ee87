// Package support knows until when the maker of an operating system publishes security updates
// without a special contract.
//
// A small table of dates is built in. An admin can import newer dates from endoflife.date, which
// take precedence over the built-in ones. If a release is in neither table, or its maker has
// announced no date, its state is Unknown and never Supported.
//
// The package reads no clock and does no I/O.
package support
