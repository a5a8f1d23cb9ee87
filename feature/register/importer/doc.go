// Package importer brings spreadsheets into the register.
//
// A plan is a function of a Book, a file and the answers to its questions. It writes nothing,
// and the service writes its edits as one change, which can be undone.
//
//	sheets -> header line -> columns -> lines -> groups    -> edits and preview
//	          shape.go       column.go  line.go  match.go     plan.go
//	          header.go      guess.go   cost.go  namesake.go  link.go, state.go
//
// The target of a column is what it is read as: a field, or something else such as the customer.
// A group is the lines that are about one row. Importing the same file again gives no edit, and
// neither does importing an export.
//
// The importer never guesses what the file does not say. It asks a question, which stops the whole
// import; or reports a problem, which leaves out one cell; or holds a line back, which leaves out
// the line. No cell of a column with passwords or keys leaves the plan, not even in a remark. Of a
// licence key, only a short fingerprint does.
//
// docs/import.md has the rules.
package importer
