// Package secrets keeps passwords that are sealed to technicians.
//
//	password --seal--> signed document --> controllers --> each technician's copy (verified, on disk)
//	                                                          |
//	      shares of other holders, passed by hand ---------> open --> a note for the audit log
//
// A random key encrypts the password, and is split into one share for each reader, which is sealed
// to that person's key. An ordinary secret takes one share, and a break-glass secret several.
// The whole key may also be sealed to the mesh's recovery key, but not while that lies on a controller.
// Controllers hold nothing that opens a secret, and cannot add a reader.
//
// Opening a secret first asks the controllers for changes, and goes on with the copy if they do not
// answer. A technician whose access has an end date keeps no copy on disk. A reader who bypasses
// warren leaves no note. After a restore of the controllers, a copy hands its newer versions back.
// The register's DESIGN.md has the reasons.
package secrets
