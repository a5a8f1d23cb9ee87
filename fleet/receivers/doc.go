// Package receivers edits the text of the receivers file, and keeps its secrets apart from it.
//
//	admin's machine   text ── Hide ──> text with placeholders, and secrets to seal singly
//	controller        text with placeholders, unsealed secrets ── Reveal ──> text
//
// A secret is sealed together with its destination: everything in the file that decides where
// it is sent. Reveal refuses a placeholder under any other destination, so whoever edits the
// file cannot have a secret sent elsewhere. A placeholder is <hidden:NAME>, where NAME identifies
// the secret's document. <hidden:file-R.N> is the Nth secret of revision R of a file that was
// sealed whole, and a bare <hidden> is whatever the file in force has in that place.
//
// Before a file is signed, Respell, ResolvePlaces and DateTickets bring it into the form that
// controllers act on.
//
// Edits keep comments and the keys that they do not name. The package does no I/O, and does not
// judge whether a file is valid: the telemetry program does.
package receivers
