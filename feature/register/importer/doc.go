// Package importer brings spreadsheets into the register.
//
// A plan is a function of a Book, a file and the answers to its questions. It writes nothing,
// and the service writes its edits as one change, which can be undone.
//
//	sheets -> header line -> columns -> lines -> groups    -> edits and preview
//	          shape.go       column.go  line.go  match.go     plan.go
//	          header.go      guess.go   cost.go  namesake.go  link.go, state.go
//
// A group is the lines that are about one row. The same file again gives no edit, and neither
// does an export. What cannot be told from the file is asked, reported or held back, and never
// guessed. No cell of a column with passwords or keys leaves the plan, not even in a remark;
// of a licence key, only a short fingerprint does.
//
// docs/import.md has the rules.
package importer
