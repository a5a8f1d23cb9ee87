// Package summary makes the monthly report that a service provider sends to a customer, and
// answers SummaryService.
//
//	history, help desk ──> month (the figures) ──> verdict ──> one HTML page, or the incidents as CSV
//
// It reads only the rows that the caller may read and that belong to the selected customers. It
// quotes no alert's text, no reason and no command, since those may speak of other customers.
//
// Time that nobody recorded counts as neither up nor down in the availability. The verdict is good
// only if the target would be met even with all of that time as downtime.
package summary
