// Command shape checks what linters do not see: that the tree is as its documents
// say.
//
//	go run ./scripts/shape [ROOT]
//
// It fails where
//   - a package has no doc.go, or its comment does not begin with the
//     package's name;
//   - a subsystem has no DESIGN.md;
//   - a Go file has more than 600 lines (above 400 it says so);
//   - a folder or file is named after nothing: util, common, helpers, types;
//   - an if or a switch begins with a statement whose result its condition does
//     not use, as in "if n = 0; done {";
//   - a statement assigns three or more values, other than the results of one call
//     or a swap;
//   - an import breaks a rule of layers.go;
//   - a nolint comment names a linter that is not enabled;
//   - a pattern of scripts/guarantees.txt selects no test;
//   - a pure package starts a goroutine;
//   - a fuzz target has no corpus beside it;
//   - a document names a file, a test or an exported Go name that is not there,
//     or a comment a file.
//
// Generated code, testdata and the tools module are left out. Findings are one
// line each, as PATH: TEXT, sorted.
package main
