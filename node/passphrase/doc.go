// Package passphrase encrypts a technician's key, and holds it in memory while it is unlocked.
//
//	technician.key --Open, with the passphrase--> Unlocked --Seed--> caller.Keys
//	               --Recover, with the recovery key--'  until Lock, a timeout, or the node stops
//
// The key is stored as an age file for the passphrase (scrypt). An admin's key has a second copy
// for the mesh's recovery key (age's recipient for Ed25519 keys). So a sole admin who forgets the
// passphrase loses neither the key nor what it has signed.
//
// What it does not do: protect an unlocked key from root on this machine, or wipe the blocks
// of the disk that once held the key in the clear.
package passphrase
