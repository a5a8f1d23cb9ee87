// Package savings builds the savings report, which shows where a firm could save money or time. It
// also counts the used seats of licences.
//
//	book ─────────────────────┐
//	search, series, programs ─┼─> survey ─> findings ─> totals ─> answer, report.Document
//	runs of jobs ─────────────┘
//
// A survey collects the data for one report: the register's Book, and the machines, readings,
// programs and jobs that the controllers show to the caller. It notes each request that the
// controllers have not answered. From that data come the findings, such as an idle machine or a
// licence with unused seats.
//
// A machine or row that lacks the necessary readings or fields is counted as "not judged". An
// unknown cost is never treated as zero, and no amount is added to a total twice. Only recurring
// costs count as a saving; purchases are added up separately.
//
// Nothing is stored. docs/reports.md has the thresholds.
package savings
