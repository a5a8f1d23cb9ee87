// Package store opens the register for a person, and writes their changes.
//
//	controllers: state.Rows --CopyService--> technician's machine: copy (verified, on disk)
//	     ^                                                          | + facts, rights
//	     '------------- signed batches <-- Write <-- edits <-- book.Book
//
// Open first asks the controllers for new rows, and goes on with the copy if they do not
// answer; the Book says how old the copy is. A controller keeps such a copy too, because after
// a restart without a quorum its state lacks the newest rows. That copy shares its memory with
// the state. Machines of neither a technician nor a controller hold no rows, and a technician
// whose access has an end date holds none on disk.
//
// After a restore of the controllers, a copy hands back the rows that they have lost, and keeps
// those that they do not take. Package secrets uses the same call.
//
// Write merges an edit with what others have written meanwhile. It repeats a command whose
// outcome is unknown, which is harmless, so a change of the leader neither loses nor doubles
// a row.
package store
