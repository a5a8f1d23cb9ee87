// Package platform provides a node's local resources: a state folder, files that survive a power
// cut, a control socket, a lock and a configuration file.
//
// StateDir chooses the state folder in this order: the --state flag, $WARREN_STATE, the system-wide
// folder if this user is root or a daemon listens there, and the user's own folder. The folder has
// mode 0711, so that every local user can reach the socket but cannot list the contents. Keys have
// mode 0600.
//
//	DIR/node.key  technician.key  view  ...   state files: data and a checksum trailer
//	DIR/node.key.prev                         the previous generation of a state file
//	DIR/warren.yaml                           options of "warren up", edited by hand
//	DIR/warren.sock                           0666; the caller's credentials decide access
//	DIR/warren.lock                           held by the running daemon
//	DIR/raft/                                 the controller's log
//
// On Windows, access lists replace the modes, and a named pipe replaces the socket. Callers have
// numeric user IDs there too; see PeerUID.
//
// warren.yaml is parsed strictly, since an ignored typo could leave a node listening at an
// unexpected address. Unknown or repeated keys, wrong types, tags, anchors and further documents
// are errors that name the line. The folder needs a file system with flock, and a path that fits a
// socket address.
//
// Guarantees:
//   - WriteFile returns once the new contents are on disk under their final name. After a power cut
//     at any moment, a reader sees either the complete old contents or the complete new contents.
//   - ReadFile verifies the length and the SHA-256. It falls back to the previous generation, and
//     reports when it does.
//   - ListenSocket and Lock never take over from a running daemon.
//   - Errors that the user can fix carry a hint (package fault).
//
// The package does not encrypt files; a key's passphrase is up to the key's owner. It does not
// serialise two writers of one file, although Lock keeps a second daemon out. It starts no
// goroutine.
package platform
