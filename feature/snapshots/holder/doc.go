// Package holder keeps backups of the controllers on an ordinary member, for a mesh in which no store
// on another machine has them.
//
//	controller ── Client: List, Put, Clear ──> Folder ──> controller-backups/ in the state folder
//	admin's machine ── GET, for a drill ─────────┘
//
// The files are encrypted to the recovery key, so a holder cannot read them. A Folder keeps the newest
// two, and for a month the last one from before a restore. It has no goroutine, and streams each file
// to the disk, so it costs an idle device no memory.
package holder
