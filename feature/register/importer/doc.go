// Package importer imports spreadsheets into the register.
//
// An import first makes a plan from three inputs: the register (a book.Book), the file, and the
// user's options. Planning writes nothing. The service then writes the plan's edits as one change,
// which can be undone. Planning has these steps:
//
//	sheets -> header line -> columns -> lines -> groups    -> edits and preview
//	          layout.go      column.go  line.go  match.go     plan.go
//	          header.go      guess.go   cost.go  namesake.go  link.go, reconcile.go
//
// A line is a line of the file, and a row is a row of the register. The target of a column says how
// the column is read: as a field of the table, or as something else, such as the customer. An extra
// field is a field of a row that its table does not define. A group is the set of lines that
// describe the same row. Importing the same file again produces no edits, and neither does
// importing an unchanged export.
//
// The importer never guesses what the file does not say. It has three ways to react instead:
//
//   - It asks a question, which stops the whole import.
//   - It holds a line back, which leaves out that line.
//   - It reports a problem, which leaves out one cell.
//
// The cells of a column with passwords or keys never appear in the edits or the preview. For a
// licence key, only a short fingerprint is stored.
//
// docs/import.md has the rules.
package importer
