// Package savings finds where money and time go, and counts the seats of licences.
//
//	book ─────────────────────┐
//	search, series, programs ─┼─> survey ─> findings ─> totals ─> answer, report.Document
//	runs of jobs ─────────────┘
//
// A survey holds what the controllers have told the caller, and notes what they have not. The
// findings follow from it and from the Book. What lacks readings or fields is counted as not
// judged, an unknown cost is never zero, and the totals have no amount twice. Only recurring
// costs count as a saving; purchases are added up apart.
//
// Nothing is stored. docs/reports.md has the thresholds.
package savings
