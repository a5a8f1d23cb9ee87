// Package agent backs up the machine that it runs on, and restores files onto that machine.
//
//	schedule or permit ──> Begin ──> before-command ──> files, dumps ──> after-command ──> Finish
//
// Begin and Finish are calls to the store. A backup needs the store, but no controller. Missed
// backups are made up for with a single backup, as soon as the machine and the store are both up. A
// plan's after-command also runs if the backup has failed, and runs at the next start if the node
// was killed.
//
// A backup counts as complete only if all of the following hold. Otherwise it is partial, and its
// record says what is missing.
//   - Every path contains a file.
//   - The disks of earlier backups are mounted.
//   - No user's link leads to files that this user cannot read.
//   - restic has reported no error.
//   - Every dump has succeeded.
package agent
