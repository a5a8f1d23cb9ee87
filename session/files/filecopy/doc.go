// Package filecopy is the protocol of `warren cp`: a sender walks files, a
// receiver writes them, and the technician's Copy joins the two. Either end, or
// both, may be a device that runs Serve.
//
//	sender --- offers, then contents ---> receiver
//	   ^                                     |
//	   +--- answers --- Copy <--- answers, progress, failures
//
// Offers run up to 2,048 files ahead, so no file waits for a round trip. The receiver
// answers each with the length and digest of what it already has. The sender
// compares that with its own file and sends the rest. That is all there is to
// resuming: the only state is the partial file next to the target.
//
// A partial file has a predictable name and a lock, and is adopted only if it is the
// same user's regular file with no other name. A resuming session ends its
// predecessor, which may still hold the lock. On Linux a new file under 128 KiB is
// created unnamed and linked in, which costs a third less than a rename.
//
// A new folder gets its mode at once, since a resumed copy would keep it as an
// existing one. A read-only folder is writable while it is filled, and an empty hidden
// file records its mode in case the copy is killed.
//
// Promises: a file gets its name only when it is complete and its digest matches.
// The receiver does not trust the sender: it accepts single path elements only, at
// the top only those that were asked for, follows no link below the target, and
// creates nothing but files, folders and links, without setuid or setgid bits.
// An existing folder keeps its mode, and a folder replaces no link. On Linux a source
// that is, contains or links to its target is refused. Memory does not grow with
// the size of a tree. On Windows an entry fails whose name that system cannot have or
// would take for another's, so memory grows with the size of a folder there.
//
// It does not sync to disk, and does not copy owners, hard links, ACLs or extended
// attributes.
package filecopy
