// Package receivers edits the receivers file, and keeps its secrets apart from its text. The
// receivers file is the YAML file that lists where notifications can go (receivers), and which
// alerts go there (routes).
//
//	admin's machine   text ── Hide ──> text with placeholders, and secrets to seal one by one
//	controller        text with placeholders, unsealed secrets ── Reveal ──> text
//
// A secret is sealed together with its destination: all values in the file that decide where the
// secret is sent. Reveal refuses a placeholder whose destination has changed, so an edit of the
// file cannot send a secret elsewhere. A placeholder has one of three forms:
//
//	<hidden:NAME>      the secret in the document NAME
//	<hidden:file-R.N>  the Nth secret in revision R of a file that was sealed whole
//	<hidden>           the secret that the current file has in the same place
//
// Before a file is signed, NormaliseValues, ResolvePlaces and SetTicketsSince bring it into the
// form that controllers act on.
//
// Edits preserve comments, and the keys that they do not name. The package does no I/O. It does not
// validate a file; the telemetry program does that.
package receivers
