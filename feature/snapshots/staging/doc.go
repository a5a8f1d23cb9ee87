// Package staging moves restored files from a hidden folder into their places. It also knows whose
// links a path passes, and what those users may do.
//
//	restic ──> tree in a Stage ──> Discard ──> MatchOwners ──> Place ──> Report
//
// No file goes to a number that is now another account's. A folder that exists is never replaced, and
// changes its owner and mode only if files are overwritten. A link on the way to a file is never
// removed. A user's link is followed only as far as that user could write, and on Windows not at all.
// Each file appears whole or not at all, and one that fails does not stop the others.
//
// Users may rename folders while root restores into them. So every folder is opened without following
// a link, and is then reached through its handle: on Linux below /proc/self/fd, while Windows lets
// nobody rename an open folder. Other systems lack this protection.
package staging
