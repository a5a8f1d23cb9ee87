// Package update replaces warren itself on a machine, and puts the previous version
// back if the new one does not work.
//
//	admin ── Upload ──> Store on each controller ──> the action, on a machine
//	                                                 fetch, check, stage
//	                                                       │
//	                     the watcher, a service of its own ▼
//	stop ─> swap ─> start ─> probation ─┬─ passed ─> dpkg or rpm records the package
//	                                    └─ failed ─> swap back ─> start
//
// The job's signature is the only authority. The job's arguments hold the version and the SHA-256
// of each package, so a controller can withhold a package but not forge one.
//
// One attempt at an update is called a trial. Package probation decides whether the new version has
// passed.
//
// The watcher is a copy of the previous program, kept beside the installed one. Its service starts
// at boot, so it also runs after a power failure, and then rolls back a version that was on
// probation. A swap in either direction only renames files, which needs no disk space. The package
// manager runs only after the probation, so its database is still right after a rollback. Windows
// Installer does not run at all.
//
// The state folder is not rolled back. Only a node that is a service of systemd or of Windows can
// be updated. The interface platform covers the differences between the two.
//
// The package reads ar, cpio and rpm headers itself, so an admin's machine needs
// neither dpkg nor rpm.
package update
