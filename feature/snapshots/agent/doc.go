// Package agent backs its machine up, and restores files onto it.
//
//	schedule or permit ──> Begin ──> command before ──> files, dumps ──> command after ──> Finish
//
// Begin and Finish are calls to the store. A backup needs the store and no controller. A backup that
// was missed is made once, as soon as the machine and the store are both up. The plan's command after
// a backup also runs if the backup has failed, and at the next start if the node was killed.
//
// A backup counts as complete only if every path yields a file, the disks of earlier backups are
// mounted, no user's link leads to what that user cannot read, restic has reported no error, and every
// dump has succeeded. Otherwise it is partial, and says what it lacks.
package agent
