// Package archive writes and reads backup files of a controller.
//
//	Backup (snapshot, node key, ...) -> protobuf -> age -> FILE
//
// A backup is an age file (age-encryption.org/v1), encrypted with a passphrase or for age
// recipients, so the age tool can decrypt it too. It contains one warrenv1.Backup.
//
// Guarantees: Open rejects a file in which any bit has changed. It verifies the trust log's hash
// chain, every signature, and that the node key belongs to a controller of that mesh. Anyone who
// can decrypt a backup can act as that controller and its technician.
//
// The package does not read or write state directories; node/recovery does.
package archive
