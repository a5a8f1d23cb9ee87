// Package savings finds where money and time go, and counts the seats of licences.
//
//	book ─────────────────────┐
//	search, series, programs ─┼─> survey ─> findings ─> totals ─> answer, report.Document
//	runs of jobs ─────────────┘
//
// A survey holds what the controllers have told the caller, and notes the questions that they have
// not answered. The findings follow from the survey and from the Book. A machine or row that lacks
// readings or fields is counted as not judged, an unknown cost is never zero, and no amount is in
// a total twice. Only recurring costs count as a saving; purchases are added up separately.
//
// Nothing is stored. docs/reports.md has the thresholds.
package savings
