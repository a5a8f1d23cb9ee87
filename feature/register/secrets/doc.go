// Package secrets stores passwords so that only chosen technicians, the readers, can decrypt them.
//
//	password --seal--> signed document --> controllers --> each technician's copy (verified, on disk)
//	                                                          |
//	      shares of other holders, passed by hand ---------> open --> a note for the audit log
//
// A random key encrypts the password. That key is split into one share for each reader, and each
// share is sealed (encrypted) to the reader's public key. One share opens an ordinary secret, while
// a break-glass secret needs the shares of several readers. The whole key may also be sealed to the
// mesh's recovery key, but not while the recovery key is stored on a controller. Controllers hold
// nothing that opens a secret, and cannot add a reader.
//
// Each technician's machine keeps a copy of the secrets. Before it opens a secret, it asks the
// controllers for changes, and uses the copy as it is if they do not answer. A technician whose
// access has an end date keeps no copy on disk. After the controllers have been restored from a
// backup, the machine hands its newer versions back to them.
//
// Each opening is noted in the audit log, unless the reader decrypts the secret without warren. The
// register's DESIGN.md explains the design.
package secrets
