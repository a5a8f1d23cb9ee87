// Package store opens the register for a person, and writes that person's changes. The register is
// a firm's inventory of components, people and loans, stored as signed rows.
//
//	controllers: state.Rows --CopyService--> technician's machine: copy (verified, on disk)
//	     ^                                                          | + facts, rights
//	     '------------- signed batches <-- Write <-- edits <-- book.Book
//
// Each technician's machine keeps a verified copy of the rows. Register.Open first asks the
// controllers for new rows, and uses the copy as it is if they do not answer. The returned Book
// says how old the copy is. A technician whose access has an end date keeps no rows on disk.
//
// A controller keeps such a copy too, because after a restart without a quorum its Raft state lacks
// the newest rows. The copy shares its memory with that state. All other machines hold no rows.
//
// When the controllers are restored from a backup, they lose the newer rows. A machine whose copy
// still has those rows sends them back with HandBack, and keeps the rows that the controllers do
// not accept. Package secrets calls HandBack for lost secrets too.
//
// Register.Write merges an edit with the changes that others have written meanwhile. If the outcome
// of a command is unknown, Write repeats the command. That is harmless, so a change of the leader
// neither loses nor duplicates a row.
package store
