// Package keys lets a technician put a passphrase on their key, unlock it for a working day and
// lock it again, and shows admins whose key has none. It also appoints admins with the recovery key,
// and replaces that key.
//
// Package passphrase encrypts and holds the key, and package caller hands it out. While it is
// locked, all that needs no signature goes on: lists, charts, alerts, reports and open sessions.
//
// Nobody can see from another machine whether a key has a passphrase. So its owner signs a
// document that says so, whose body is the public key. Whoever has signed none has none.
package keys
