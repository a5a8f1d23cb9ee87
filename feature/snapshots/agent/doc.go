// Package agent backs its machine up, and restores files onto it.
//
//	schedule or permit ──> Begin ──> command before ──> files, dumps ──> command after ──> Finish
//
// It needs the store and no controller. A run that was missed is made once as soon as the machine
// and the store are both up. The command after a backup also runs if the backup has failed, and at
// the next start if the node was killed.
//
// A backup counts as complete only if every path exists and has something in it, restic has
// complained of nothing, and every dump has ended well.
package agent
