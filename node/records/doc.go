// Package records changes the signed records of machines and sites.
//
//	an edit --> Amendment --> preview: what changes, who gains or loses access
//	                      \-> Editor.Amend: an admin signs, the controllers order it
//
// An amendment takes effect whole or not at all. Where others sign at the same moment,
// it is drafted again on top of their change. Rules that the trust log cannot take on,
// because older logs break them, are checked here before anything is signed.
package records
