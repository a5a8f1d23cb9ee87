// Package holder keeps backups of the controllers on an ordinary member, called a holder. Holders
// are used while no store on another machine has those backups.
//
//	controller ── Client: List, Put, Clear ──> Folder ──> controller-backups/ in the state folder
//	admin's machine ── GET, for a drill ─────────┘
//
// The files are encrypted to the recovery key, so a holder cannot read them. A Folder keeps the two
// newest backups. When a controller has been restored, the Folder also keeps the last backup from
// before the restore for a month. A Folder has no goroutine and streams each file to the disk, so
// it costs an idle device no memory.
package holder
