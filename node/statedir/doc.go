// Package statedir reads and writes the files in a machine's state directory: its keys, its
// membership, and its newest View of the mesh.
//
//	node.key        Ed25519 identity; made once, never replaced
//	tunnel.key      WireGuard and disco keys with their counter
//	technician.key  the key of the person who joined from here, if any; a passphrase may encrypt it
//	member          the mesh, this machine's name, and the progress of enrolment
//	view            the newest verified View
//	notebook        signed notes of sessions that no controller has yet
//	checkpoints     the audit log checkpoints that this machine has seen
//	console.key     the key that authenticates the console's browser tokens
//	sharing         whether the owner of a private machine lets it report
//
// The file "member" is written last when a mesh is founded or joined. Without it the directory
// belongs to no mesh, whatever else a crash left behind, and init or join may simply be repeated.
//
// Guarantees: every file is replaced atomically, and damage is detected (see platform.WriteFile).
// The package holds no lock and starts no goroutine.
package statedir
