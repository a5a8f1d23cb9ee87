// Package summary makes the monthly report that a service provider sends to a customer, and
// implements SummaryService.
//
//	history, help desk ──> month (the figures) ──> verdict ──> one HTML page, or the incidents as CSV
//
// A summary uses only those rows of the history that the caller may read and that belong to the
// selected customers. It never quotes an alert's text, a reason or a command, because those may
// mention other customers.
//
// Time that no controller recorded counts as neither up nor down in the availability. The verdict
// is good only if the target would be met even if all of that time were downtime.
package summary
