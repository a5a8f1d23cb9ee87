// Package records changes the signed records of machines and sites.
//
//	an edit --> Amendment --> preview: what changes, who gains or loses access
//	                      \-> Editor.Amend: an admin signs, the controllers commit it
//
// An amendment is atomic. If a concurrent change is committed first, the amendment is drafted again
// on top of that change. Some rules cannot be added to the trust log, because older logs break
// them; this package checks those rules before anything is signed.
package records
