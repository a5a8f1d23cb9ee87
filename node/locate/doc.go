// Package locate finds out whether a controller of the mesh answers at an address. A member needs
// that when its controllers were replaced or have moved while it was away.
//
//	address ─> identify the node by its key ─> fetch its newer log entries ─> check that it is a controller
//
// Until it is verified, the node learns only this machine's key, mesh and position in the trust
// log. The entries are verified on a copy of the log, so an unknown node changes nothing, and
// cannot introduce a fork.
package locate
