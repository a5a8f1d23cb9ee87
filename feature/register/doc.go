// Package register records what a firm owns, pays for and depends on.
//
// One mechanism serves all tables. Package store opens a book.Book for the local caller, from
// the signed rows and the facts that devices report, and signs the caller's edits. The other
// packages here read that Book, and write through the store.
//
//	consensus/rows -> store (copy, rights) -> book -> editing, importer, due, assess, ...
//	                  facts ----------------^
//
// The register runs on the technician's machine, so it is available while the controllers are down.
// Only its alerts are worked out on controllers. The type Needs lists the services of other
// features that the register uses. DESIGN.md has the reasons for the design.
package register
