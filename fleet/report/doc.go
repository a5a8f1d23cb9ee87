// Package report makes the reports that people print, open in a spreadsheet or get
// by mail: health, availability, inventory, changes and summary, in English or German.
//
// A report is one table with the machines that a selector names. Render fills the table from a
// controller's services, which answer only for machines that the caller may read, and writes it as
// a self-contained HTML page or as CSV. An unknown value stays empty: it is never shown as zero,
// healthy or down.
//
// The summary is an exception: a controller's telemetry program makes it from the history that the
// program keeps. This package resolves the summary's selector, and collects the Notes that the node
// contributes to the history.
//
// A Scheduler runs on every controller and mails the reports that admins have scheduled. It keeps
// nothing on disk, because NotifyService knows which reports have been sent and which controller
// sends them.
package report
