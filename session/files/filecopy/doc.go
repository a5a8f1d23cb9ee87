// Package filecopy is the protocol of `warren cp`: a sender walks files, a
// receiver writes them, and the technician's Copy joins the two. Either end, or
// both, may be a device that runs Serve.
//
//	sender --- offers, then contents ---> receiver
//	   ^                                     |
//	   +--- answers --- Copy <--- answers, progress, failures
//
// The sender offers up to 2,048 files ahead, so no file waits for a round trip. The receiver
// answers each offer with the length and digest of the data that it already has. The sender
// compares that with its own file and sends the rest. Resuming works the same way, so its only
// state is the partial file next to the target.
//
// A partial file has a predictable name and a lock. It is reused only if it is the
// same user's regular file and has no other hard link. A resuming session ends its
// predecessor, which may still hold the lock. On Linux a new file under 128 KiB is
// created unnamed and linked in, which costs a third less than a rename.
//
// A new folder gets its mode at once, because a resumed copy would treat it as an existing folder
// and leave its mode alone. A read-only folder is writable while it is filled, and an empty hidden
// file records its mode in case the copy is killed.
//
// A file gets its name only when it is complete and its digest matches. The receiver does not trust
// the sender. It accepts only single path elements, and at the top level only requested names. It
// follows no link below the target, and creates only files, folders and links, and ignores the
// sender's setuid and setgid bits. An existing folder keeps its mode without Job.Preserve, and a folder
// never replaces a link. On Linux a source that is, contains or links to its target is refused.
//
// Memory does not grow with the size of a tree. On Windows an entry fails if its name is invalid
// there or collides with another name, so memory grows with the size of a folder on that system.
//
// A replaced file keeps its owner, mode, ACL, attributes and hard links, as disk.Replacement
// describes, and its new content is on disk before it gets the name. Such files are synced in
// batches. A new file is not synced, and gets no owner, ACL or extended attribute from its source.
package filecopy
