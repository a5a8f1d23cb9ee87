// Package snapshots backs machines up with restic, proves that the backups restore, and restores them.
//
//	admin ── signs stores, plans ──> controllers ──> member (a verified copy on disk)
//	                                     ▲ reports      ├─ agent: schedule, backup, restore
//	technician: manage ── permits ──> machine, store    └─ store: append only, verify, prune
//
// This package only assembles its subpackages into a feature. DESIGN.md lists the subpackages,
// explains their terms, and gives the reasons for the design.
package snapshots
