// Package rows stores the signed rows of the register, the list of a firm's hardware, software and
// services.
//
// A technician signs a batch: for each row its ID, its next revision and the hash of its
// salted text. The texts travel beside the signature, so that old versions and erased rows
// can be dropped while the other rows of their batch still verify.
//
//	Draft.Sign -> Set.Put (controllers) -> Set.After -> Set.Extend (snapshots, copies)
//
// A Set is immutable and cheap to copy. It checks signatures, revisions and its size. It
// does not look into a text, so a new table or field needs no new format, and it knows no
// policy: rights are checked by the controller that accepts a write. Rows authorise nothing.
package rows
