// Package keys lets a technician put a passphrase on their key, unlock the key for a working day
// and lock it again. It shows admins which keys have no passphrase. It also appoints admins with
// the mesh's recovery key, and replaces the recovery key.
//
// Package passphrase encrypts and holds the key, and package caller hands it out. While the key is
// locked, everything that needs no signature keeps working: lists, charts, alerts, reports and open
// sessions.
//
// Other machines cannot see whether a key has a passphrase. So the key's owner signs a
// KeyProtection document to declare it, with the public key as its body. A key without such a
// document counts as having no passphrase.
package keys
