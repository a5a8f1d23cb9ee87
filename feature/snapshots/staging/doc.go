// Package staging moves restored files from a hidden folder to their final places. For backups and
// restores, it also finds the symbolic links on the way to a path, and checks what their owners may
// access.
//
//	restic ──> tree in a Stage ──> DiscardIncomplete ──> MatchOwners ──> Place ──> Report
//
// No file is given a user or group ID that belongs to a different account than in the backup. An
// existing folder is never replaced, and its owner and mode change only in a restore that
// overwrites files. A link on the way to a file is never removed. A link that an ordinary user owns
// is followed only to places where that user could write, and on Windows not at all. Each file
// appears whole or not at all, and a file that fails does not stop the others.
//
// Users may rename folders while root restores into them. So every folder is opened without
// following a link, and is then kept open. Linux reaches the open folder through /proc/self/fd, and
// Windows lets nobody rename an open folder. Other systems lack this protection.
package staging
